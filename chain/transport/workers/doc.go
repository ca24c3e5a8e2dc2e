// Package workers runs functions in goroutines that it reuses. A new goroutine must first grow its
// stack, which takes longer than a short read from a store or a small remote call.
package workers
