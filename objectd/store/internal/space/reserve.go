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
	s.add(c)
	return f, s.reserveIn(c, n, direct), nil
}

// reserve allocates an extent in an existing segment. ok is false if none has enough space.
func (s *Space) reserve(n uint32, direct bool) (f *segment.File, e Extent, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := s.findRoom(n, direct); c != nil; c = s.findRoom(n, direct) {
		if !c.mayHaveHoles {
			return c.File, s.reserveIn(c, n, direct), true
		}
		s.closeIfSparse(c)
	}
	return nil, Extent{}, false
}

// findRoom returns the segment for an extent, or nil. The caller holds mu.
func (s *Space) findRoom(n uint32, direct bool) *chunkSegment {
	lastOffset := s.cfg.Segments.SegmentSize() - format.Align(int64(n))
	if fit := s.buffered.upTo(lastOffset); !direct && len(fit) > 0 {
		return fit[0]
	}
	for _, c := range s.direct.upTo(lastOffset) {
		if direct || c.reservations == 0 {
			return c
		}
	}
	return nil
}

// closeIfSparse does what Confirm does, for holes that were too new for the catalog. The caller holds mu, which
// is released while the file is measured.
func (s *Space) closeIfSparse(c *chunkSegment) {
	c.mayHaveHoles = false
	s.mu.Unlock()
	allocated, err := s.cfg.Segments.AllocatedBytes(c.File)
	s.mu.Lock()
	if size := s.cfg.Segments.SegmentSize(); c.next < size && (err != nil || allocated < size) {
		s.freeing = append(s.freeing, freedExtent{Extent: c.extent(c.next, size)})
		s.addLive(c, 1)
		s.setNext(c, size)
	}
}

func (c *chunkSegment) extent(from, to int64) Extent {
	return Extent{FileNum: c.FileNum, UseNum: c.UseNum, Off: from, N: uint32(to - from)}
}

// reserveIn allocates the next extent of a segment. The caller holds mu.
func (s *Space) reserveIn(c *chunkSegment, n uint32, direct bool) Extent {
	e := Extent{FileNum: c.FileNum, UseNum: c.UseNum, Off: c.next, N: n}
	s.removeFromRoomList(c)
	c.direct = direct
	s.setNext(c, c.next+format.Align(int64(n)))
	s.addLive(c, 1)
	c.reservations++
	s.stats.Reserved += int64(n)
	return e
}

// roomList holds segments in the order of fullestFirst. A large disk has too many to search them all for each chunk.
type roomList []*chunkSegment

func fullestFirst(a, b *chunkSegment) int {
	return cmp.Or(cmp.Compare(b.next, a.next), cmp.Compare(a.FileNum, b.FileNum))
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

func (s *Space) hasRoom(c *chunkSegment) bool {
	size := s.cfg.Segments.SegmentSize()
	return c.next < size && c.Length() == size
}

// setNext moves the offset of a segment's next extent. The caller holds mu.
func (s *Space) setNext(c *chunkSegment, next int64) {
	s.removeFromRoomList(c)
	s.room += c.next - next
	c.next = next
	if s.hasRoom(c) {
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
