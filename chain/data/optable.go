package data

import (
	"cmp"
	"maps"
	"slices"

	"catena/chain"
)

// opTable has the operations of the current epoch, and finds them by their numbers and chunks.
//
// Invariants:
//   - No number is used twice within a start.
//   - At most one operation creates a chunk: see Replica.inUse.
type opTable struct {
	last uint64
	// byNumber has the operations by this replica's number, byUp by the predecessor's, and byChunk those that create a chunk.
	byNumber, byUp map[uint64]*op
	byChunk        map[chain.ChunkID]*op
	// failed records, at a head, why a chunk failed until its caller has been told.
	failed map[chain.ChunkID]failedChunk
}

type failedChunk struct {
	refusal *chain.Refusal
	at      chain.Instant
}

func newOpTable() opTable {
	return opTable{
		byNumber: map[uint64]*op{}, byUp: map[uint64]*op{}, byChunk: map[chain.ChunkID]*op{}, failed: map[chain.ChunkID]failedChunk{},
	}
}

// add gives an operation its number, and returns it.
func (t *opTable) add(o *op) *op {
	t.last++
	o.n = t.last
	t.byNumber[o.n] = o
	if o.up != 0 {
		t.byUp[o.up] = o
	}
	if o.kind == opChunk || o.kind == opClone {
		t.byChunk[o.hdr.ID] = o
	}
	return o
}

// forget removes an operation.
func (t *opTable) forget(o *op) {
	delete(t.byNumber, o.n)
	if o.up != 0 {
		delete(t.byUp, o.up)
	}
	if t.byChunk[o.hdr.ID] == o {
		delete(t.byChunk, o.hdr.ID)
	}
}

// turnIntoProbe makes a probe of a clone, which then creates no chunk.
func (t *opTable) turnIntoProbe(o *op) {
	delete(t.byChunk, o.hdr.ID)
	o.kind, o.hdr.ID = opProbe, chain.ChunkID{}
}

func (t *opTable) len() int       { return len(t.byNumber) }
func (t *opTable) has(o *op) bool { return t.byNumber[o.n] == o }

// get returns the operation with this replica's number n, or nil.
func (t *opTable) get(n uint64) *op { return t.byNumber[n] }

// fromUp returns the operation with the predecessor's number n, or nil.
func (t *opTable) fromUp(n uint64) *op { return t.byUp[n] }

// creating returns the operation that writes or clones a chunk, or nil.
func (t *opTable) creating(id chain.ChunkID) *op { return t.byChunk[id] }

func (t *opTable) countCreating() int { return len(t.byChunk) }

// newChunks returns the chunks that operations create, in any order.
func (t *opTable) newChunks() []chain.ChunkID { return slices.Collect(maps.Keys(t.byChunk)) }

// isRemoving reports whether an operation removes a chunk.
func (t *opTable) isRemoving(id chain.ChunkID) bool {
	for _, o := range t.byNumber {
		if o.kind == opRemove && slices.Contains(o.ids, id) {
			return true
		}
	}
	return false
}

// inOrder returns a list of all operations, oldest first. The table may change while the caller walks it.
func (t *opTable) inOrder() []*op {
	return slices.SortedFunc(maps.Values(t.byNumber), func(a, b *op) int { return cmp.Compare(a.n, b.n) })
}

// recordFailure stores why a chunk failed, for a caller that has not asked yet. It stores at most limit failures.
func (t *opTable) recordFailure(id chain.ChunkID, f failedChunk, limit int) {
	if len(t.failed) < limit {
		t.failed[id] = f
	}
}

// failureOf returns the recorded failure of a chunk, or nil.
func (t *opTable) failureOf(id chain.ChunkID) *chain.Refusal { return t.failed[id].refusal }

func (t *opTable) forgetFailure(id chain.ChunkID) { delete(t.failed, id) }

func (t *opTable) expireFailures(now chain.Instant, maxAge int64) {
	maps.DeleteFunc(t.failed, func(_ chain.ChunkID, f failedChunk) bool { return now >= f.at.Add(maxAge) })
}
