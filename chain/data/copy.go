package data

import (
	"slices"

	"catena/chain"
)

// chunkCopy is a chunk that is being copied from a neighbour, because a scan listed it, because it
// is in the source's backlog, or because this replica's own copy is missing or damaged. It is
// sealed only if the bytes written have the source's checksums.
type chunkCopy struct {
	want Chunk
	// hasSums reports whether want has checksums. Otherwise the source is asked for them first.
	hasSums bool
	state   copyState
	// reserved is set once the store has allocated space.
	reserved bool
	// got is the number of bytes received. until is the end offset of the bytes requested.
	got, until uint32
	// turn is the ID sent in AskTurn. It is 0 before that and after EndTurn.
	turn    uint64
	req     uint64
	askedAt chain.Instant
	retryAt chain.Instant
	token   uint64
	// page, backlog and review name what waits for the copy. clones are operations that need it.
	page, backlog, review bool
	clones                []*op
	// isOrdered is set if the page is that of a pass.
	isOrdered bool
	// failures counts the responses without bytes because the source's copy is damaged. Unless this is a
	// repair, it counts only those of sources that cannot repair their copy.
	failures int
	// refusals counts all responses without bytes. refusedAt is the time of the first.
	refusals  int
	refusedAt chain.Instant
	// repair is set if this replica's own copy is damaged. The neighbours' copies may be damaged
	// too, so they are tried in turn. useOther selects the one that is not copySource.
	repair, useOther bool
	// old is the chunk that is being cloned. cloned is set once that has succeeded.
	old    chain.ChunkID
	cloned bool
}

// maxCopies limits the repairs that wait, because each copy takes time in proportion to their number.
const maxCopies = 1024

// maxFailures is how often a damaged chunk is requested before it counts as lost. A source may find an
// intact copy in the meantime.
const maxFailures = 10

type copyState uint8

const (
	copyWaiting copyState = iota
	copyQuarantining
	copyAsking
	copyCloning
	copyReserving
	copyFetching
	copyComputing
	copySealing
	copyRecordingLoss
)

// addCopy schedules a copy, or returns the one already scheduled.
func (r *Replica) addCopy(c Chunk) *chunkCopy {
	id := c.Header.ID
	if c := r.copies[id]; c != nil {
		return c
	}
	added := &chunkCopy{want: c, hasSums: len(c.Sums) > 0}
	r.copies[id] = added
	r.copyOrder = append(r.copyOrder, added)
	return added
}

// copySource returns the neighbour from which this replica copies missing chunks. It returns nil for a single
// member, which asks itself: its driver may find a copy that belongs to no member.
func (r *Replica) copySource() *link {
	if r.up != nil {
		return r.up
	}
	if r.isTail() {
		return nil
	}
	return r.down
}

// sourceOf returns the neighbour from which a chunk is copied.
func (r *Replica) sourceOf(c *chunkCopy) *link {
	if c.useOther && r.up != nil && r.down != nil && !r.isTail() && !r.isJoiner() {
		return r.down
	}
	return r.copySource()
}

// startCopies starts copies up to the configured number. Of chunks with the same content, it starts only
// one at a time, because the others can then be cloned.
func (r *Replica) startCopies() {
	if !r.active {
		return
	}
	busy, contents := 0, map[ContentID]bool{}
	for _, c := range r.copyOrder {
		if c.state != copyWaiting {
			busy += c.weight()
			contents[c.want.Content] = true
		}
	}
	most := r.cfg.Copies * smallCopies
	if r.join.lowSpace && r.isJoiner() {
		most = 1
	}
	for _, c := range r.copyOrder {
		if busy >= most {
			return
		}
		content := c.want.Content
		if !r.mayStart(c) || content != (ContentID{}) && contents[content] {
			continue
		}
		busy += c.weight()
		contents[content] = true
		if c.hasSums && !r.canClone(c) {
			r.reserveCopy(c)
		} else {
			r.ask(c, copyAsking)
		}
	}
}

// smallCopies is how many copies of small chunks count as one of Config.Copies. Together they share a sync.
const smallCopies = 8

// weight returns a number up to smallCopies, which is that of a chunk of 4 MiB. Only a scan copies many chunks. A pass does not
// wait for their syncs.
func (c *chunkCopy) weight() int {
	if c.isOrdered && c.state == copySealing {
		return 0
	}
	if !c.page {
		return smallCopies
	}
	return min(1+int(c.want.Header.Size/(4<<20/smallCopies)), smallCopies)
}

// mayStart reports whether a copy waits for nothing but its turn.
func (r *Replica) mayStart(c *chunkCopy) bool {
	id := c.want.Header.ID
	o := r.byChunk[id]
	return c.state == copyWaiting && r.now >= c.retryAt && (o == nil || o.kind != opChunk) && r.unanswered[id].n == 0
}

func (r *Replica) reserveCopy(c *chunkCopy) {
	c.state = copyReserving
	r.emit(Reserve{Header: c.want.Header})
}

// ask asks the source for the chunk's bytes if state is copyFetching, or only for its description if
// state is copyAsking.
func (r *Replica) ask(c *chunkCopy, state copyState) {
	c.state = state
	r.reqs++
	c.req = r.reqs
	r.sendFetch(c)
}

// sendFetch sends or repeats a copy's request. A repeat keeps its number, so that a slow response stays valid.
func (r *Replica) sendFetch(c *chunkCopy) {
	c.askedAt = r.now
	m := MsgFetch{Req: c.req, Chunk: c.want.Header.ID, From: c.got, NoBytes: c.state == copyAsking, Paced: c.turn != 0}
	if c.until < c.want.Header.Size {
		m.Until = c.until
	}
	if l := r.sourceOf(c); l != nil {
		r.datagram(l, m)
	} else {
		r.readFor(nil, m)
	}
}

// copyReserved continues a copy once there is space, or ends it if the store already has the chunk.
func (r *Replica) copyReserved(c *chunkCopy, ev Reserved) {
	if c.state != copyReserving {
		return
	}
	c.state = copyWaiting // nothing is in flight for it
	switch {
	case ev.Err == nil:
		c.reserved = true
		r.fetch(c)
	case ev.Existing != nil && sameChunk(ev.Existing, &c.want):
		r.endCopy(c, true)
	case ev.Existing != nil && (r.isJoiner() && !c.isOptional() || c.cloned):
		// The store has a different chunk with this id. The source's takes precedence.
		c.state, c.repair = copyQuarantining, false
		r.quarantine([]chain.ChunkID{c.want.Header.ID})
	default:
		r.join.lowSpace = r.join.lowSpace || refusalKind(ev.Err) == chain.RefusedFull
		r.retryCopy(c)
		r.failClones(c, refusalKind(ev.Err), "no space to copy the old chunk")
	}
}

// isAsking reports whether the copy waits for its source.
func (c *chunkCopy) isAsking() bool { return c.state == copyAsking || c.state == copyFetching }

// handlePiece continues a copy with its source's response: a description, or bytes to write.
func (r *Replica) handlePiece(l *link, m MsgPiece) {
	c := r.copies[m.Info.Header.ID]
	if c == nil || !c.isAsking() || m.Req != c.req || l != r.sourceOf(c) {
		return
	}
	if m.Kind != 0 {
		r.countRefusal(c, &m)
	}
	switch {
	case m.Kind == chain.RefusedGone && !c.backlog:
		// The source is a Serving replica of this epoch, so this can be trusted. For a backlog chunk, the
		// response may predate the chunk, and a removal would stop the copy.
		r.endLoss(c.want.Header.ID)
		r.release(c)
		r.failClones(c, chain.RefusedGone, "the old chunk does not exist")
		r.endCopy(c, false)
		return
	case m.Kind != 0 && r.mayDoWithout(c, m.Lost):
		r.doWithout(c)
		return
	case m.Kind != 0 && r.endsSearch(c):
		r.release(c)
		r.endCopy(c, false)
		return
	case m.Kind != 0 || len(m.Bytes) > chain.MaxFrame || len(m.Info.Sums) != Blocks(m.Info.Header.Size):
		r.retryCopy(c)
		return
	case c.state == copyAsking || !sameChunk(&m.Info, &c.want):
		r.release(c)
		c.want, c.hasSums, c.got = m.Info, true, 0
		r.obtain(c)
		return
	case len(m.Bytes) == 0 || m.Offset != c.got || uint64(m.Offset)+uint64(len(m.Bytes)) > uint64(c.want.Header.Size):
		return
	}
	r.writePiece(c, m.Bytes)
}

// writePiece writes the next bytes of a copy.
func (r *Replica) writePiece(c *chunkCopy, b []byte) {
	hadTurn := !c.awaitsTurn()
	r.emit(WriteFrame{Chunk: c.want.Header.ID, Offset: c.got, Bytes: b})
	c.got += uint32(len(b))
	c.askedAt = r.now
	if c.got == c.want.Header.Size {
		c.state = copyComputing
	} else if hadTurn && c.awaitsTurn() {
		r.askTurn(c)
	}
}

func (r *Replica) copyComputed(c *chunkCopy, sums Sums) {
	if c.state != copyComputing {
		return
	}
	c.state = copyWaiting
	if !slices.Equal(sums, c.want.Sums) {
		r.retryCopy(c)
		return
	}
	c.state = copySealing
	r.emit(PersistSeal{Token: r.nextToken(), Header: c.want.Header, Sums: c.want.Sums})
	c.token = r.token
	r.await(wait{kind: waitCopy, ids: []chain.ChunkID{c.want.Header.ID}})
	if c.isOrdered {
		r.startCopies()
		r.checkPage()
	}
}

// quarantineSynced continues the copies that waited for a quarantine.
func (r *Replica) quarantineSynced(ids []chain.ChunkID) {
	for _, id := range ids {
		if c := r.copies[id]; c != nil && c.state == copyQuarantining {
			r.reserveCopy(c)
		}
	}
}

// copySynced ends a copy that is sealed and durable. After a clone, it first asks the store for the
// chunk's checksums, to compare them with the source's.
func (r *Replica) copySynced(w wait) {
	c := r.copies[w.ids[0]]
	switch {
	case c == nil || c.token != w.token:
	case c.state == copySealing:
		r.endCopy(c, true)
	case c.state == copyRecordingLoss:
		r.endCopy(c, false)
	case c.state == copyCloning:
		c.cloned = true
		r.reserveCopy(c)
	}
}

// endCopy notifies everything that waits for the copy. have is false if the chunk no longer exists, or is lost.
func (r *Replica) endCopy(c *chunkCopy, have bool) {
	r.forgetCopy(c)
	if c.backlog && (have || c.state == copyRecordingLoss) {
		r.send(r.up, nil, MsgBacklogDone{Copied: []chain.ChunkID{c.want.Header.ID}})
	}
	if have {
		r.endLoss(c.want.Header.ID)
		r.shares.add(&c.want)
		for _, o := range c.clones {
			if r.ops[o.n] == o {
				r.makeClone(o)
			}
		}
		// The joiner's list may lack a chunk that the tail has just recovered.
		r.addToBacklog(c.want, 0)
	}
	if c.page {
		r.join.left--
		r.checkPage()
	}
	if c.review {
		r.review.left--
		r.checkReview()
	}
	r.startCopies()
}

func (r *Replica) forgetCopy(c *chunkCopy) {
	r.endTurn(c)
	delete(r.copies, c.want.Header.ID)
	r.copyOrder = slices.DeleteFunc(r.copyOrder, func(o *chunkCopy) bool { return o == c })
}

// retryCopy restarts a copy after a delay. The delay grows if the chunk is probably lost, because each
// attempt makes the source read its damaged copy.
func (r *Replica) retryCopy(c *chunkCopy) {
	r.release(c)
	if c.isOptional() {
		r.endCopy(c, false)
		return
	}
	c.state, c.got = copyWaiting, 0
	c.useOther = c.repair && !c.useOther
	c.retryAt = r.now.Add(5 * r.cfg.ResendAfter * int64(1+min(max(c.failures-maxFailures, 0), 60)))
}

// release frees the copy's space, unless a seal or clone is in progress.
func (r *Replica) release(c *chunkCopy) {
	r.endTurn(c)
	id := c.want.Header.ID
	switch {
	case c.state == copySealing, c.state == copyCloning:
		return
	case c.state == copyReserving, c.state == copyComputing:
		r.emit(Release{Chunk: id})
		r.noteUnanswered(id)
	case c.reserved:
		r.emit(Release{Chunk: id})
	}
	c.reserved = false
}

// dropCopies drops all copies, because their source or feed has changed.
func (r *Replica) dropCopies() {
	for _, c := range slices.Clone(r.copyOrder) {
		r.release(c)
		r.forgetCopy(c)
	}
}

// stopCopying stops a copy that would undo a removal. A copy that starts later asks the source,
// which removed the chunk before it notified this replica, and learns that the chunk no longer
// exists.
func (r *Replica) stopCopying(id chain.ChunkID) {
	r.endLoss(id)
	c := r.copies[id]
	if c == nil {
		return
	}
	r.release(c)
	r.failClones(c, chain.RefusedGone, "the old chunk was removed")
	c.backlog = false
	r.endCopy(c, false)
}

func (r *Replica) failClones(c *chunkCopy, kind chain.RefusalKind, detail string) {
	clones := c.clones
	c.clones = nil
	for _, o := range clones {
		r.fail(o, kind, detail, notifyBoth)
	}
}

// repairForClone first copies the source chunk of a clone from the predecessor.
func (r *Replica) repairForClone(o *op) {
	c := r.addCopy(Chunk{Header: Header{ID: o.old}})
	c.clones = append(c.clones, o)
	r.startCopies()
}

// onRepair copies chunks whose local copies are damaged or lost.
func (r *Replica) onRepair(ids []chain.ChunkID) {
	if !r.active || r.current.Position(r.self) < 0 {
		return
	}
	for _, id := range ids {
		if len(r.copies) >= maxCopies {
			break // the driver repeats the request
		}
		if r.byChunk[id] == nil && !r.beingRemoved(id) {
			r.addCopy(Chunk{Header: Header{ID: id}}).repair = true
		}
	}
	r.startCopies()
}

// beingRemoved reports whether a removal of the chunk is incomplete on some replica. Without this
// check, a head could copy back from its successor what it has just removed.
func (r *Replica) beingRemoved(id chain.ChunkID) bool {
	if r.removing[id] > 0 {
		return true
	}
	for _, o := range r.ops {
		if o.kind == opRemove && slices.Contains(o.ids, id) {
			return true
		}
	}
	return false
}

// tickCopies repeats requests that were not answered.
func (r *Replica) tickCopies() {
	if !r.active {
		return
	}
	r.searchLost()
	r.tickScan(&r.join.scan, r.up)
	r.tickScan(&r.review.scan, r.copySource())
	for _, c := range r.copyOrder {
		if c.isAsking() && !c.awaitsTurn() && r.now >= c.askedAt.Add(5*r.cfg.ResendAfter) {
			r.sendFetch(c)
		}
	}
	r.startCopies()
}
