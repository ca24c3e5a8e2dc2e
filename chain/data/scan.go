package data

import (
	"slices"

	"catena/chain"
)

// scan compares this replica's chunks with a source's, page by page and in the order of their ids.
// It reads its own list first. A chunk that only the source lists is therefore missing here or was
// created later. The scan begins with the digests of both, in the same order, and skips the ranges that are equal.
type scan struct {
	cfg   *Config
	out   *outbox
	lost  *lostSet
	links *links

	page
}

// page is the position of a scan, and what it knows about the current range of ids.
type page struct {
	// hasDifferences is set once the digests were compared, or have turned out to be unknown.
	hasDifferences bool
	differences    *Differences
	// digests are those of this replica, while it waits for the source's.
	digests *Digests

	phase   scanPhase
	after   chain.ChunkID // the last id of the previous page
	req     uint64
	askedAt chain.Instant
	local   []Chunk
	more    bool
	// limit is the last id of the page, and last marks the final page. left is the number of its
	// chunks that are still being copied.
	limit chain.ChunkID
	last  bool
	left  int
	// isOrdered is set if the page belongs to a pass: see order.go.
	isOrdered bool
	// passFrom is the position on the source's disk at which the pass would continue.
	passFrom uint64
}

type scanPhase uint8

const (
	scanIdle scanPhase = iota
	scanLocal
	scanRemote
	scanCopy
	scanEnd
)

// reset forgets the position and the digests.
func (s *scan) reset() { s.page = page{} }

// startPage starts the next page after a chunk that may differ.
func (s *scan) startPage(after chain.ChunkID) {
	after, _ = s.differences.Skip(after)
	s.page = page{hasDifferences: s.hasDifferences, differences: s.differences, phase: scanLocal, after: after, req: s.out.newRequest()}
	s.out.emit(List{ID: s.req, After: after, Max: s.cfg.PageSize, Digests: !s.hasDifferences})
}

// startOrderedPage requests the next page of a pass. The copies of the previous page may still wait for their sync.
func (s *scan) startOrderedPage(from uint64) {
	s.page = page{phase: scanRemote, req: s.out.newRequest(), isOrdered: true, passFrom: from, left: s.left}
	s.askPage()
}

// awaitsList reports whether the scan waits for the store's response with this id.
func (s *scan) awaitsList(id uint64) bool { return s.phase == scanLocal && s.req == id }

// awaitsDigests reports whether a page answers the request for the source's digests.
func (s *scan) awaitsDigests(m *MsgPage) bool {
	return s.phase == scanRemote && m.Req == s.req && s.digests != nil
}

// compareDigests starts the first page, and returns the number of chunks that the scan will skip. Digests do not cover the chunks
// that either side has recorded as lost, so the ranges of these are listed too.
func (s *scan) compareDigests(m *MsgPage) (skipped int) {
	s.hasDifferences, s.differences = true, differentContents(s.digests, m.Digests)
	if d := s.differences; d != nil {
		d.add(m.Lost)
		d.add(s.lost.sorted())
		skipped = d.equalChunks
	}
	s.startPage(s.after)
	return skipped
}

// onLocalPage stores this replica's own list and requests the source's.
func (s *scan) onLocalPage(ev Listed) {
	s.local, s.more, s.phase = ev.Chunks, ev.More, scanRemote
	s.digests, s.hasDifferences = ev.Digests, ev.Digests == nil
	s.askPage()
}

func (s *scan) askPage() {
	s.askedAt = s.out.now
	m := MsgList{Req: s.req, After: s.after, Max: s.cfg.PageSize, Digests: s.digests != nil}
	if s.isOrdered {
		m.InDiskOrder, m.From = true, s.passFrom
	}
	s.links.datagram(s.links.copySource(), m)
}

// tick repeats the request for a page that did not arrive.
func (s *scan) tick() {
	if s.phase == scanRemote && s.out.now >= s.askedAt.Add(s.cfg.ResendAfter) {
		s.askPage()
	}
}

// matchPage returns the source's page and the local list, both cut to the range that they share. It
// returns false if the page was not requested.
func (s *scan) matchPage(m MsgPage) (theirs, ours []Chunk, ok bool) {
	if s.phase != scanRemote || m.Req != s.req || m.More && len(m.Chunks) == 0 {
		return nil, nil, false
	}
	s.phase, s.last = scanCopy, true
	theirs, ours = m.Chunks, s.local
	s.local = nil
	s.limitTo(theirs, m.More)
	s.limitTo(ours, s.more)
	if !s.last {
		theirs, ours = upTo(theirs, s.limit), upTo(ours, s.limit)
	}
	return theirs, ours, true
}

// limitTo ends the page at the end of a list if more chunks follow it.
func (s *scan) limitTo(list []Chunk, more bool) {
	if !more || len(list) == 0 {
		return
	}
	if id := list[len(list)-1].Header.ID; s.last || id.Compare(s.limit) < 0 {
		s.limit = id
	}
	s.last = false
}

// upTo returns the part of a sorted list up to and including an id.
func upTo(chunks []Chunk, last chain.ChunkID) []Chunk {
	n, found := slices.BinarySearchFunc(chunks, last, func(c Chunk, id chain.ChunkID) int { return c.Header.ID.Compare(id) })
	if found {
		n++
	}
	return chunks[:n]
}

// covers reports whether a chunk would be in the current page.
func (s *scan) covers(id chain.ChunkID) bool {
	return s.after.Compare(id) < 0 && (s.last || id.Compare(s.limit) <= 0)
}

// unlisted returns the chunks about which a page says nothing, although they may exist. If the source
// lacks one of them and this replica does too, it is lost for both.
func (s *scan) unlisted(m *MsgPage, have map[chain.ChunkID]*Chunk) map[chain.ChunkID]bool {
	ids := map[chain.ChunkID]bool{}
	for _, id := range m.Pending {
		ids[id] = true
	}
	for _, h := range m.Lost {
		ids[h.ID] = true
		if s.covers(h.ID) && have[h.ID] == nil {
			s.lost.add(h)
		}
	}
	return ids
}

func byID(chunks []Chunk) map[chain.ChunkID]*Chunk {
	m := make(map[chain.ChunkID]*Chunk, len(chunks))
	for i := range chunks {
		m[chunks[i].Header.ID] = &chunks[i]
	}
	return m
}
