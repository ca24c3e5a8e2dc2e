package data

import (
	"maps"
	"slices"

	"catena/chain"
)

// source holds the requests of neighbours that copy from this replica. Only a Serving replica of
// the current epoch answers, because its answer that a chunk does not exist is final.
type source struct {
	lists map[uint64]listing
	reads map[uint64]reading
}

type listing struct {
	to  *link
	req uint64
	// pending holds the chunks in progress when the list was read. The page says nothing about
	// them. lost holds those that this replica lacked then.
	pending []chain.ChunkID
	lost    []Header
	// isOrdered is set for the page of a pass.
	isOrdered bool
}

type reading struct {
	to   *link // nil if this replica asked itself
	req  uint64
	read ReadChunk
	// wasInBacklog is set if the chunk was in the backlog before the read began.
	wasInBacklog bool
}

func (s *source) forget() {
	clear(s.lists)
	clear(s.reads)
}

// forgetPeer drops the requests of a neighbour's earlier start, because their numbers may be
// reused.
func (s *source) forgetPeer(l *link) {
	maps.DeleteFunc(s.lists, func(_ uint64, q listing) bool { return q.to == l })
	maps.DeleteFunc(s.reads, func(_ uint64, q reading) bool { return q.to == l })
}

func (r *Replica) handleDatagram(l *link, body Body) {
	switch m := body.(type) {
	case MsgPoll:
		l.ackDue = true
	case MsgList:
		r.listFor(l, m)
	case MsgFetch:
		r.readFor(l, m)
	case MsgPage:
		switch {
		case l == r.up && r.isJoiner() && r.join.awaitsDigests(&m):
			r.join.order.listed += r.compareDigests(&r.join.scan, &m)
		case l == r.up && r.isJoiner():
			r.handlePage(m)
		case l == r.copySource() && r.review.awaitsDigests(&m):
			r.compareDigests(&r.review.scan, &m)
		case l == r.copySource():
			r.reviewPage(m)
		}
	case MsgPiece:
		r.handlePiece(l, m)
	}
}

func (r *Replica) listFor(l *link, m MsgList) {
	if r.current.Position(r.self) < 0 || m.Max <= 0 || len(r.source.lists) >= r.cfg.MaxReads || l.isResponding(m.Req) {
		return
	}
	for _, q := range r.source.lists {
		if q.to == l && q.req == m.Req { // repeated, because the list takes long
			return
		}
	}
	r.reqs++
	if m.InDiskOrder {
		r.source.lists[r.reqs] = listing{to: l, req: m.Req, isOrdered: true}
		r.emit(ListInDiskOrder{ID: r.reqs, From: m.From, Removing: slices.SortedFunc(maps.Keys(r.removing), chain.ChunkID.Compare)})
		return
	}
	r.source.lists[r.reqs] = listing{to: l, req: m.Req, pending: r.pendingChunks(), lost: r.lostChunks()}
	r.emit(List{ID: r.reqs, After: m.After, Max: min(m.Max, maxPage), Digests: m.Digests})
}

// pendingChunks returns the ids of the chunks that this replica is creating. A damaged chunk that is being
// repaired is none of them: the store lists it, and a replica that lacks it must wait for the repair.
func (r *Replica) pendingChunks() []chain.ChunkID {
	var ids []chain.ChunkID
	for id := range r.byChunk {
		ids = append(ids, id)
	}
	for _, s := range r.sealing {
		ids = append(ids, s.chunk.Header.ID)
	}
	for id, c := range r.copies {
		if !c.repair {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, chain.ChunkID.Compare)
	return slices.Compact(ids)
}

func (r *Replica) onListed(ev Listed) {
	if ev.ID == r.join.req && r.join.phase == scanLocal {
		r.onLocalPage(&r.join.scan, r.up, ev)
		return
	}
	if ev.ID == r.review.req && r.review.phase == scanLocal {
		r.onLocalPage(&r.review.scan, r.copySource(), ev)
		return
	}
	q, ok := r.source.lists[ev.ID]
	if !ok {
		return
	}
	delete(r.source.lists, ev.ID)
	for i := range ev.Chunks {
		r.name(&ev.Chunks[i])
	}
	r.respond(q.to, q.req, MsgPage{
		Req: q.req, Chunks: ev.Chunks, More: ev.More, Pending: q.pending, Lost: q.lost, InDiskOrder: q.isOrdered, Reached: ev.Reached,
		Digests: ev.Digests,
	})
}

func (r *Replica) readFor(l *link, m MsgFetch) {
	if r.current.Position(r.self) < 0 {
		return
	}
	if r.removing[m.Chunk] > 0 {
		// The store may still have the chunk until the removal is durable. The requester may
		// already have removed it, and a copy would undo that.
		r.datagram(l, MsgPiece{Req: m.Req, Info: Chunk{Header: Header{ID: m.Chunk}}, Kind: chain.RefusedGone})
		return
	}
	if len(r.source.reads) >= r.cfg.MaxReads || l.isResponding(m.Req) {
		return
	}
	for _, q := range r.source.reads {
		if q.to == l && q.req == m.Req { // repeated, because the read takes long
			return
		}
	}
	r.reqs++
	read := ReadChunk{ID: r.reqs, Chunk: m.Chunk, From: m.From, Until: m.Until, NoBytes: m.NoBytes, Lost: r.doesWithout(m.Chunk), Paced: m.Paced}
	r.source.reads[r.reqs] = reading{to: l, req: m.Req, read: read, wasInBacklog: r.hasInBacklog(m.Chunk)}
	r.emit(read)
}

func (r *Replica) onChunkRead(ev ChunkRead) {
	q, ok := r.source.reads[ev.ID]
	if !ok {
		return
	}
	delete(r.source.reads, ev.ID)
	info, id := ev.Chunk, q.read.Chunk
	info.Header.ID = id
	r.name(&info)
	if ev.Err == nil && q.read.NoBytes {
		r.sendPiece(q.to, MsgPiece{Req: q.req, Info: info})
		return
	}
	from, until := q.read.Span(info.Header.Size)
	if ev.Err != nil || ev.Offset > from || int(ev.Offset)+len(ev.Bytes) < int(until) {
		kind, isGone := chain.RefusedFailed, ev.Err != nil && refusalKind(ev.Err) == chain.RefusedGone
		if isGone && q.wasInBacklog && q.to != nil {
			r.restoreBacklogChunk(id)
		}
		if isGone && !r.mayLack(id) {
			kind = chain.RefusedGone
		}
		r.sendPiece(q.to, MsgPiece{Req: q.req, Info: info, Kind: kind, Lost: kind == chain.RefusedFailed && r.isLost(id)})
		return
	}
	for at := int(from - ev.Offset); at < len(ev.Bytes); at += chain.MaxFrame {
		end := min(at+chain.MaxFrame, len(ev.Bytes))
		r.sendPiece(q.to, MsgPiece{Req: q.req, Info: info, Offset: ev.Offset + uint32(at), Bytes: ev.Bytes[at:end]})
	}
}

// sendPiece sends a piece to a neighbour, or to this replica if l is nil.
func (r *Replica) sendPiece(l *link, m MsgPiece) {
	if l == nil {
		r.handlePiece(nil, m)
		return
	}
	r.respond(l, m.Req, m)
}

// isLost reports whether this replica, which cannot read a chunk, also has no source for an intact copy.
func (r *Replica) isLost(id chain.ChunkID) bool {
	c := r.copies[id]
	return r.doesWithout(id) || r.copySource() == nil || c != nil && c.failures >= maxFailures
}
