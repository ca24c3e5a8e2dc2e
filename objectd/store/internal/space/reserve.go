package space

import (
	"cmp"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// Direct writes go to segments of their own, because they must not meet unsynced data in the page cache: see
// vfs.File. So a buffered segment never becomes direct. A direct segment without reservations has no write in
// progress, and may become buffered.

// Reserve allocates an extent in the fullest segment of its kind that has enough space. Set direct if the extent will be
// written with WriteDirect. Without such a segment, a buffered extent takes an idle direct one. Otherwise Reserve takes
// a new segment.
func (s *Space) Reserve(n uint32, direct bool) (*segment.File, Extent, error) {
	s.reserving.Lock()
	defer s.reserving.Unlock()
	if f, e, ok := s.reserve(n, direct); ok {
		return f, e, nil
	}
	f, err := s.cfg.Segments.Take(segment.Chunk, 1)
	if err != nil {
		return nil, Extent{}, err
	}
	s.cfg.Wake()
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &chunkSegment{File: f, next: segment.HeaderBytes}
	s.segs[f.Slot] = c
	return f, s.reserveIn(c, n, direct), nil
}

// reserve allocates an extent in an existing segment. ok is false if none has enough space.
func (s *Space) reserve(n uint32, direct bool) (f *segment.File, e Extent, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lastOffset := s.cfg.Segments.SegmentSize() - format.Align(int64(n))
	if !direct {
		if fit := s.buffered.upTo(lastOffset); len(fit) > 0 {
			c := fit[0]
			return c.File, s.reserveIn(c, n, false), true
		}
	}
	for _, c := range s.direct.upTo(lastOffset) {
		if direct || c.reservations == 0 {
			return c.File, s.reserveIn(c, n, direct), true
		}
	}
	return nil, Extent{}, false
}

// reserveIn allocates the next extent of a segment. The caller holds mu.
func (s *Space) reserveIn(c *chunkSegment, n uint32, direct bool) Extent {
	e := Extent{Slot: c.Slot, Inc: c.Inc, Off: c.next, N: n}
	s.removeFromRoomList(c)
	c.next += format.Align(int64(n))
	c.direct = direct
	s.addToRoomList(c)
	c.live++
	c.reservations++
	s.stats.Reserved += int64(n)
	return e
}

// roomList holds segments in the order of fullestFirst. A large disk has too many to search them all for each chunk.
type roomList []*chunkSegment

func fullestFirst(a, b *chunkSegment) int {
	return cmp.Or(cmp.Compare(b.next, a.next), cmp.Compare(a.Slot, b.Slot))
}

// upTo returns the segments whose next extent begins at offset or before it.
func (l roomList) upTo(offset int64) roomList {
	i, _ := slices.BinarySearchFunc(l, offset, func(c *chunkSegment, offset int64) int { return cmp.Compare(offset, c.next) })
	return l[i:]
}

func (s *Space) listOf(c *chunkSegment) *roomList {
	if c.direct {
		return &s.direct
	}
	return &s.buffered
}

// addToRoomList adds a segment to its list if it has room. The caller holds mu.
func (s *Space) addToRoomList(c *chunkSegment) {
	if size := s.cfg.Segments.SegmentSize(); c.next < size && c.Length() == size {
		l := s.listOf(c)
		i, _ := slices.BinarySearchFunc(*l, c, fullestFirst)
		*l = slices.Insert(*l, i, c)
	}
}

// removeFromRoomList removes a segment from its list. It must be called before next or direct changes. The caller holds mu.
func (s *Space) removeFromRoomList(c *chunkSegment) {
	l := s.listOf(c)
	if i, found := slices.BinarySearchFunc(*l, c, fullestFirst); found {
		*l = slices.Delete(*l, i, i+1)
	}
}
