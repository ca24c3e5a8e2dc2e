package data

import (
	"maps"
	"slices"

	"catena/chain"
)

// removals tracks the removals in progress, so that nothing overtakes or undoes one.
//
// Invariants:
//   - A chunk counts as removed from the start of its removal record, although the store has it until that is durable.
//   - A head starts no removal of a chunk while its store decides on a clone of it. The head forwards a clone only after that
//     decision, so the removal would reach the other replicas first.
type removals struct {
	ops *opTable

	// writing counts the removal records of each chunk that are not durable yet.
	writing map[chain.ChunkID]int
	// cloning counts the clones of each chunk for which Cloned has not arrived. waiting has the removals that have not started.
	cloning map[chain.ChunkID]int
	waiting []*op
}

// beginWrite records that the store is writing the removal of some chunks.
func (rm *removals) beginWrite(ids []chain.ChunkID) {
	for _, id := range ids {
		rm.writing[id]++
	}
}

// endWrite records that the removal of some chunks is durable here.
func (rm *removals) endWrite(ids []chain.ChunkID) {
	for _, id := range ids {
		decrement(rm.writing, id)
	}
}

// isWriting reports whether a removal of a chunk has started here, and is not durable yet.
func (rm *removals) isWriting(id chain.ChunkID) bool { return rm.writing[id] > 0 }

// beingWritten returns the chunks for which isWriting holds, in order.
func (rm *removals) beingWritten() []chain.ChunkID {
	return slices.SortedFunc(maps.Keys(rm.writing), chain.ChunkID.Compare)
}

// isInProgress reports whether a removal of the chunk is incomplete on some replica. Without this
// check, a head could copy back from its successor what it has just removed.
func (rm *removals) isInProgress(id chain.ChunkID) bool {
	return rm.isWriting(id) || rm.ops.isRemoving(id)
}

func (rm *removals) beginClone(old chain.ChunkID) { rm.cloning[old]++ }
func (rm *removals) endClone(old chain.ChunkID)   { decrement(rm.cloning, old) }

// enqueue adds a caller's removal, which takeReady returns when it may start.
func (rm *removals) enqueue(o *op) { rm.waiting = append(rm.waiting, o) }

// dequeue forgets an operation that has failed.
func (rm *removals) dequeue(o *op) {
	rm.waiting = slices.DeleteFunc(rm.waiting, func(w *op) bool { return w == o })
}

// takeReady returns the removals that wait for no clone, oldest first.
func (rm *removals) takeReady() (ready []*op) {
	rm.waiting = slices.DeleteFunc(rm.waiting, func(o *op) bool {
		isHeld := slices.ContainsFunc(o.ids, func(id chain.ChunkID) bool { return rm.cloning[id] > 0 })
		if !isHeld {
			ready = append(ready, o)
		}
		return !isHeld
	})
	return ready
}

func decrement(counts map[chain.ChunkID]int, id chain.ChunkID) {
	counts[id]--
	if counts[id] <= 0 {
		delete(counts, id)
	}
}
