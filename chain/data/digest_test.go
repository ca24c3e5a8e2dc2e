package data

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func digestsOf(ids []chain.ChunkID) *Digests {
	byRange := map[Range]Digest{}
	for _, id := range ids {
		one, sum := DigestOf(&Header{ID: id}, nil, 0, false), byRange[RangeOf(id)]
		byRange[one.Range] = Digest{Range: one.Range, Chunks: sum.Chunks + 1, Headers: sum.Headers + one.Headers}
	}
	return &Digests{Ranges: slices.Collect(maps.Values(byRange))}
}

// The ids are random or have times, and many lie at the edges of their ranges.
func TestSkippingLeavesEveryDifference(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	newID := func() (id chain.ChunkID) {
		for i := range id.Blob {
			id.Blob[i] = []byte{0, 0xff, byte(rng.Uint32())}[rng.IntN(3)]
		}
		if id.Ordinal = []uint32{1, 1<<32 - 1}[rng.IntN(2)]; rng.IntN(2) == 0 {
			id.Blob = chain.NewBlobID(rng.Int64N(20)<<14-rng.Int64N(2), id.Blob)
		}
		return id
	}
	var total, listed int
	for range 300 {
		holders := map[chain.ChunkID]int{}
		replicas := make([][]chain.ChunkID, 2+rng.IntN(3))
		for range rng.IntN(200) {
			holders[newID()] = 0
		}
		all := slices.SortedFunc(maps.Keys(holders), chain.ChunkID.Compare)
		var digests []*Digests
		for i := range replicas {
			for _, id := range all {
				if rng.IntN(200) > 0 {
					replicas[i] = append(replicas[i], id)
					holders[id]++
				}
			}
			digests = append(digests, digestsOf(replicas[i]))
		}
		differences := DifferentHeaders(digests...)
		total += len(all)
		after, isLeft := differences.Skip(chain.ChunkID{})
		for _, id := range all { // pages of one chunk
			if isLeft && id.Compare(after) > 0 {
				listed++
				after, isLeft = differences.Skip(id)
			} else {
				require.Contains(t, []int{0, len(replicas)}, holders[id], "chunk %s is skipped", id)
			}
		}
	}
	require.Less(t, listed, total/4)
}

// Stores keep these numbers, and compare them with those of other releases.
func TestDigestsNeverChange(t *testing.T) {
	h := Header{ID: chain.ChunkID{Blob: chain.NewBlobID(1_800_000_000, chain.ID128{15: 1}), Ordinal: 2}, Bucket: chain.BucketID{3}, Key: "k", Stamp: 4, Size: 5}
	want := Digest{Range: 0xffff6b49c0000000, Chunks: 1, Clones: 1, Headers: 0xd342178bb6afc829, Contents: 0x84d3d2abdc7a6c59}
	require.Equal(t, want, DigestOf(&h, Sums{6}, 7, true))
	require.Equal(t, Range(0x1230<<48), RangeOf(chain.ChunkID{Blob: chain.BlobID{0x12, 0x34, 0x56}}))
}
