package space

import (
	"cmp"
	"errors"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Reclaim frees the extents whose removal is durable in the rows (its record is before position)
// and that no reader can use. It punches holes for them if the file system supports that, and
// frees segments without live extents. completed is the number of the newest record. freed reports
// whether a segment was freed. Up to keep free segment files are kept for reuse.
func (s *Space) Reclaim(position, completed uint64, keep int) (freed bool, err error) {
	holes := joinAdjacent(append(s.unpunched, s.takeFreeable(position)...))
	s.unpunched = nil
	for _, e := range holes {
		g := s.cfg.Segments.Get(e.FileNum, e.UseNum)
		if g == nil {
			continue
		}
		err := g.PunchHole(e.Off, format.Align(int64(e.N)))
		if errors.Is(err, vfs.ErrUnsupported) {
			break // without opening the other files
		}
		switch {
		case vfs.IsNoSpace(err): // a hole can itself need a block of metadata
			s.unpunched = append(s.unpunched, e)
		case err != nil:
			return false, s.cfg.Failure.Fail("punch hole", err)
		}
	}
	empty := s.takeEmpty(position, completed)
	for _, f := range empty {
		if err := s.cfg.Segments.Free(f, keep); err != nil {
			return false, s.cfg.Failure.Fail("free chunk segment", err)
		}
	}
	return len(empty) > 0, nil
}

// joinAdjacent sorts extents, and joins those that touch. Chunks that were written together are often removed together.
func joinAdjacent(extents []Extent) (joined []Extent) {
	slices.SortFunc(extents, func(a, b Extent) int { return cmp.Or(cmp.Compare(a.UseNum, b.UseNum), cmp.Compare(a.Off, b.Off)) })
	for _, e := range extents {
		if last := len(joined) - 1; last >= 0 && joined[last].Use() == e.Use() && e.Off <= joined[last].end() {
			joined[last].N = uint32(max(e.end(), joined[last].end()) - joined[last].Off)
		} else {
			joined = append(joined, e)
		}
	}
	return joined
}

// takeFreeable removes the extents from freeing that may be freed now. It returns those that need a
// hole, which are those in segments with other live extents.
func (s *Space) takeFreeable(position uint64) []Extent {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []Extent
	keep := s.freeing[:0]
	for _, f := range s.freeing {
		if f.no >= position || !s.cfg.IsClear(f.gen) {
			keep = append(keep, f)
			continue
		}
		s.addLive(s.segs[f.FileNum], -1)
		out = append(out, f.Extent)
	}
	clear(s.freeing[len(keep):])
	s.freeing = keep
	out = slices.DeleteFunc(out, func(e Extent) bool { return s.segs[e.FileNum].live <= 0 })
	return append(out, s.takeShortEnds(out)...)
}

// takeShortEnds closes the segments of the holes that have less than an eighth left, and returns their unused ends. If all
// chunks are too large for such an end, it would keep its blocks as long as one chunk of the segment lives. The caller holds mu.
func (s *Space) takeShortEnds(holes []Extent) (ends []Extent) {
	size := s.cfg.Segments.SegmentSize()
	for _, e := range holes {
		c := s.segs[e.FileNum]
		if room := size - c.next; room > 0 && room < (size-segment.HeaderBytes)/8 && c.reservations == 0 && c.Length() == size {
			ends = append(ends, c.extent(c.next, size))
			s.setNext(c, size)
		}
	}
	return ends
}

// takeEmpty removes the segments without live extents from segs and returns them. An empty
// segment is freed only after the rows durably reflect all records up to the time when it was first
// seen empty. This also covers removals from before the last restart.
func (s *Space) takeEmpty(position, completed uint64) []*segment.File {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*segment.File
	for fileNum, since := range s.empty {
		if s.empty[fileNum] = cmp.Or(since, completed+1); s.empty[fileNum] <= position {
			c := s.segs[fileNum]
			s.setNext(c, s.cfg.Segments.SegmentSize())
			delete(s.segs, fileNum)
			delete(s.empty, fileNum)
			out = append(out, c.File)
		}
	}
	return out
}

// CanReclaim reports whether anything waits for a flush before it can be freed.
func (s *Space) CanReclaim() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.freeing) > 0 || len(s.held) > 0 || len(s.empty) > 0
}
