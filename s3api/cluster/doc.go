// Package cluster implements objects.Backend on top of chains. A write becomes chunks on data
// chains and one command at the head of the key's tablet. A read becomes queries at the tails of
// tablets.
//
// Terms: a blob is the data written by one PUT, part or copy. A chunk is a piece of a blob on a
// data chain. An extent is a reference in a row to a chunk or a part of it. A stamp is the tablet
// time attached to a chunk. The gateway has learned it from a committed entry of the tablet to
// which the blob's row belongs.
//
// Guarantees:
//   - Nothing is visible before the body's Finish has returned nil and the command is committed.
//   - If the outcome of a command is unknown, the error is KindUnknown. The command is never
//     executed again under another op id.
//   - The chunks of a failed request are removed at once, unless a row refers to them or still may.
//   - The bytes of an object are verified before they are returned.
//   - A copy reads the bytes of its source only if it needs a digest of them, if they fit inline, or if
//     it cannot clone them (maxPieces, mayClone). Revive writes them again only if a coding group cannot clone them.
//
// The package declares the interfaces that it needs, Index and Chunks. objectd/client implements
// them, and clustertest has implementations in memory.
package cluster
