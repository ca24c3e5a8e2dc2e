//go:build !linux

package scrub

// lowerPriority does nothing on this system.
func lowerPriority() error { return nil }
