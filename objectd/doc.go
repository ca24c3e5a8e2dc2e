// Package objectd runs the chain replicas that are placed on a node's disks. It
// drives the pure state machines in chain/index and chain/data: each replica has
// one goroutine (an actor) that takes events from its mailbox, steps the machine,
// and executes the resulting effects in order.
//
// Node opens the disks and applies the maps. Its parts own their state, and share a nodeView: replicaSet, auditSet, hangWatch,
// memberClient and copyFinder.
//
// Write path: Node.Propose puts a command into the head's mailbox. The actor reads
// the committed rows that the command needs and steps the machine. The entry goes
// to the store's log writer, which syncs the entries of all its chains together,
// and to the successor's mailbox. The tail commits and applies the entry and sends
// an acknowledgement up the chain; the head then replies to the caller.
//
// Read path: Node.Query reads the tail's committed rows in the caller's goroutine
// and checks the read lease before and after the read.
//
// Repair: reads that find damage start a copy from another member (repair.go,
// rowrepair.go). Each epoch of a data chain is audited for chunks that its members
// have lost (audit.go). A sole member salvages a log with damaged payloads (salvage.go).
//
// Coding groups: the audit of a position restores missing shards (rebuild.go) by decoding them from the other
// positions (decode.go). A repair decodes only the damaged blocks (shardrepair.go).
//
// Joiners: each disk hands out turns to copy, and so divides its time between them and the clients (turns.go,
// DESIGN.md). copies.go reports what the replicas hold, and how fast they are filled.
//
// Cluster: audits, removals and repairs reach other nodes through Peers (peers.go). They ask
// members what they have (member.go), and fetch copies that no neighbour has (remotecopy.go).
//
// Disks: a running node takes new disks and closes old ones (disks.go).
//
// Invariants:
//   - Replicas communicate only through mailboxes, never by nested calls.
//   - A store that fails or hangs affects only its own replicas.
//   - A replica that cannot continue asks the master to remove it from its chain.
//   - Every request to a replica gets a reply, even if the replica stops.
//   - A replica that is missing from its disk is never replaced by an empty one, unless the masters order a rebuild.
//   - No copy is deleted because another node did not answer.
//   - The package does not interpret protocol messages.
package objectd
