package space

import (
	"cmp"
	"errors"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Adopt counts a sealed chunk that Open found. It returns false if the chunk's segment is missing, or ends
// before the chunk does.
func (s *Space) Adopt(e Extent) bool {
	s.stats.Chunks++
	c := s.segs[e.Slot]
	if c == nil || c.Inc != e.Inc {
		return false
	}
	id := extentID{e.Slot, e.Off}
	if s.refs[id]++; s.refs[id] == 1 {
		c.live++
		c.next = max(c.next, e.Off+format.Align(int64(e.N)))
		c.adopted = append(c.adopted, e)
		s.stats.Bytes += int64(e.N)
	}
	return e.Off+int64(e.N) <= c.Length()
}

// EndAdoption handles the space that no adopted chunk uses. completed is the number of the newest record.
func (s *Space) EndAdoption(completed uint64) error {
	for _, c := range s.segs {
		allocated, err := s.cfg.Segments.AllocatedBytes(c.File)
		if err != nil {
			return err
		}
		s.freeGaps(c, allocated, completed)
		if allocated < c.Length() {
			if err := s.skipHoles(c); err != nil {
				return err
			}
		}
		c.adopted = nil
		s.addToRoomList(c)
	}
	return nil
}

// metadataBytes is the space that a file system may add to a segment for its own records.
const metadataBytes = 64 << 10

// freeGaps lets Reclaim free the space between the adopted chunks. The last process may have ended before it
// sealed the chunks there, or before it punched their holes. Segments that take no more space than their chunks
// are skipped, so that a start does not punch all old holes again.
func (s *Space) freeGaps(c *chunkSegment, allocated int64, completed uint64) {
	slices.SortFunc(c.adopted, func(a, b Extent) int { return cmp.Compare(a.Off, b.Off) })
	var gaps []freedExtent
	end, used := int64(segment.HeaderBytes), int64(segment.HeaderBytes)
	for _, e := range c.adopted {
		if e.Off > end {
			gaps = append(gaps, freedExtent{Extent: Extent{Slot: c.Slot, Inc: c.Inc, Off: end, N: uint32(e.Off - end)}, no: completed})
		}
		end = e.Off + format.Align(int64(e.N))
		used += end - e.Off
	}
	if allocated > used+metadataBytes {
		c.live += len(gaps)
		s.freeing = append(s.freeing, gaps...)
	}
}

// skipHoles makes sure that no chunk is written to a hole, for which a full disk may have no space. Removed chunks
// leave holes, also after the last chunk that is left. So a segment with holes gets no more chunks, and its unused
// end is returned to the file system.
func (s *Space) skipHoles(c *chunkSegment) error {
	size := s.cfg.Segments.SegmentSize()
	if c.next == size {
		return nil
	}
	err := c.PunchHole(c.next, size-c.next)
	if err != nil && !errors.Is(err, vfs.ErrUnsupported) && !vfs.IsNoSpace(err) {
		return err
	}
	c.next = size
	return nil
}
