package data

import (
	"maps"

	"catena/chain"
)

// source answers the requests of neighbours that copy from this replica, and holds them while the store works.
//
// Invariant: only a Serving replica of the current epoch answers, because its answer that a chunk does not exist is final.
type source struct {
	cfg      *Config
	out      *outbox
	role     *role
	lost     *lostSet
	links    *links
	removals *removals
	chunks   chunkFacts
	// answerSelf takes the response to this replica's own request. Its link is nil.
	answerSelf func(*link, MsgPiece)

	// lists and reads are keyed by the ids of the requests to the store.
	lists map[uint64]listing
	reads map[uint64]reading
}

// chunkFacts is what a source needs to know about the chunks that its store does not list, or cannot read.
type chunkFacts interface {
	// pendingChunks returns the chunks that the replica is creating, in order.
	pendingChunks() []chain.ChunkID
	// mayLack reports whether a chunk may exist although the replica does not have it.
	mayLack(id chain.ChunkID) bool
	// isLost reports whether the replica has no source for an intact copy of a chunk.
	isLost(id chain.ChunkID) bool
	// hasInBacklog reports whether the joiner has yet to confirm a chunk that is durable here.
	hasInBacklog(id chain.ChunkID) bool
	// restoreBacklogChunk handles a chunk that the store lacks, although it was in the backlog before the read.
	restoreBacklogChunk(id chain.ChunkID)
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

func (s *source) listFor(l *link, m MsgList) {
	if !s.role.isServing() || m.Max <= 0 || len(s.lists) >= s.cfg.MaxReads || l.isResponding(m.Req) {
		return
	}
	for _, q := range s.lists {
		if q.to == l && q.req == m.Req { // repeated, because the list takes long
			return
		}
	}
	id := s.out.newRequest()
	if m.InDiskOrder {
		s.lists[id] = listing{to: l, req: m.Req, isOrdered: true}
		s.out.emit(ListInDiskOrder{ID: id, From: m.From, Removing: s.removals.beingWritten()})
		return
	}
	s.lists[id] = listing{to: l, req: m.Req, pending: s.chunks.pendingChunks(), lost: s.lost.sorted()}
	s.out.emit(List{ID: id, After: m.After, Max: min(m.Max, maxPage), Digests: m.Digests})
}

func (s *source) onListed(ev Listed) {
	q, ok := s.lists[ev.ID]
	if !ok {
		return
	}
	delete(s.lists, ev.ID)
	for i := range ev.Chunks {
		s.name(&ev.Chunks[i])
	}
	s.links.respond(q.to, q.req, MsgPage{
		Req: q.req, Chunks: ev.Chunks, More: ev.More, Pending: q.pending, Lost: q.lost, InDiskOrder: q.isOrdered, Reached: ev.Reached,
		Digests: ev.Digests,
	})
}

func (s *source) readFor(l *link, m MsgFetch) {
	if !s.role.isServing() {
		return
	}
	if s.removals.isWriting(m.Chunk) {
		// The store may still have the chunk until the removal is durable. The requester may
		// already have removed it, and a copy would undo that.
		s.links.datagram(l, MsgPiece{Req: m.Req, Info: Chunk{Header: Header{ID: m.Chunk}}, Kind: chain.RefusedGone})
		return
	}
	if len(s.reads) >= s.cfg.MaxReads || l.isResponding(m.Req) {
		return
	}
	for _, q := range s.reads {
		if q.to == l && q.req == m.Req { // repeated, because the read takes long
			return
		}
	}
	id := s.out.newRequest()
	read := ReadChunk{ID: id, Chunk: m.Chunk, From: m.From, Until: m.Until, NoBytes: m.NoBytes, Lost: s.lost.has(m.Chunk), Paced: m.Paced}
	s.reads[id] = reading{to: l, req: m.Req, read: read, wasInBacklog: s.chunks.hasInBacklog(m.Chunk)}
	s.out.emit(read)
}

func (s *source) onChunkRead(ev ChunkRead) {
	q, ok := s.reads[ev.ID]
	if !ok {
		return
	}
	delete(s.reads, ev.ID)
	info, id := ev.Chunk, q.read.Chunk
	info.Header.ID = id
	s.name(&info)
	if ev.Err == nil && q.read.NoBytes {
		s.sendPiece(q.to, MsgPiece{Req: q.req, Info: info})
		return
	}
	from, until := q.read.Span(info.Header.Size)
	if ev.Err != nil || ev.Offset > from || int(ev.Offset)+len(ev.Bytes) < int(until) {
		kind, isGone := chain.RefusedFailed, ev.Err != nil && refusalKind(ev.Err) == chain.RefusedGone
		if isGone && q.wasInBacklog && q.to != nil {
			s.chunks.restoreBacklogChunk(id)
		}
		if isGone && !s.chunks.mayLack(id) {
			kind = chain.RefusedGone
		}
		s.sendPiece(q.to, MsgPiece{Req: q.req, Info: info, Kind: kind, Lost: kind == chain.RefusedFailed && s.chunks.isLost(id)})
		return
	}
	for at := int(from - ev.Offset); at < len(ev.Bytes); at += chain.MaxFrame {
		end := min(at+chain.MaxFrame, len(ev.Bytes))
		s.sendPiece(q.to, MsgPiece{Req: q.req, Info: info, Offset: ev.Offset + uint32(at), Bytes: ev.Bytes[at:end]})
	}
}

// sendPiece sends a piece to a neighbour, or to this replica if l is nil.
func (s *source) sendPiece(l *link, m MsgPiece) {
	if l == nil {
		s.answerSelf(nil, m)
		return
	}
	s.links.respond(l, m.Req, m)
}

// name completes the ContentID of a chunk that this replica describes to another one. Without the boot
// number, a store that was restored from an older image could use an id again.
func (s *source) name(c *Chunk) {
	if c.Content != (ContentID{}) {
		c.Content.Source, c.Content.Boot = s.role.self, s.links.boot()
	}
}
