package data

import (
	"slices"

	"catena/chain"
)

// This file connects the parts that copy chunks, or answer the copies of neighbours, with each other and with the operations.

const (
	// maxCopies limits the repairs that wait, because each copy takes time in proportion to their number.
	maxCopies = 1024
	// maxMarked limits the losses that MarkLost adds, because the state is persisted as one record. One loss is enough
	// to keep the chain from counting as complete.
	maxMarked = 1024
)

// onRepair copies chunks whose local copies are damaged or lost.
func (r *Replica) onRepair(ids []chain.ChunkID) {
	if !r.role.isServing() {
		return
	}
	for _, id := range ids {
		if r.copier.len() >= maxCopies {
			break // the driver repeats the request
		}
		if r.ops.creating(id) == nil && !r.removals.isInProgress(id) {
			r.copier.add(Chunk{Header: Header{ID: id}}).repair = true
		}
	}
	r.copier.start()
}

// onMarkLost records a loss that the driver has found. A review only identifies missing chunks, so it stops waiting for
// this one.
func (r *Replica) onMarkLost(h Header) {
	if !r.role.isActive || r.lost.len() >= maxMarked || r.ops.creating(h.ID) != nil || r.removals.isInProgress(h.ID) {
		return
	}
	r.lost.add(h)
	if c := r.copier.get(h.ID); c != nil && c.review {
		r.review.stopWaitingFor(c)
	}
}

// tickCopies searches for lost chunks, and repeats the requests that were not answered.
func (r *Replica) tickCopies() {
	if ids := r.lost.nextSearch(r.out.now); len(ids) > 0 {
		r.onRepair(ids)
	}
	r.join.tick()
	r.review.tick()
	r.copier.tick()
}

// onListed passes a list from the store to the part that has asked for it.
func (r *Replica) onListed(ev Listed) {
	switch {
	case r.join.scan.awaitsList(ev.ID):
		r.join.scan.onLocalPage(ev)
	case r.review.scan.awaitsList(ev.ID):
		r.review.scan.onLocalPage(ev)
	default:
		r.source.onListed(ev)
	}
}

// copyEnded implements copyUser.
func (r *Replica) copyEnded(c *chunkCopy, have bool) {
	if have {
		for _, o := range c.clones {
			if r.ops.has(o) {
				r.makeClone(o)
			}
		}
		// The joiner's list may lack a chunk that the tail has just recovered.
		r.streamer.addChunk(c.want, 0)
	}
	if c.page {
		r.join.copyEnded()
	}
	if c.review {
		r.review.stopWaitingFor(c)
	}
}

// passCopyWritten implements copyUser.
func (r *Replica) passCopyWritten() { r.join.checkPage() }

// readFromSelf implements copyUser.
func (r *Replica) readFromSelf(m MsgFetch) { r.source.readFor(nil, m) }

// pendingChunks implements chunkFacts. A damaged chunk that is being repaired is not pending: the store lists it,
// and a replica that lacks it must wait for the repair.
func (r *Replica) pendingChunks() []chain.ChunkID {
	ids := r.copier.appendNewChunks(r.ops.newChunks())
	for _, s := range r.sealing {
		ids = append(ids, s.chunk.Header.ID)
	}
	slices.SortFunc(ids, chain.ChunkID.Compare)
	return slices.Compact(ids)
}

// hasInBacklog implements chunkFacts.
func (r *Replica) hasInBacklog(id chain.ChunkID) bool {
	_, ok := r.streamer.unconfirmed(id)
	return ok
}

// restoreBacklogChunk implements chunkFacts. Unless the chunk was removed since, the store has lost it. The predecessor may have it,
// and then the joiner gets it too.
func (r *Replica) restoreBacklogChunk(id chain.ChunkID) {
	if h, ok := r.streamer.unconfirmed(id); ok {
		r.lost.add(h)
		r.onRepair([]chain.ChunkID{id})
	}
}

// mayLack reports whether a chunk may exist although this replica does not have it.
func (r *Replica) mayLack(id chain.ChunkID) bool { return !r.review.isDone() || r.lost.has(id) }

// isLost reports whether this replica, which cannot read a chunk, also has no source for an intact copy.
func (r *Replica) isLost(id chain.ChunkID) bool {
	c := r.copier.get(id)
	return r.lost.has(id) || r.links.copySource() == nil || c != nil && c.failures >= maxFailures
}
