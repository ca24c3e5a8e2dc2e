// Package chaintest runs the protocols of chain/index and chain/data in a simulation. The network
// loses, duplicates, delays and reorders messages, and partitions. Disks lose what was not synced.
// Clocks drift. Processes crash and pause. The master suspects the wrong members. Clients record the
// answers that they get.
//
// A run depends only on its seed and options: the same seed leads to the same trace. Invariants are
// checked after every step, linearizability at the end. Tests remove one rule of the protocol at a
// time (package mutant) and check that the simulation detects it.
//
// A small chain can also be explored exhaustively (explore.go). The explorer visits every state that
// the chain can reach within the bounds of a Scope, checks the same invariants, and prints a shortest
// path to a violation.
//
// A Testbed runs a chain under the real planner instead of the simulated master, with the faults that
// a test chooses.
//
// The simulated environment (world.go, net.go, clock.go, disk.go, master.go, trace.go) is independent
// of the protocols; index_*.go and data_*.go run the replicas in it. split_*.go add a real tablet that splits.
// cmd/internal/rig/protocol/codedsim uses that environment and ChunkStore for coding groups.
package chaintest
