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
	lost     *lostSet
	links    *links
	ops      *opTable
	removals *removals
	copier   *copier
	// onDone is called when a review has compared the last page.
	onDone func()

	scan scan
	// startedEmpty is set if this is the replica's first start.
	startedEmpty bool
	// done is set once everything was compared in this epoch, or if there is no neighbour to
	// compare with. Every epoch needs a new review: a disk that has lost its latest epochs starts
	// in an older one, together with members that missed them too.
	done bool
	// unneeded is set if this start needs no review, because a scan from the beginning filled this
	// replica, or because it started empty and completed one review.
	unneeded bool
}

func (v *review) isDone() bool { return v.done }

func (v *review) tick() { v.scan.tick() }

// start starts the review of a Serving replica in a new epoch. isFilled reports that a joiner's scan has just filled the replica.
func (v *review) start(isFilled bool) {
	v.unneeded = v.unneeded || isFilled
	v.done = v.unneeded || v.links.copySource() == nil
	if !v.done {
		v.scan.startPage(chain.ChunkID{})
	}
}

// requireAgain is called in an epoch in which the replica does not serve, and so may miss chunks.
func (v *review) requireAgain() { v.unneeded = false }

func (v *review) endEpoch() {
	v.done = false
	v.scan.reset()
}

func (v *review) end() {
	v.scan.phase, v.done = scanEnd, true
	v.unneeded = v.unneeded || v.startedEmpty
	v.onDone()
}

// handlePage continues the review with a response of the neighbour.
func (v *review) handlePage(m MsgPage) {
	if v.scan.awaitsDigests(&m) {
		v.scan.compareDigests(&m)
		return
	}
	v.comparePage(m)
}

// comparePage copies the chunks that the neighbour lists and this replica lacks.
func (v *review) comparePage(m MsgPage) {
	theirs, ours, ok := v.scan.matchPage(m)
	if !ok {
		return
	}
	have := byID(ours)
	// A pending chunk is not acknowledged yet, and this replica takes part in the operation.
	pending := v.scan.unlisted(&m, have)
	for i := range theirs {
		id := theirs[i].Header.ID
		switch own := have[id]; {
		case own != nil && sameChunk(own, &theirs[i]):
			v.copier.offerForClones(&theirs[i])
		case own == nil && !pending[id] && !v.lost.has(id) && v.ops.creating(id) == nil && !v.removals.isInProgress(id):
			v.addMissing(theirs[i])
		}
	}
	v.copier.start()
	v.checkPage()
}

func (v *review) addMissing(c Chunk) {
	if added := v.copier.add(c); !added.review {
		added.review = true
		v.scan.left++
	}
}

// stopWaitingFor continues without a copy that addMissing has added. That has ended, or its chunk is lost.
func (v *review) stopWaitingFor(c *chunkCopy) {
	c.review = false
	v.scan.left--
	v.checkPage()
}

// checkPage continues once all chunks of the page are here.
func (v *review) checkPage() {
	if v.scan.phase != scanCopy || v.scan.left > 0 {
		return
	}
	if v.scan.last {
		v.end()
		return
	}
	v.scan.startPage(v.scan.limit)
}

// sourceStarted repeats the page request, because the source's earlier start has lost it.
func (v *review) sourceStarted(l *link) {
	if l == v.links.copySource() && v.scan.phase == scanRemote {
		v.scan.askPage()
	}
}
