package space

import (
	"slices"

	"catena/chain"
	"catena/objectd/store/internal/segment"
)

// A segment is inherited from the start of the store until a recount has confirmed its counts. They may come from the rows, and a wrong
// one could cost live chunks. So an inherited segment gets no chunk and no hole, and is not freed.

// Inherit adds the existing chunk segments, and keeps counts.Shared. chunks is the number of sealed and quarantined chunks.
func (s *Space) Inherit(counts Counts, chunks int) {
	files := s.cfg.Segments.ByKind(segment.Chunk)
	s.segs, s.shared = make(map[uint32]*chunkSegment, len(files)), counts.Shared
	s.stats.Chunks += chunks
	for _, f := range files {
		c := &chunkSegment{File: f, next: s.cfg.Segments.SegmentSize(), isInherited: true}
		c.sealed = counts.Segments[c.use()]
		c.live = int32(c.sealed.Extents) + 1 // Confirm takes the last one away
		s.add(c)
		s.stats.Bytes += int64(c.sealed.Bytes)
		if excess := c.excess(c.sealed); excess > chain.MaxChunk { // any segment may end with less
			s.inheritedExcess += excess
		}
	}
}

// metadataBytes is the space that a file system may add to a segment for its own records.
const metadataBytes = 64 << 10

// excess returns the space that a segment takes beyond these extents. The last process may have ended before it sealed a chunk
// there, or before it punched the hole of a removed one.
func (c *chunkSegment) excess(extents Sum) int64 {
	return max(c.Allocated()-int64(extents.Padded)-segment.HeaderBytes-metadataBytes, 0)
}

// toleratedSegments is the excess of the inherited segments that is not worth a recount, in segments. Most starts find a little.
const toleratedSegments = 16

// AwaitsRecount reports whether Confirm would free space.
func (s *Space) AwaitsRecount() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.held) > 0 || s.inheritedExcess > toleratedSegments*s.cfg.Segments.SegmentSize()
}

// Confirm ends the inheritance, after a recount has agreed with the counts. No record after the number no has removed a chunk that
// the recount lacks, and no reader after the generation gen can see one.
//
// Only a counter from NewCounter lets segments get further chunks. It must precede all removals.
func (s *Space) Confirm(counter *ExtentCounter, no, gen uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	size := s.cfg.Segments.SegmentSize()
	for _, c := range s.segs {
		if !c.isInherited {
			continue
		}
		found := counter.segments[c.use()]
		if found == nil {
			found = &countedSegment{end: segment.HeaderBytes}
		}
		// No chunk may be written to a hole, for which a full disk may have no space.
		staysOpen := counter.isExact && c.Allocated() >= c.Length()
		if staysOpen {
			c.next, c.mayHaveHoles = found.end, true
			s.room += size - c.next
		}
		if s.hasRoom(c) {
			s.buffered = append(s.buffered, c)
		}
		// Segments without excess are skipped, so that a start does not punch all old holes again.
		if found.extents != nil && found.sum.Extents > 0 && c.excess(found.sum) > 0 {
			for _, gap := range found.extents.gaps(c.next, size) {
				c.live++
				s.freeing = append(s.freeing, freedExtent{Extent: c.extent(int64(gap.from), int64(gap.to)), no: no, gen: gen})
			}
		}
		c.isInherited = false
		s.addLive(c, -1)
	}
	slices.SortFunc(s.buffered, fullestFirst)
	s.freeing = append(s.freeing, s.held...)
	s.held, s.heldBytes, s.inheritedExcess = nil, 0, 0
}
