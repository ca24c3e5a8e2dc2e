// Package operate has the commands that show the status of a cluster and change its settings.
package operate
