package client

import (
	"context"
	"hash/crc32"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"

	"github.com/stretchr/testify/require"
)

func header(size uint32) data.Header {
	return data.Header{ID: chain.ChunkID{Blob: chain.BlobID{1}, Ordinal: 2}, Size: size}
}

// The checksums of a chunk do not depend on the size of the frames.
func TestWriterSumsBlocks(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, size := range []int{1, 100, sumBlock - 1, sumBlock, sumBlock + 1, 3*sumBlock + 17, 5 * sumBlock} {
		content := make([]byte, size)
		for i := range content {
			content[i] = byte(rng.Uint32())
		}
		var want data.Sums
		for at := 0; at < size; at += sumBlock {
			want = append(want, crc32.Checksum(content[at:min(at+sumBlock, size)], crc32.MakeTable(crc32.Castagnoli)))
		}
		for range 5 {
			n := &fakeNode{m: cmap(), open: func(context.Context, chain.ChainID, chain.ReplicaID, chain.Epoch, data.Header) error { return nil }}
			at := uint32(0)
			n.write = func(off uint32, b []byte) error {
				require.Equal(t, at, off, "frames are contiguous")
				require.Equal(t, content[off:int(off)+len(b)], b)
				at += uint32(len(b))
				return nil
			}
			n.seal = func(s data.Sums) error { require.Equal(t, want, s); return nil }
			w, err := newClient(t, n).Create(context.Background(), header(uint32(size)), nil)
			require.NoError(t, err)
			for rest := content; len(rest) > 0; {
				k := min(1+rng.IntN(2*sumBlock), len(rest))
				require.NoError(t, w.Write(context.Background(), rest[:k]))
				rest = rest[k:]
			}
			e, err := w.Seal(context.Background())
			require.NoError(t, err)
			require.Equal(t, tablet.Extent{Chain: w.Chain(), Chunk: header(0).ID, Length: uint32(size)}, e)
			w.Abort()
			require.Empty(t, n.aborted, "a sealed chunk is not aborted")
		}
	}
}

// A frame is sent again only after RefusedBusy.
func TestWriteRetriesBusyFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{m: cmap()}
		n.open = func(context.Context, chain.ChainID, chain.ReplicaID, chain.Epoch, data.Header) error { return nil }
		var offs []uint32
		n.write = func(off uint32, _ []byte) error {
			offs = append(offs, off)
			switch len(offs) {
			case 2, 3:
				return refusal(chain.RefusedBusy)
			case 5:
				return refusal(chain.RefusedEpoch)
			}
			return nil
		}
		w, err := newClient(t, n).Create(context.Background(), header(30), nil)
		require.NoError(t, err)
		require.NoError(t, w.Write(context.Background(), make([]byte, 10)))
		require.NoError(t, w.Write(context.Background(), make([]byte, 10)))
		require.Equal(t, chain.RefusedEpoch, kindOf(t, w.Write(context.Background(), make([]byte, 10))))
		require.Equal(t, []uint32{0, 10, 10, 10, 20}, offs)
		w.Abort()
		require.Len(t, n.aborted, 1)
	})
}

func TestCreateChoosesChains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{m: cmap()}
		down := config(11, chain.KindData, 1)
		n.m.Chains[11] = down // has fewer than MinAck replicas
		pending := n.m.Chains[10]
		pending.Chain = 13
		n.m.Chains[13], n.m.Pending = pending, map[chain.ChainID]bool{13: true}
		asked := map[chain.ChainID]int{}
		n.open = func(_ context.Context, c chain.ChainID, r chain.ReplicaID, e chain.Epoch, _ data.Header) error {
			require.Equal(t, replica(1), r)
			require.Equal(t, chain.Epoch{N: 1}, e)
			asked[c]++
			return nil
		}
		c := newClient(t, n)
		for range 200 {
			w, err := c.Create(context.Background(), header(1), nil)
			require.NoError(t, err)
			require.Equal(t, n.m.Chains[w.Chain()].Kind, chain.KindData)
		}
		require.Zero(t, asked[11], "a chain that is not writable is not used")
		require.Zero(t, asked[13], "nor is one that has not started")
		require.Greater(t, asked[10], 50, "the others share the load")
		require.Greater(t, asked[12], 50)
		clear(asked)
		for range 50 {
			_, err := c.Create(context.Background(), header(1), []chain.ChainID{10})
			require.NoError(t, err)
		}
		require.Zero(t, asked[10], "an avoided chain is not used if there is another one")
		for range 50 {
			_, err := c.Create(context.Background(), header(1), []chain.ChainID{10, 12})
			require.NoError(t, err)
		}
		require.NotZero(t, asked[10], "an avoided chain is used if there is no other")
	})
}

// refusedBy returns an open function that some chains refuse. It records the chains in asked.
func refusedBy(asked *[]chain.ChainID, kinds map[chain.ChainID]chain.RefusalKind) func(context.Context, chain.ChainID, chain.ReplicaID, chain.Epoch, data.Header) error {
	return func(_ context.Context, c chain.ChainID, _ chain.ReplicaID, _ chain.Epoch, _ data.Header) error {
		*asked = append(*asked, c)
		if k := kinds[c]; k != 0 {
			return refusal(k)
		}
		return nil
	}
}

func TestCreateTriesAnotherChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{m: cmap()}
		for _, kind := range []chain.RefusalKind{chain.RefusedFull, chain.RefusedNotReady, chain.RefusedFailed, chain.RefusedEpoch} {
			var asked []chain.ChainID
			n.open = refusedBy(&asked, map[chain.ChainID]chain.RefusalKind{10: kind, 11: kind})
			w, err := newClient(t, n).Create(context.Background(), header(1), nil)
			require.NoError(t, err)
			require.EqualValues(t, 12, w.Chain())
			require.LessOrEqual(t, len(asked), 3, "no chain is tried twice while there is another one")
		}
	})
}

// A new epoch ends an open that waits for the successor. The head then refuses the id as one that is in use.
func TestIDThatAChainHasGivenUpIsNoFinalError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{m: cmap()}
		seen := map[chain.ChainID]bool{}
		n.open = func(_ context.Context, c chain.ChainID, _ chain.ReplicaID, _ chain.Epoch, _ data.Header) error {
			if seen[c] {
				return refusal(chain.RefusedInvalid)
			}
			seen[c] = true
			return refusal(chain.RefusedEpoch)
		}
		_, err := newClient(t, n).Create(context.Background(), header(1), nil)
		require.Equal(t, chain.RefusedNotReady, kindOf(t, err))
	})
}

func TestCreateFailsImmediatelyIfAllChainsAreFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{m: cmap()}
		var asked []chain.ChainID
		n.open = refusedBy(&asked, map[chain.ChainID]chain.RefusalKind{10: chain.RefusedFull, 11: chain.RefusedFull, 12: chain.RefusedFull})
		began := time.Now()
		_, err := newClient(t, n).Create(context.Background(), header(1), nil)
		require.Equal(t, chain.RefusedFull, kindOf(t, err))
		var refusal *chain.Refusal
		require.ErrorAs(t, err, &refusal)
		require.Zero(t, refusal.Chain, "the refusal is not due to a single chain")
		require.ElementsMatch(t, []chain.ChainID{10, 11, 12}, asked)
		require.Zero(t, time.Since(began))
	})
}

// If the outcome of an open is unknown, its id is not used again. After a timeout the chunk is
// aborted, because the head may still open it.
func TestCreateFailsIfTheOutcomeOfAnOpenIsUnknown(t *testing.T) {
	for name, open := range map[string]func(context.Context) error{
		"lost":    func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"unknown": func(context.Context) error { return refusal(chain.RefusedUnknown) },
		"invalid": func(context.Context) error { return refusal(chain.RefusedInvalid) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &fakeNode{m: cmap()}
				asked := 0
				n.open = func(ctx context.Context, _ chain.ChainID, _ chain.ReplicaID, _ chain.Epoch, _ data.Header) error {
					asked++
					return open(ctx)
				}
				began := time.Now()
				_, err := newClient(t, n).Create(context.Background(), header(1), nil)
				require.NotEqual(t, chain.RefusedUnknown, kindOf(t, err), "no row can refer to the chunk")
				require.Equal(t, 1, asked)
				require.LessOrEqual(t, time.Since(began), 3*time.Second, "an attempt has its own timeout")
				if name == "lost" {
					require.Equal(t, []chain.ChunkID{header(1).ID}, n.aborted)
				}
			})
		})
	}
}

// A clone is retried if it was refused, but not if its outcome is unknown.
func TestCloneIsRetriedOnlyIfItHadNoEffect(t *testing.T) {
	for name, c := range map[string]struct {
		tries []error
		kind  chain.RefusalKind
		calls int
	}{
		"taken":            {tries: []error{nil}, calls: 1},
		"refused, taken":   {tries: []error{refusal(chain.RefusedNotHead), nil}, calls: 2},
		"unknown":          {tries: []error{refusal(chain.RefusedUnknown), nil}, calls: 1, kind: chain.RefusedUnknown},
		"lost":             {tries: []error{context.DeadlineExceeded, nil}, calls: 1, kind: chain.RefusedUnknown},
		"gone":             {tries: []error{refusal(chain.RefusedGone)}, calls: 1, kind: chain.RefusedGone},
		"refused, unknown": {tries: []error{refusal(chain.RefusedEpoch), refusal(chain.RefusedUnknown), nil}, calls: 2, kind: chain.RefusedUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &fakeNode{m: cmap()}
				calls := 0
				n.clone = func() error { calls++; return c.tries[calls-1] }
				e, err := newClient(t, n).Clone(context.Background(), tablet.Extent{Chain: 10}, header(5))
				require.Equal(t, c.calls, calls)
				if c.kind != 0 {
					require.Equal(t, c.kind, kindOf(t, err))
					return
				}
				require.NoError(t, err)
				require.Equal(t, tablet.Extent{Chain: 10, Chunk: header(5).ID, Length: 5}, e)
			})
		})
	}
}

func TestRemoveIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{m: cmap()}
		calls := 0
		n.remove = func(context.Context) error {
			if calls++; calls < 3 {
				return refusal(chain.RefusedUnknown) // removing twice is harmless
			}
			return nil
		}
		require.NoError(t, newClient(t, n).Remove(context.Background(), 10, []chain.ChunkID{{}}))
		require.Equal(t, 3, calls)
	})
}

func TestOpenWithAnUnknownOutcomeIsAborted(t *testing.T) {
	n := &fakeNode{m: cmap()}
	n.open = func(context.Context, chain.ChainID, chain.ReplicaID, chain.Epoch, data.Header) error {
		return refusal(chain.RefusedUnknown)
	}
	h := data.Header{ID: chain.ChunkID{Ordinal: 1}, Size: 1}
	_, err := newClient(t, n).Create(t.Context(), h, nil)
	require.Error(t, err)
	require.Equal(t, []chain.ChunkID{h.ID}, n.aborted)
}
