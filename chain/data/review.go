package data

import "catena/chain"

// review is the state of a Serving replica's check for chunks that its disk has lost.
//
// A disk may be restored from an older image. The replica then has the same identity but lacks
// acknowledged chunks, and cannot detect this from its own data. A restarted replica therefore
// reviews its chunks. Page by page, it reads its own list and then that of its predecessor (or, at
// a head, of its successor), and copies the chunks that it lacks. It does not copy chunks that were
// removed. Removals go down the chain, so a predecessor has removed the chunk first and reports it
// as gone, and a head knows its own removals.
//
// Until the review is done, this replica brings no joiner in sync, and a head does not report a chunk as
// gone. Chunks that only this replica has are kept.
type review struct {
	// done is set once everything was compared in this epoch, or if there is no neighbour to
	// compare with. Every epoch needs a new review: a disk that has lost its latest epochs starts
	// in an older one, together with members that missed them too.
	done bool
	// unneeded is set if this start needs no review, because a scan from the beginning filled this
	// replica, or because it started empty and completed one review.
	unneeded bool
	// scanStarted is set if a joiner's scan started in this start, scanComplete once it has ended.
	scanStarted, scanComplete bool
	scan
	// deferredJoin is a joiner's request that waits for the end of the review.
	deferredJoin *MsgJoin
}

// startReview starts the review of a new epoch. dropEpoch has reset its state.
func (r *Replica) startReview() {
	v := &r.review
	if r.current.Position(r.self) < 0 {
		v.unneeded = false
		return
	}
	v.unneeded = v.unneeded || v.scanComplete
	v.scanComplete = false
	if v.done = v.unneeded || r.copySource() == nil; !v.done {
		v.scan = scan{}
		r.startScan(&v.scan, chain.ChunkID{})
	}
	r.searchedAt = 0 // a new neighbour may have the lost chunks
}

func (r *Replica) endReview() {
	v := &r.review
	v.phase, v.done = scanEnd, true
	v.unneeded = v.unneeded || r.cfg.Recovered.State == nil
	r.retryJoin()
	if f := r.feed; f != nil && f.isEarly && (f.started || f.paused) { // its list may have lacked chunks
		r.newFeed()
		r.startFeed(false)
	}
}

// reviewPage copies the chunks that the neighbour lists and this replica lacks.
func (r *Replica) reviewPage(m MsgPage) {
	theirs, ours, ok := r.review.matchPage(m)
	if !ok {
		return
	}
	have := byID(ours)
	// A pending chunk is not acknowledged yet, and this replica takes part in the operation.
	pending := r.unlisted(&r.review.scan, &m, have)
	for i := range theirs {
		id := theirs[i].Header.ID
		switch own := have[id]; {
		case own != nil && sameChunk(own, &theirs[i]):
			r.shares.add(&theirs[i])
		case own == nil && !pending[id] && !r.doesWithout(id) && r.byChunk[id] == nil && !r.beingRemoved(id):
			r.addReviewed(theirs[i])
		}
	}
	r.startCopies()
	r.checkReview()
}

func (r *Replica) addReviewed(c Chunk) {
	if added := r.addCopy(c); !added.review {
		added.review = true
		r.review.left++
	}
}

// checkReview continues once all chunks of the page are here.
func (r *Replica) checkReview() {
	v := &r.review
	if v.phase != scanCopy || v.left > 0 {
		return
	}
	if v.last {
		r.endReview()
		return
	}
	r.startScan(&v.scan, v.limit)
}

// sourceStarted repeats the page request, because the source's earlier start has lost it.
func (r *Replica) sourceStarted(l *link) {
	if l == r.copySource() && r.review.phase == scanRemote {
		r.askPage(&r.review.scan, l)
	}
}
