package data

import (
	"maps"
	"slices"

	"catena/chain"
)

// A replica does without a chunk that no member could read (doWithout), or that its driver could not restore (MarkLost).
// Such a chunk is lost until the replica has it again or the chain removes it. An intact copy may still turn up: on a member
// that returns, or in a replica that has left the chain, which the drivers search too.

const (
	// searchEvery is the time between searches for lost chunks. The next one follows at once if a chunk
	// was found.
	searchEvery = 60 * chain.Second
	// maxSearches limits the chunks of one search, because each may make a neighbour read a damaged copy.
	// They take turns.
	maxSearches = 64
	// searchAttempts is how often a search asks for a chunk. Each neighbour gets its turn.
	searchAttempts = 2
	// maxMarked limits the losses that MarkLost adds, because the state is persisted as one record. One loss is enough
	// to keep the chain from counting as complete.
	maxMarked = 1024
	// refusalTimeouts is how long a source may refuse a chunk, in multiples of Config.FinishWithin. An operation that waited
	// for the chunk has failed by then, so it cannot be acknowledged without this replica's copy.
	refusalTimeouts = 6
)

// countRefusal records a response without bytes.
func (r *Replica) countRefusal(c *chunkCopy, m *MsgPiece) {
	if c.refusals++; c.refusals == 1 {
		c.refusedAt = r.now
	}
	if m.Kind == chain.RefusedFailed && (m.Lost || c.repair) {
		c.failures++
	}
}

// mayDoWithout reports whether a copy that was refused again may end. It ends early if the source knows the chunk as
// lost, unless an operation may wait for it. A repair holds up no join, and continues.
func (r *Replica) mayDoWithout(c *chunkCopy, isLostAtSource bool) bool {
	if c.repair || len(c.clones) > 0 || c.refusals < maxFailures {
		return false
	}
	isOverdue := r.now >= c.refusedAt.Add(refusalTimeouts*r.cfg.FinishWithin)
	return isOverdue || isLostAtSource && c.failures >= maxFailures && !c.backlog
}

// doWithout abandons a copy, because one chunk must not keep a chain from getting new members, which may hold all others.
// A source forgets a backlog chunk once it is confirmed, so that copy ends only when the loss is durable.
func (r *Replica) doWithout(c *chunkCopy) {
	r.addLost(c.want.Header)
	r.release(c)
	if !c.backlog {
		r.endCopy(c, false)
		return
	}
	r.persistState(waitOther)
	c.state, c.token = copyRecordingLoss, r.token
	r.await(wait{kind: waitCopy, ids: []chain.ChunkID{c.want.Header.ID}})
}

// addLost records that this replica does without a chunk.
func (r *Replica) addLost(h Header) {
	if !r.doesWithout(h.ID) {
		r.lost[h.ID], r.lostChanged = h, true
	}
}

// onMarkLost records a loss that the driver has found. A review only identifies missing chunks, so it stops waiting for
// this one.
func (r *Replica) onMarkLost(h Header) {
	if !r.active || len(r.lost) >= maxMarked || r.byChunk[h.ID] != nil || r.beingRemoved(h.ID) {
		return
	}
	r.addLost(h)
	if c := r.copies[h.ID]; c != nil && c.review {
		c.review = false
		r.review.left--
		r.checkReview()
	}
}

// endLoss records that a chunk is here again or was removed.
func (r *Replica) endLoss(id chain.ChunkID) {
	if r.doesWithout(id) {
		delete(r.lost, id)
		r.lostChanged, r.searchedAt = true, 0
	}
}

func (r *Replica) doesWithout(id chain.ChunkID) bool {
	_, lost := r.lost[id]
	return lost
}

func (r *Replica) lostChunks() []Header {
	return slices.SortedFunc(maps.Values(r.lost), func(a, b Header) int { return a.ID.Compare(b.ID) })
}

// forgetDeleted ends the loss of chunks in a joiner's page that the source neither has nor lacks. They were
// removed while this replica was away. Its neighbours would otherwise learn from it that they are lost.
func (r *Replica) forgetDeleted(theirs []Chunk, unlisted map[chain.ChunkID]bool) {
	if len(r.lost) == 0 {
		return
	}
	exists := byID(theirs)
	for _, h := range r.lostChunks() {
		if exists[h.ID] == nil && !unlisted[h.ID] && r.join.covers(h.ID) {
			r.endLoss(h.ID)
		}
	}
}

// searchLost requests the next lost chunks.
func (r *Replica) searchLost() {
	if len(r.lost) == 0 || r.searchedAt != 0 && r.now < r.searchedAt.Add(searchEvery) {
		return
	}
	r.searchedAt = r.now
	ids := slices.SortedFunc(maps.Keys(r.lost), chain.ChunkID.Compare)
	i, found := slices.BinarySearchFunc(ids, r.searchedTo, chain.ChunkID.Compare)
	if found {
		i++
	}
	ids = slices.Concat(ids[i:], ids[:i])
	ids = ids[:min(len(ids), maxSearches)]
	r.searchedTo = ids[len(ids)-1]
	r.onRepair(ids)
}

// endsSearch reports whether a copy that was refused again is left to the next search.
func (r *Replica) endsSearch(c *chunkCopy) bool {
	return c.repair && c.failures >= searchAttempts && r.doesWithout(c.want.Header.ID) && len(c.clones) == 0
}
