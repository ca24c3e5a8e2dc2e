package space

import (
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// ExtentCounter counts the extents that a scan of the rows finds, in any order.
type ExtentCounter struct {
	segmentSize int64
	segments    map[segment.Use]*countedSegment
	shared      map[ExtentID]int
	// isExact is set if the counter remembers every extent. Otherwise it recognizes only those in wasSeen when it meets them again.
	isExact bool
	wasSeen map[ExtentID]bool
}

type countedSegment struct {
	sum Sum
	// end is the offset after the last extent.
	end int64
	// extents is nil unless the counter remembers those of this segment.
	extents *extentSet
}

const (
	// maxRemembered limits the segments whose gaps a counter with little memory finds. Each takes up to 2 KiB.
	maxRemembered = 1 << 14
	// excessDivisor divides the segment size. The result is the excess that is not worth a place among these.
	excessDivisor = 64
)

// CounterBytes is the most memory that NewCounter needs for each segment of the default size.
const CounterBytes = 2560

// NewCounter returns a counter that finds all shared extents.
func (s *Space) NewCounter() *ExtentCounter {
	c := s.emptyCounter()
	c.isExact = true
	return c
}

// NewSmallCounter returns a counter that takes little memory, because it knows which extents should be shared. If another one
// is, it counts that twice, so its result differs from what the caller expects.
func (s *Space) NewSmallCounter(shared map[ExtentID]int) *ExtentCounter {
	c := s.emptyCounter()
	for id := range shared {
		c.wasSeen[id] = false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.segs {
		if g.isInherited && g.excess(g.sealed) > c.segmentSize/excessDivisor && len(c.segments) < maxRemembered {
			c.segments[g.use()] = &countedSegment{end: segment.HeaderBytes, extents: &extentSet{}}
		}
	}
	return c
}

func (s *Space) emptyCounter() *ExtentCounter {
	return &ExtentCounter{
		segmentSize: s.cfg.Segments.SegmentSize(), segments: map[segment.Use]*countedSegment{},
		shared: map[ExtentID]int{}, wasSeen: map[ExtentID]bool{},
	}
}

// Add counts the extent of a chunk.
func (c *ExtentCounter) Add(e Extent) {
	g := c.segments[e.Use()]
	if g == nil {
		g = &countedSegment{end: segment.HeaderBytes}
		if c.isExact {
			g.extents = &extentSet{}
		}
		c.segments[e.Use()] = g
	}
	if c.remember(g, e) {
		c.shared[e.ID()]++
		return
	}
	g.sum.add(e, 1)
	g.end = max(g.end, e.end())
}

// remember reports whether the counter has met an extent before.
func (c *ExtentCounter) remember(in *countedSegment, e Extent) (isKnown bool) {
	if in.extents != nil {
		return !in.extents.add(span{uint32(e.Off), uint32(e.end())}, c.segmentSize)
	}
	isKnown, isShared := c.wasSeen[e.ID()]
	if isShared {
		c.wasSeen[e.ID()] = true
	}
	return isKnown
}

// Counts returns the result.
func (c *ExtentCounter) Counts() Counts {
	counts := Counts{make(map[segment.Use]Sum, len(c.segments)), c.shared}
	for use, g := range c.segments {
		if g.sum.Extents > 0 {
			counts.Segments[use] = g.sum
		}
	}
	return counts
}

// span is the blocks of an extent.
type span struct{ from, to uint32 }

// maxSpans is the size from which on an extentSet takes a bit for each block instead.
const maxSpans = 64

// extentSet has the extents of one segment. Different extents never overlap, so one that begins in a known block is known.
type extentSet struct {
	spans  []span
	blocks blockSet
}

// add reports whether the extent is new.
func (s *extentSet) add(e span, segmentSize int64) (isNew bool) {
	if len(s.spans) == maxSpans {
		s.useBlocks(segmentSize)
	}
	if s.blocks != nil {
		isNew = !s.blocks.has(int64(e.from))
		s.blocks.add(int64(e.from), int64(e.to))
		return isNew
	}
	if slices.ContainsFunc(s.spans, func(old span) bool { return old.from <= e.from && e.from < old.to }) {
		return false
	}
	s.spans = append(s.spans, e)
	return true
}

func (s *extentSet) useBlocks(segmentSize int64) {
	if s.blocks == nil {
		s.blocks = newBlockSet(segmentSize)
	}
	for _, e := range s.spans {
		s.blocks.add(int64(e.from), int64(e.to))
	}
	s.spans = nil
}

// gaps returns the space between the extents, up to an offset.
func (s extentSet) gaps(end, segmentSize int64) (gaps []span) {
	s.useBlocks(segmentSize)
	for from := s.blocks.skip(segment.HeaderBytes, end, true); from < end; {
		to := s.blocks.skip(from, end, false)
		gaps = append(gaps, span{uint32(from), uint32(to)})
		from = s.blocks.skip(to, end, true)
	}
	return gaps
}

// end returns the offset after the extent's last block.
func (e Extent) end() int64 { return e.Off + format.Align(int64(e.N)) }
