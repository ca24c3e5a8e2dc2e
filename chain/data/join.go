package data

import (
	"slices"

	"catena/chain"
)

// join is the joiner's side of joining. It compares its own chunks with its source's, page by page
// (see scan.go). A chunk that it has and that the source neither lists nor is creating does not
// exist on the source.
type join struct {
	// feeding is set once this replica receives all changes. Only then does the scan start;
	// otherwise it would miss a chunk sealed between the list and the feed.
	feeding bool
	// awaitsQuarantine is set from then on until the scan begins.
	awaitsQuarantine bool
	// lowSpace is set once the store had no room for a copy. From then on, the joiner copies one
	// chunk at a time, because all joiners on the store continue when it has room.
	lowSpace bool
	// comparedAll is set once the scan has compared all chunks that this replica had before the feed. Later pages only add chunks.
	comparedAll bool
	// reportedAt is when reportJoining last ran.
	reportedAt chain.Instant
	order      order
	scan
}

// askFeed asks the source to start a feed.
func (r *Replica) askFeed() {
	r.dropCopies()
	r.join = join{}
	r.send(r.up, nil, MsgJoin{Feed: r.state.Feed})
	r.reportJoining()
}

// reportJoining reports to the master which start of this joiner is the current one.
func (r *Replica) reportJoining() {
	r.join.reportedAt = r.now
	r.emit(Report{Report: chain.Report{
		Kind: chain.ReportJoining, Chain: r.chain, Epoch: r.current.Epoch, From: r.self, Replica: r.self, Boot: r.state.Boot,
	}})
}

func (r *Replica) handleFeed(m MsgFeed) {
	if !r.isJoiner() {
		return
	}
	// Everything before the feed is in its backlog or invalid.
	for _, o := range r.opsInOrder() {
		r.fail(o, chain.RefusedUnknown, "the source started a new feed", notifyNone)
	}
	r.dropCopies()
	r.join = join{feeding: true}
	if !m.Resume {
		r.review.scanStarted, r.review.scanComplete = true, false
		r.mayHaveRemoved = r.mayHaveRemoved || r.state.Feed != FeedID{}
		clear(r.shares) // the scan adds what it needs
		if m.Feed.Source != r.state.Feed.Source {
			r.state.PassedTo = 0
		}
		r.state.Feed, r.state.SyncedTo, r.state.SyncDone = m.Feed, chain.ChunkID{}, false
		r.persistState(waitOther)
	}
	if r.state.SyncDone {
		r.join.phase = scanEnd
		r.scanDone()
		return
	}
	r.join.awaitsQuarantine = true
	r.startFirstPage()
}

// startFirstPage begins the scan of a feed, once the quarantines of earlier feeds are durable. Until then the store still lists their
// chunks, and the source may have got these back since.
func (r *Replica) startFirstPage() {
	if r.join.awaitsQuarantine && !slices.ContainsFunc(r.waits, func(w wait) bool { return w.kind == waitQuarantine }) {
		r.join.awaitsQuarantine = false
		r.startPage()
	}
}

func (r *Replica) startPage() { r.startScan(&r.join.scan, r.state.SyncedTo) }

// handlePage compares the two lists in the range that they share.
func (r *Replica) handlePage(m MsgPage) {
	if r.join.isOrdered {
		r.handleOrderedPage(m)
		return
	}
	listed := len(r.join.local)
	theirs, ours, ok := r.join.matchPage(m)
	if !ok {
		return
	}
	if !r.join.more && len(ours) == listed {
		r.join.comparedAll = true
	}
	have := byID(ours)
	unlisted := r.unlisted(&r.join.scan, &m, have)
	r.forgetDeleted(theirs, unlisted)
	r.countAbsent(theirs, func(c *Chunk) bool { return have[c.Header.ID] == nil && !unlisted[c.Header.ID] })
	r.compare(theirs, ours, have, unlisted)
	r.startCopies()
	r.checkPage()
}

// compare keeps chunks whose header and checksums match, copies missing ones, and quarantines those
// that the source does not have.
func (r *Replica) compare(theirs, ours []Chunk, have map[chain.ChunkID]*Chunk, pending map[chain.ChunkID]bool) {
	var quarantined []chain.ChunkID
	for i := range theirs {
		c := &theirs[i]
		id := c.Header.ID
		own := have[id]
		delete(have, id)
		if own != nil && sameChunk(own, c) {
			r.shares.add(c)
			continue
		}
		if pending[id] || r.byChunk[id] != nil {
			continue
		}
		if own == nil && r.join.order.isDue {
			continue
		}
		// If there is a different chunk with this id here, the copy quarantines it.
		r.addCopy(*c).page = true
		r.join.left++
	}
	for i := range ours {
		id := ours[i].Header.ID
		if have[id] != nil && !pending[id] {
			quarantined = append(quarantined, id)
		}
	}
	if len(quarantined) > 0 {
		r.quarantine(quarantined)
	}
}

func sameChunk(a, b *Chunk) bool { return a.Header == b.Header && slices.Equal(a.Sums, b.Sums) }

// quarantine quarantines chunks. Writes become durable in token order, so this is durable before
// the page's SyncedTo or SyncDone.
func (r *Replica) quarantine(ids []chain.ChunkID) {
	r.emit(Quarantine{Token: r.nextToken(), Chunks: ids})
	r.await(wait{kind: waitQuarantine, ids: ids})
}

// checkPage continues with the next page once all chunks of this one are here.
func (r *Replica) checkPage() {
	j := &r.join
	switch {
	case !r.isJoiner():
	case j.isOrdered:
		r.checkPass()
	case j.phase != scanCopy || j.left > 0:
	case j.order.isDue && j.comparedAll:
		r.startPass()
	case j.order.isDue:
		r.startScan(&j.scan, j.limit)
	case j.last:
		j.phase = scanEnd
		r.state.SyncDone = true
		r.persistState(waitDone)
	default:
		r.state.SyncedTo = j.limit
		r.persistState(waitOther)
		r.startPage()
	}
}

// scanDone reports to the source that everything it listed is durable here.
func (r *Replica) scanDone() {
	if r.isJoiner() && r.join.feeding && r.join.phase == scanEnd && r.state.SyncDone {
		r.review.scanComplete = r.review.scanStarted
		r.send(r.up, nil, MsgScanned{Feed: r.state.Feed})
	}
}

// isCompared reports whether the joiner's copy of a chunk, if it has one, was compared with the
// source's in this feed.
func (r *Replica) isCompared(id chain.ChunkID) bool {
	return r.state.SyncDone || id.Compare(r.state.SyncedTo) <= 0 || r.join.order.hasBegun && r.copies[id] == nil
}

// handleBacklog handles chunks that were not sent as operations, and removals that did not reach
// this replica.
func (r *Replica) handleBacklog(m MsgBacklog) {
	if !r.isJoiner() {
		return
	}
	if len(m.Removed) > 0 {
		for _, id := range m.Removed {
			r.stopWriting(id)
		}
		r.persistRemove(wait{kind: waitBacklog, ids: m.Removed})
	}
	for _, c := range m.Copy {
		r.addCopy(c).backlog = true
	}
	r.startCopies()
}

// backlogRemovalSynced confirms removals from the backlog that are durable.
func (r *Replica) backlogRemovalSynced(w wait) {
	if w.epoch == r.newest().Epoch && r.isJoiner() && r.join.feeding {
		r.send(r.up, nil, MsgBacklogDone{Removed: w.ids})
	}
}
