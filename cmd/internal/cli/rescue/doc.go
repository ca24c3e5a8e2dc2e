// Package rescue has the commands that back up and restore the masters' state.
package rescue
