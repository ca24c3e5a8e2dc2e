//go:build !linux

package datadir

// mountAt returns the mount of an existing path.
func mountAt(path string) (Mount, error) { return mountByDevice(path) }

// fileSystemID returns "", because the id is unknown.
func fileSystemID(string) string { return "" }

func isInMemory(string) bool { return false }
