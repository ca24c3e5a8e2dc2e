// Package harness runs Catena processes on real file systems for tests and campaigns. It builds the
// binary, starts it on free loopback ports, waits until it is ready, and stops or kills it. It also
// creates loop-mounted ext4 file systems and can simulate power cuts. For clusters, it runs a program in
// its own namespaces, where each host has a network namespace with a packet filter.
//
// It ends only processes that it has started, and unmounts only what it has mounted.
package harness
