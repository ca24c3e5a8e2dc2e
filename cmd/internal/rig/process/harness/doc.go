// Package harness runs real catena processes for tests and campaigns. It ends only processes that it has started.
//
// A Server is one process. It listens on free loopback ports by default.
//
// A Cluster is several on one Linux machine. Each Node has its own network namespace, and each store its own file
// system. The caller must have been started by RunIsolated. Every fault checks that it has taken effect, so that a
// campaign cannot pass without it.
package harness
