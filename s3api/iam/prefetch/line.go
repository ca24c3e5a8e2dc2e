//go:build amd64 || arm64

package prefetch

// line prefetches one cache line. The instruction never faults, even for an invalid address.
func line(address uintptr)
