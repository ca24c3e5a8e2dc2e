// Package data implements the replication protocol of a data chain as a pure state machine:
// Replica.Step(now, event) returns effects. A data chain holds write-once chunks. It needs neither
// ordering nor leases: chunks are immutable, so any Serving replica with matching checksums may
// answer a read.
//
// Terms: an operation is an open chunk, clone, removal or probe on its way down the chain. A link is
// the ordered connection between two neighbours, for one epoch and one start of each. A join stream is
// the unbroken sequence of changes from a tail to a joiner. Exported names call it a feed. The backlog
// holds the changes that the joiner has not confirmed.
//
// Guarantees:
//   - After a seal or clone succeeds, the caller's bytes are on the disk of every Serving replica of
//     the epoch, and of every member of the recoverable set, until the chunk is removed.
//   - After a removal succeeds, the chunk does not reappear on a Serving replica.
//   - Unsealed chunks are never readable, and sealed chunks are never overwritten.
//   - Every refusal except RefusedUnknown means that the request had no effect.
//   - Messages may be lost, duplicated, delayed and reordered, replicas may crash and restart, and the
//     master may wrongly suspect any of them. The only consequences are delays and failures of open
//     chunks.
//   - Once the faults end, the chain recovers on its own and a joiner gets in sync.
//
// Epochs, MinAck, joining, the recoverable set and replica identity follow the same rules as in an
// index chain. DESIGN.md explains the protocol; chain/chaintest runs it in a simulation.
package data
