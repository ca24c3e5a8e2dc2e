package space

import (
	"cmp"
	"slices"

	"catena/objectd/store/internal/segment"
)

// Erase zeroes all of a chunk segment but its header and its chunks. The segment gets no more chunks. found has the extents
// that a scan of the rows has found in it, in any order, and Erase sorts it.
//
// Erase does nothing and returns false unless these are exactly the live extents. They differ if chunks were written or removed
// since the scan, or if a reader or a crash may still need a removed one. A segment that was freed counts as erased.
func (s *Space) Erase(fileNum uint32, useNum uint64, found []Extent) (ok bool, err error) {
	slices.SortFunc(found, func(a, b Extent) int { return cmp.Compare(a.Off, b.Off) })
	found = slices.Compact(found) // clones share an extent
	c := s.holdIfExact(fileNum, useNum, found)
	if c == nil {
		return s.cfg.Segments.Get(fileNum, useNum) == nil, nil
	}
	err = c.Zero(rangesBetween(found, c.Length()))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addLive(c, -1)
	return err == nil, err
}

// holdIfExact closes a segment. If it has exactly these live extents, holdIfExact returns it, and counts another one so that
// it is not freed.
func (s *Space) holdIfExact(fileNum uint32, useNum uint64, extents []Extent) *chunkSegment {
	var sum Sum
	for _, e := range extents {
		sum.add(e, 1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.segs[fileNum]
	if c == nil || c.UseNum != useNum {
		return nil
	}
	s.setNext(c, s.cfg.Segments.SegmentSize())
	if int(c.live) != len(extents) || c.reservations != 0 || c.sealed != sum {
		return nil
	}
	s.addLive(c, 1)
	return c
}

// rangesBetween returns the parts of a segment outside of its header and some sorted extents. They include the rest of each
// extent's last block, which can have bytes of the file's earlier use.
func rangesBetween(extents []Extent, length int64) (ranges []segment.Range) {
	from := int64(segment.HeaderBytes)
	for _, e := range extents {
		if from < e.Off {
			ranges = append(ranges, segment.Range{From: from, To: e.Off})
		}
		from = max(from, e.Off+int64(e.N))
	}
	if from < length {
		ranges = append(ranges, segment.Range{From: from, To: length})
	}
	return ranges
}
