package data

import (
	"slices"

	"catena/chain"
)

// copier copies chunks from a neighbour, a few at a time. Joins, reviews, repairs and clones add them, and learn of their end through
// a copyUser. turn.go paces the copies, share.go clones where it can, and refused.go decides when to give up.
//
// Invariants:
//   - A chunk has at most one copy, which does not start while an operation writes that chunk.
//   - A copy never undoes a removal: see stop.
type copier struct {
	cfg   *Config
	out   *outbox
	role  *role
	lost  *lostSet
	disk  *persister
	links *links
	ops   *opTable
	late  lateAnswers
	user  copyUser

	// byID has all copies, and queue has the same, oldest first.
	byID   map[chain.ChunkID]*chunkCopy
	queue  []*chunkCopy
	shares shares
	// lowSpace is set once the store had no room for a copy. From then on, a joiner copies one
	// chunk at a time, because all joiners on the store continue when it has room.
	lowSpace bool
}

// copyUser is what a copier needs from its replica.
type copyUser interface {
	// copyEnded continues what has waited for a copy. have is false if the chunk no longer exists, or is lost.
	copyEnded(c *chunkCopy, have bool)
	// passCopyWritten is called when a copy of a pass has all its bytes, and only waits for its sync.
	passCopyWritten()
	// readFromSelf answers the request of a single member, which has no neighbour to ask.
	readFromSelf(m MsgFetch)
	// fail fails a clone whose old chunk cannot be copied.
	fail(o *op, kind chain.RefusalKind, detail string, who notify)
}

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

// add schedules a copy, or returns the one already scheduled.
func (cp *copier) add(c Chunk) *chunkCopy {
	id := c.Header.ID
	if c := cp.byID[id]; c != nil {
		return c
	}
	added := &chunkCopy{want: c, hasSums: len(c.Sums) > 0}
	cp.byID[id] = added
	cp.queue = append(cp.queue, added)
	return added
}

// get returns the copy of a chunk, or nil.
func (cp *copier) get(id chain.ChunkID) *chunkCopy { return cp.byID[id] }

func (cp *copier) len() int { return len(cp.byID) }

// appendNewChunks appends the chunks that are being copied and that the store does not list. So it omits the repairs.
func (cp *copier) appendNewChunks(ids []chain.ChunkID) []chain.ChunkID {
	for _, c := range cp.queue {
		if !c.repair {
			ids = append(ids, c.want.Header.ID)
		}
	}
	return ids
}

// passNeedsBytes reports whether a copy that only a pass wants is not completely written.
func (cp *copier) passNeedsBytes() bool {
	return slices.ContainsFunc(cp.queue, func(c *chunkCopy) bool { return c.isOptional() && c.state != copySealing })
}

// sourceOf returns the neighbour from which a chunk is copied.
func (cp *copier) sourceOf(c *chunkCopy) *link {
	if c.useOther && cp.links.up != nil && cp.links.down != nil && !cp.role.isTail() && !cp.role.isJoiner() {
		return cp.links.down
	}
	return cp.links.copySource()
}

// start starts copies up to the configured number. Of chunks with the same content, it starts only
// one at a time, because the others can then be cloned.
func (cp *copier) start() {
	if !cp.role.isActive {
		return
	}
	busy, contents := 0, map[ContentID]bool{}
	for _, c := range cp.queue {
		if c.state != copyWaiting {
			busy += c.weight()
			contents[c.want.Content] = true
		}
	}
	most := cp.cfg.Copies * smallCopies
	if cp.lowSpace && cp.role.isJoiner() {
		most = 1
	}
	for _, c := range cp.queue {
		if busy >= most {
			return
		}
		content := c.want.Content
		if !cp.mayStart(c) || content != (ContentID{}) && contents[content] {
			continue
		}
		busy += c.weight()
		contents[content] = true
		if c.hasSums && !cp.canClone(c) {
			cp.reserve(c)
		} else {
			cp.ask(c, copyAsking)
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
func (cp *copier) mayStart(c *chunkCopy) bool {
	id := c.want.Header.ID
	o := cp.ops.creating(id)
	return c.state == copyWaiting && cp.out.now >= c.retryAt && (o == nil || o.kind != opChunk) && !cp.late.has(id)
}

func (cp *copier) reserve(c *chunkCopy) {
	c.state = copyReserving
	cp.out.emit(Reserve{Header: c.want.Header})
}

// ask asks the source for the chunk's bytes if state is copyFetching, or only for its description if
// state is copyAsking.
func (cp *copier) ask(c *chunkCopy, state copyState) {
	c.state = state
	c.req = cp.out.newRequest()
	cp.sendFetch(c)
}

// sendFetch sends or repeats a copy's request. A repeat keeps its number, so that a slow response stays valid.
func (cp *copier) sendFetch(c *chunkCopy) {
	c.askedAt = cp.out.now
	m := MsgFetch{Req: c.req, Chunk: c.want.Header.ID, From: c.got, NoBytes: c.state == copyAsking, Paced: c.turn != 0}
	if c.until < c.want.Header.Size {
		m.Until = c.until
	}
	if l := cp.sourceOf(c); l != nil {
		cp.links.datagram(l, m)
	} else {
		cp.user.readFromSelf(m)
	}
}

// onReserved continues a copy once there is space, or ends it if the store already has the chunk.
func (cp *copier) onReserved(c *chunkCopy, ev Reserved) {
	if c.state != copyReserving {
		return
	}
	c.state = copyWaiting // nothing is in flight for it
	switch {
	case ev.Err == nil:
		c.reserved = true
		cp.fetch(c)
	case ev.Existing != nil && sameChunk(ev.Existing, &c.want):
		cp.end(c, true)
	case ev.Existing != nil && (cp.role.isJoiner() && !c.isOptional() || c.cloned):
		// The store has a different chunk with this id. The source's takes precedence.
		c.state, c.repair = copyQuarantining, false
		cp.disk.quarantine([]chain.ChunkID{c.want.Header.ID})
	default:
		cp.lowSpace = cp.lowSpace || refusalKind(ev.Err) == chain.RefusedFull
		cp.retry(c)
		cp.failClones(c, refusalKind(ev.Err), "no space to copy the old chunk")
	}
}

// isAsking reports whether the copy waits for its source.
func (c *chunkCopy) isAsking() bool { return c.state == copyAsking || c.state == copyFetching }

// handlePiece continues a copy with its source's response: a description, or bytes to write.
func (cp *copier) handlePiece(l *link, m MsgPiece) {
	c := cp.byID[m.Info.Header.ID]
	if c == nil || !c.isAsking() || m.Req != c.req || l != cp.sourceOf(c) {
		return
	}
	if m.Kind != 0 {
		cp.countRefusal(c, &m)
	}
	switch {
	case m.Kind == chain.RefusedGone && !c.backlog:
		// The source is a Serving replica of this epoch, so this can be trusted. For a backlog chunk, the
		// response may predate the chunk, and a removal would stop the copy.
		cp.lost.remove(c.want.Header.ID)
		cp.release(c)
		cp.failClones(c, chain.RefusedGone, "the old chunk does not exist")
		cp.end(c, false)
		return
	case m.Kind != 0 && cp.mayDoWithout(c, m.Lost):
		cp.doWithout(c)
		return
	case m.Kind != 0 && cp.endsSearch(c):
		cp.release(c)
		cp.end(c, false)
		return
	case m.Kind != 0 || len(m.Bytes) > chain.MaxFrame || len(m.Info.Sums) != Blocks(m.Info.Header.Size):
		cp.retry(c)
		return
	case c.state == copyAsking || !sameChunk(&m.Info, &c.want):
		cp.release(c)
		c.want, c.hasSums, c.got = m.Info, true, 0
		cp.obtain(c)
		return
	case len(m.Bytes) == 0 || m.Offset != c.got || uint64(m.Offset)+uint64(len(m.Bytes)) > uint64(c.want.Header.Size):
		return
	}
	cp.writePiece(c, m.Bytes)
}

// writePiece writes the next bytes of a copy.
func (cp *copier) writePiece(c *chunkCopy, b []byte) {
	hadTurn := !c.awaitsTurn()
	cp.out.emit(WriteFrame{Chunk: c.want.Header.ID, Offset: c.got, Bytes: b})
	c.got += uint32(len(b))
	c.askedAt = cp.out.now
	if c.got == c.want.Header.Size {
		c.state = copyComputing
	} else if hadTurn && c.awaitsTurn() {
		cp.askTurn(c)
	}
}

func (cp *copier) onComputed(c *chunkCopy, sums Sums) {
	if c.state != copyComputing {
		return
	}
	c.state = copyWaiting
	if !slices.Equal(sums, c.want.Sums) {
		cp.retry(c)
		return
	}
	c.state = copySealing
	c.token = cp.disk.newToken(wait{kind: waitCopy, ids: []chain.ChunkID{c.want.Header.ID}})
	cp.out.emit(PersistSeal{Token: c.token, Header: c.want.Header, Sums: c.want.Sums})
	if c.isOrdered {
		cp.start()
		cp.user.passCopyWritten()
	}
}

// quarantineSynced continues the copies that waited for a quarantine.
func (cp *copier) quarantineSynced(ids []chain.ChunkID) {
	for _, id := range ids {
		if c := cp.byID[id]; c != nil && c.state == copyQuarantining {
			cp.reserve(c)
		}
	}
}

// onSynced ends a copy that is sealed and durable. After a clone, it first asks the store for the
// chunk's checksums, to compare them with the source's.
func (cp *copier) onSynced(w wait) {
	c := cp.byID[w.ids[0]]
	switch {
	case c == nil || c.token != w.token:
	case c.state == copySealing:
		cp.end(c, true)
	case c.state == copyRecordingLoss:
		cp.end(c, false)
	case c.state == copyCloning:
		c.cloned = true
		cp.reserve(c)
	}
}

// end notifies everything that waits for the copy. have is false if the chunk no longer exists, or is lost.
func (cp *copier) end(c *chunkCopy, have bool) {
	cp.forget(c)
	if c.backlog && (have || c.state == copyRecordingLoss) {
		cp.links.send(cp.links.up, nil, MsgBacklogDone{Copied: []chain.ChunkID{c.want.Header.ID}})
	}
	if have {
		cp.lost.remove(c.want.Header.ID)
		cp.shares.add(&c.want)
	}
	cp.user.copyEnded(c, have)
	cp.start()
}

func (cp *copier) forget(c *chunkCopy) {
	cp.endTurn(c)
	delete(cp.byID, c.want.Header.ID)
	cp.queue = slices.DeleteFunc(cp.queue, func(o *chunkCopy) bool { return o == c })
}

// retry restarts a copy after a delay. The delay grows if the chunk is probably lost, because each
// attempt makes the source read its damaged copy.
func (cp *copier) retry(c *chunkCopy) {
	cp.release(c)
	if c.isOptional() {
		cp.end(c, false)
		return
	}
	c.state, c.got = copyWaiting, 0
	c.useOther = c.repair && !c.useOther
	c.retryAt = cp.out.now.Add(5 * cp.cfg.ResendAfter * int64(1+min(max(c.failures-maxFailures, 0), 60)))
}

// release frees the copy's space, unless a seal or clone is in progress.
func (cp *copier) release(c *chunkCopy) {
	cp.endTurn(c)
	id := c.want.Header.ID
	switch {
	case c.state == copySealing, c.state == copyCloning:
		return
	case c.state == copyReserving, c.state == copyComputing:
		cp.out.emit(Release{Chunk: id})
		cp.late.expect(id, cp.out.now)
	case c.reserved:
		cp.out.emit(Release{Chunk: id})
	}
	c.reserved = false
}

// dropAll drops all copies, because their source or stream has changed.
func (cp *copier) dropAll() {
	for _, c := range slices.Clone(cp.queue) {
		cp.release(c)
		cp.forget(c)
	}
	cp.lowSpace = false
}

// stop stops a copy that would undo a removal. A copy that starts later asks the source,
// which removed the chunk before it notified this replica, and learns that the chunk no longer
// exists.
func (cp *copier) stop(id chain.ChunkID) {
	cp.lost.remove(id)
	c := cp.byID[id]
	if c == nil {
		return
	}
	cp.release(c)
	cp.failClones(c, chain.RefusedGone, "the old chunk was removed")
	c.backlog = false
	cp.end(c, false)
}

func (cp *copier) failClones(c *chunkCopy, kind chain.RefusalKind, detail string) {
	clones := c.clones
	c.clones = nil
	for _, o := range clones {
		cp.user.fail(o, kind, detail, notifyBoth)
	}
}

// repairForClone first copies the source chunk of a clone from the predecessor.
func (cp *copier) repairForClone(o *op) {
	c := cp.add(Chunk{Header: Header{ID: o.old}})
	c.clones = append(c.clones, o)
	cp.start()
}

// tick repeats the requests that were not answered, and starts the copies whose delay has ended.
func (cp *copier) tick() {
	for _, c := range cp.queue {
		if c.isAsking() && !c.awaitsTurn() && cp.out.now >= c.askedAt.Add(5*cp.cfg.ResendAfter) {
			cp.sendFetch(c)
		}
	}
	cp.start()
}
