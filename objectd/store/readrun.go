package store

import (
	"catena/chain/data"
	"catena/objectd/store/internal/format"
)

// DescribeLocated returns a chunk as List would, without a look at its row. It returns false for a payload, and for a clone of a
// part of another chunk, whose checksums the row may lack.
func (s *Store) DescribeLocated(l Located) (data.Chunk, bool) {
	if l.chunk == nil || l.Header.Size != l.chunk.extent.N {
		return data.Chunk{}, false
	}
	return s.describe(l.chunk, l.chunk.sums), true
}

// ReadRun returns the verified bytes of chunks that DescribeLocated accepts. It reads neighbors with one call, and bypasses the
// page cache. The result is nil for a chunk that fails. Only its row can tell whether it is damaged or was removed.
func (s *Store) ReadRun(run []Located) (contents [][]byte) {
	defer s.pins.unpin(s.pins.pin())
	for len(run) > 0 {
		n := 1
		for n < len(run) && run[n].Segment == run[0].Segment && run[n].Offset == format.Align(run[n-1].Offset+int64(run[n-1].Size)) {
			n++
		}
		contents, run = append(contents, s.readNeighbors(run[:n])...), run[n:]
	}
	return contents
}

func (s *Store) readNeighbors(run []Located) [][]byte {
	contents := make([][]byte, len(run))
	first, last := run[0], run[len(run)-1]
	g := s.segs.Get(first.chunk.extent.Slot, first.Segment)
	if g == nil {
		return contents
	}
	b := make([]byte, last.Offset-first.Offset+int64(last.Size))
	n, _ := g.ReadDirect(b, first.Offset) // The caller reads what is left again, and gets the error then.
	for i, l := range run {
		from, to := l.Offset-first.Offset, l.Offset-first.Offset+int64(l.Size)
		if to <= int64(n) && l.chunk.badBlock(b[from:to], 0) < 0 {
			contents[i] = b[from:to:to]
		}
	}
	return contents
}
