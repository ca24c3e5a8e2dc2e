package space

import (
	"math/bits"

	"catena/objectd/store/internal/format"
)

// blockSet has a bit for each block of a segment. Its methods take offsets in bytes, which are multiples of a block.
type blockSet []uint64

func newBlockSet(segmentSize int64) blockSet { return make(blockSet, segmentSize/format.Block/64+1) }

func (b blockSet) has(off int64) bool {
	i := off / format.Block
	return i/64 < int64(len(b)) && b[i/64]>>(i%64)&1 != 0
}

// add adds the blocks in [from, to). It ignores those that the segment cannot have.
func (b blockSet) add(from, to int64) {
	end := min(to/format.Block, 64*int64(len(b)))
	for i := from / format.Block; i < end; {
		n := min(64-i%64, end-i)
		b[i/64] |= (1<<n - 1) << (i % 64)
		i += n
	}
}

// skip returns the end of the run of blocks at from that are all in the set, or all not in it. It is at most limit.
func (b blockSet) skip(from, limit int64, isInSet bool) int64 {
	for i := from / format.Block; i/64 < int64(len(b)) && i*format.Block < limit; i += 64 - i%64 {
		others := b[i/64]
		if isInSet {
			others = ^others
		}
		others >>= i % 64
		if others != 0 {
			return min((i+int64(bits.TrailingZeros64(others)))*format.Block, limit)
		}
	}
	return limit
}
