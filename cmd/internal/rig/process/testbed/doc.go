// Package testbed runs a cluster of catena processes on one Linux machine, injects faults, and adds hosts and disks.
// Each node has its own network namespace, and each store its own file system. The caller must have
// been started by harness.RunIsolated.
//
// Every fault checks that it has taken effect, so that a campaign cannot pass without it.
package testbed
