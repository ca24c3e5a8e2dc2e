package store

import "sync/atomic"

// positions tracks how far the records of the log have come. Each position is the number of a record.
type positions struct {
	replicas *replicaTable
	// completed is the newest record that is durable and visible. Invariant: the changes of every record up to it are
	// in the rows, unless it is a pending entry.
	completed atomic.Uint64
	// publishing is the newest record whose changes may be in the rows.
	publishing atomic.Uint64
	// floor is a replay position that the rows have durably reached. It never decreases after Open.
	floor atomic.Uint64
	// replayed is the last record that Open has read from the log.
	replayed uint64
	// applied is no position: it counts the entries that were applied since Open.
	applied atomic.Uint64
}

// replayPosition returns the number of the first record that the rows do not completely
// reflect. It must read completed first: every entry up to that record is then either pending
// or applied.
func (p *positions) replayPosition() uint64 { return p.replicas.firstPending(p.completed.Load() + 1) }
