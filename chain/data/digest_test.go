package data

import (
	"fmt"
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
		byRange[one.Range] = Digest{Range: one.Range, Chunks: sum.Chunks + 1, Headers: sum.Headers + one.Headers, Contents: sum.Contents + one.Contents}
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

// Regression: the joiner compared a chunk whose quarantine was not yet durable, and was promoted without it.
func TestAScanWaitsForTheQuarantinesOfAnEarlierStream(t *testing.T) {
	for _, withDigests := range []bool{true, false} {
		t.Run(fmt.Sprint("digests=", withDigests), func(t *testing.T) {
			g := joining(t, 10)
			tail, j := g.nodes[1], g.nodes[2]
			maps.Copy(j.sealed, tail.sealed)
			type req struct {
				n  *node
				id uint64
			}
			read := map[req]*Digests{}
			g.onEffect = func(n *node, e Effect) {
				if l, ok := e.(List); ok && l.Digests && withDigests {
					read[req{n, l.ID}] = digestsOf(slices.Collect(maps.Keys(n.sealed)))
				}
				if _, ok := e.(Quarantine); ok {
					g.syncHeld[2] = true // the joiner's log is slow, or waits for space
				}
			}
			g.onEvent = func(n *node, ev Event) bool {
				l, ok := ev.(Listed)
				if ok = ok && read[req{n, l.ID}] != nil; ok {
					g.step(n, Listed{ID: l.ID, Digests: read[req{n, l.ID}]})
					delete(read, req{n, l.ID})
				}
				return ok
			}
			delete(tail.sealed, cid(19)) // rolled back
			g.lose = func(e chain.Envelope) bool { return e.To == rid(1) || e.From == rid(1) }
			g.restart(1)
			g.configure(config(2, []int{1, 2}, 3))
			g.pass(60 * chain.Second)
			require.True(t, g.syncHeld[2], "the early stream has quarantined the chunk")
			g.lose = nil
			g.pass(5 * chain.Second)
			require.Contains(t, tail.sealed, cid(19))
			g.syncHeld[2] = false
			g.pass(5 * chain.Second)
			require.True(t, g.reported(2, 2))
			g.configure(config(3, []int{1, 2, 3}))
			g.pass(5 * chain.Second)
			require.Equal(t, []int{0, 1, 2}, g.has(19, 1000), "promoted")
		})
	}
}
