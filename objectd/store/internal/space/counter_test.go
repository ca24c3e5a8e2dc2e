package space

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// A start must arrive at the counts of the last process, with few chunks in a segment and with more than maxSpans.
func TestAnExtentCounterRestoresTheCounts(t *testing.T) {
	for seed, largest := range []int{format.Block, format.Block + 500, 3 * format.Block, segmentSize * 3 / 4} {
		var reader uint64
		rng, old := rand.New(rand.NewPCG(uint64(seed), 0)), begin(t, &reader)
		var chunks []Extent
		for range min(400, 8*segmentSize/largest) {
			e := reserve(t, old, uint32(1+rng.IntN(largest)))
			old.Seal(e)
			switch rng.IntN(5) {
			case 0:
				old.Unref(e, 1, 1)
			case 1:
				old.Ref(e)
				old.SealClone(e)
				chunks = append(chunks, e, e)
			default:
				chunks = append(chunks, e)
			}
		}
		s := New(old.cfg)
		exact, small := s.NewCounter(), s.NewSmallCounter(old.Counts().Shared)
		for _, i := range rng.Perm(len(chunks)) {
			exact.Add(chunks[i])
			small.Add(chunks[i])
		}
		require.Equal(t, old.Counts(), small.Counts())
		s.Inherit(exact.Counts(), len(chunks))
		s.Confirm(exact, 1, 0)
		require.Equal(t, old.Stats(), s.Stats())
		require.Equal(t, old.Counts(), s.Counts())
		for _, gap := range s.freeing {
			for _, e := range chunks {
				require.False(t, gap.FileNum == e.FileNum && gap.Off < e.Off+int64(e.N) && e.Off < gap.Off+int64(gap.N), "%v is freed with %v", e, gap)
			}
		}
	}
}

func TestGapsAreTheBlocksBetweenExtents(t *testing.T) {
	const size = 1000 * format.Block
	rng := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		var set extentSet
		var want []span
		longest := 1 + rng.IntN(8)
		length := func() uint32 { return (1 + rng.Uint32N(1<<rng.IntN(longest))) * format.Block }
		end := uint32(segment.HeaderBytes)
		for end < 700*format.Block {
			from := end
			if rng.IntN(2) == 0 {
				from += length()
				want = append(want, span{end, from})
			}
			end = from + length()
			require.True(t, set.add(span{from, end}, size))
		}
		require.Equal(t, want, set.gaps(int64(end), size))
	}
}
