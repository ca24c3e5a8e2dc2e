// Package chain defines the types that all parts of Catena share: identities of stores, chains,
// tablets and chunks, epochs and configurations, the cluster map that the master publishes, and the
// envelope of messages between replicas.
//
// The replication protocols are in the sub-packages. Package chain/index replicates a log of
// physical entries (a tablet); package chain/data replicates write-once chunks. Both are pure state
// machines: Step(event) returns effects. Package chain/tablet defines what an entry of an index
// chain means. Package chain/coded makes the decisions that span the positions of a coding group.
//
// Package chain/transport connects the nodes of a cluster, and is the only package below chain/ that
// does I/O. Its sub-package ticks uses the clock. The rest, apart from test support, is pure: it uses no
// disk, socket, clock, goroutine, log or package-level state. The driver passes in the time.
package chain
