package space

import (
	"cmp"
	"errors"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Adoption collects the chunks that Open finds, and then adds the existing segments to a Space.
type Adoption struct {
	s *Space
	// pages holds the chunk segments by slot. Chunks arrive in random order, so a map of all slots would
	// cost several cache misses for each.
	pages map[uint32]*[pageSlots]adoptedSegment
	files []*segment.File
}

const pageSlots = 256

// adoptedSegment repeats what Adopt needs of a file, to save another cache miss. It is zero if the slot has no chunk segment.
type adoptedSegment struct {
	inc    uint64
	length int64
	spans  []span
}

// span is an extent within its segment.
type span struct{ off, n uint32 }

// BeginAdoption returns an Adoption without chunks.
func (s *Space) BeginAdoption() *Adoption {
	const fewest = 8 // chunks in a full segment of the default size
	a := &Adoption{s: s, pages: map[uint32]*[pageSlots]adoptedSegment{}, files: s.cfg.Segments.ByKind(segment.Chunk)}
	spans := make([]span, fewest*len(a.files))
	for i, f := range a.files {
		*a.at(f.Slot) = adoptedSegment{inc: f.Inc, length: f.Length(), spans: spans[fewest*i:][:0:fewest]}
	}
	return a
}

func (a *Adoption) at(slot uint32) *adoptedSegment {
	page := a.pages[slot/pageSlots]
	if page == nil {
		page = new([pageSlots]adoptedSegment)
		a.pages[slot/pageSlots] = page
	}
	return &page[slot%pageSlots]
}

// Adopt counts a sealed chunk. It returns false if the chunk's segment is missing, or ends before the chunk does.
func (a *Adoption) Adopt(e Extent) bool {
	a.s.stats.Chunks++
	g := a.at(e.Slot)
	if g.inc != e.Inc {
		return false
	}
	g.spans = append(g.spans, span{uint32(e.Off), e.N})
	return e.Off+int64(e.N) <= g.length
}

// End handles the space that no adopted chunk uses. completed is the number of the newest record.
func (a *Adoption) End(completed uint64) error {
	s := a.s
	s.segs = make(map[uint32]*chunkSegment, len(a.files))
	for _, f := range a.files {
		c := &chunkSegment{File: f, next: segment.HeaderBytes, mayHaveHoles: true}
		gaps, used := s.countSpans(c, a.at(f.Slot).spans)
		// The last process may have ended before it sealed the chunks in the gaps, or before it punched their holes.
		// Segments that take no more space than their chunks are skipped, so that a start does not punch all old holes again.
		allocated := c.Allocated()
		hasExcess := allocated > used+metadataBytes
		if hasExcess {
			for _, gap := range gaps {
				c.live++
				s.freeing = append(s.freeing, freedExtent{Extent: gap, no: completed})
			}
		}
		if allocated < f.Length() {
			if err := s.skipHoles(c, hasExcess); err != nil {
				return err
			}
		}
		s.add(c)
		if s.hasRoom(c) {
			s.buffered = append(s.buffered, c)
		}
	}
	slices.SortFunc(s.buffered, fullestFirst)
	return nil
}

// metadataBytes is the space that a file system may add to a segment for its own records.
const metadataBytes = 64 << 10

// countSpans counts the chunks of a segment. It returns the gaps between them, and the space that they and the header need.
func (s *Space) countSpans(c *chunkSegment, spans []span) (gaps []Extent, used int64) {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.off, b.off) })
	used = segment.HeaderBytes
	for i, sp := range spans {
		off, n := int64(sp.off), int64(sp.n)
		if i > 0 && sp.off == spans[i-1].off {
			s.shared[c.extent(off, off+n).id()]++
			continue
		}
		if off > c.next {
			gaps = append(gaps, c.extent(c.next, off))
		}
		c.live++
		c.countSealed(off, 1)
		c.next = max(c.next, off+format.Align(n))
		s.stats.Bytes += n
		used += format.Align(n)
	}
	return gaps, used
}

// skipHoles makes sure that no chunk is written to a hole, for which a full disk may have no space. Removed chunks
// leave holes, also after the last chunk that is left. So a segment with holes gets no more chunks. If hasExcess is set, its unused
// end is returned to the file system.
func (s *Space) skipHoles(c *chunkSegment, hasExcess bool) error {
	size := s.cfg.Segments.SegmentSize()
	if hasExcess && c.next < size {
		err := c.PunchHole(c.next, size-c.next)
		if err != nil && !errors.Is(err, vfs.ErrUnsupported) && !vfs.IsNoSpace(err) {
			return err
		}
	}
	c.next = size
	return nil
}
