package space

// RefSum summarizes the references to the extents of a segment, so that they can be compared without a copy of all counts.
type RefSum struct {
	Inc   uint64
	Count int
	// Hash depends on which extents have the references, but not on their order.
	Hash uint64
}

// With returns the sum with n more references to the extent at an offset. n may be negative.
func (r RefSum) With(off int64, n int) RefSum {
	return RefSum{Inc: r.Inc, Count: r.Count + n, Hash: r.Hash + uint64(n)*hashOffset(off)}
}

func hashOffset(off int64) uint64 {
	const mix = 0x9e3779b97f4a7c15
	h := uint64(off) * mix
	return (h ^ h>>29) * mix
}

// RefSums returns the sum of each segment by slot. Clones that are not sealed yet do not count.
func (s *Space) RefSums() map[uint32]RefSum {
	s.mu.Lock()
	defer s.mu.Unlock()
	sums := make(map[uint32]RefSum, len(s.segs))
	for slot, c := range s.segs {
		sums[slot] = RefSum{Inc: c.Inc, Count: int(c.sealed), Hash: c.hash}
	}
	for id, n := range s.shared {
		if sum, ok := sums[id.slot]; ok && sum.Inc == id.inc {
			sums[id.slot] = sum.With(id.off, n)
		}
	}
	for id, n := range s.cloning {
		if sum, ok := sums[id.slot]; ok && sum.Inc == id.inc {
			sums[id.slot] = sum.With(id.off, -n)
		}
	}
	return sums
}
