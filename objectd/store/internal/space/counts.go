package space

import (
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// Counts describes the extents of sealed and quarantined chunks, without an element for each.
type Counts struct {
	// Segments has the segments with extents. An extent counts once, however many chunks share it.
	Segments map[segment.Use]Sum
	// Shared has the references to an extent beyond the first.
	Shared map[ExtentID]int
}

// NewCounts returns the counts of no chunk.
func NewCounts() Counts { return Counts{map[segment.Use]Sum{}, map[ExtentID]int{}} }

// Sum describes some extents of a segment. Each field is a sum over them. The rows keep it, so SumOf never changes.
type Sum struct {
	Extents uint64
	// Hash depends on where the extents are.
	Hash uint64
	// Bytes is their length, and Padded that of their blocks.
	Bytes, Padded uint64
}

// SumOf returns the sum of a single extent.
func SumOf(e Extent) Sum {
	const mix = 0x9e3779b97f4a7c15
	h := uint64(e.Off) * mix
	return Sum{Extents: 1, Hash: (h ^ h>>29) * mix, Bytes: uint64(e.N), Padded: uint64(format.Align(int64(e.N)))}
}

// add adds an extent if sign is 1, and removes it if sign is -1.
func (s *Sum) add(e Extent, sign int) {
	one, times := SumOf(e), uint64(sign)
	s.Extents += times
	s.Hash += times * one.Hash
	s.Bytes += times * one.Bytes
	s.Padded += times * one.Padded
}

// Counts returns the counts in memory. They omit lost segments, and clones that are not sealed yet.
func (s *Space) Counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := NewCounts()
	for _, c := range s.segs {
		if c.sealed.Extents > 0 {
			counts.Segments[c.use()] = c.sealed
		}
	}
	for id, n := range s.shared {
		if n > s.cloning[id] {
			counts.Shared[id] = n - s.cloning[id]
		}
	}
	return counts
}
