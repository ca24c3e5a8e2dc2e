package space

import (
	"errors"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/vfs"
)

// spareEndDivisor divides the segment size. The result is the smallest unused end that MakeRoom gives up.
const spareEndDivisor = 16

// MakeRoom returns blocks to a full disk without waiting for a flush of the rows, which needs space itself. It punches holes
// for the removed chunks that no reader can use. Their records are durable, so a replay removes them from the rows again.
// Without such chunks, it gives up the largest unused end of a segment. It reports whether it has punched a hole.
func (s *Space) MakeRoom() (punched bool, err error) {
	taken := s.takeForHoles()
	defer s.putBack(taken)
	for i, e := range taken {
		err := s.cfg.Segments.Get(e.FileNum, e.UseNum).PunchHole(e.Off, format.Align(int64(e.N)))
		switch {
		case err == nil:
			taken[i].isPunched, punched = true, true
		case errors.Is(err, vfs.ErrUnsupported):
			return false, nil
		case !vfs.IsNoSpace(err): // a hole can itself need a block of metadata
			return false, s.cfg.Failure.Fail("punch hole", err)
		}
	}
	return punched, nil
}

// takeForHoles removes the extents for MakeRoom from freeing. They stay live, so Reclaim cannot free their segments meanwhile.
func (s *Space) takeForHoles() (taken []freedExtent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.freeing = slices.DeleteFunc(s.freeing, func(f freedExtent) bool {
		if f.isPunched || !s.cfg.IsClear(f.gen) {
			return false
		}
		taken = append(taken, f)
		return true
	})
	if len(taken) > 0 {
		return taken
	}
	size := s.cfg.Segments.SegmentSize()
	var emptiest *chunkSegment
	for _, c := range slices.Concat(s.buffered, s.direct) {
		if c.reservations == 0 && c.live > 0 && (emptiest == nil || c.next < emptiest.next) {
			emptiest = c
		}
	}
	if emptiest == nil || size-emptiest.next < size/spareEndDivisor {
		return nil
	}
	end := freedExtent{Extent: emptiest.extent(emptiest.next, size)}
	s.addLive(emptiest, 1)
	s.setNext(emptiest, size)
	return []freedExtent{end}
}

func (s *Space) putBack(taken []freedExtent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.freeing = append(s.freeing, taken...)
}
