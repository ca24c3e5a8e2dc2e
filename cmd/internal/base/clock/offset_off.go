//go:build !clockfaults

package clock

// wallOffset returns 0. Only builds with the tag clockfaults can shift the wall clock.
func wallOffset() int64 { return 0 }
