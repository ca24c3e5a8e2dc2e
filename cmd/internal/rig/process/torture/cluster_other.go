//go:build !linux

package torture

// ClusterModes returns no modes, because a cluster on one machine needs the namespaces of Linux.
func ClusterModes() []Mode { return nil }
