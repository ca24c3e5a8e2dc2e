// Package buildinfo describes the running binary.
package buildinfo
