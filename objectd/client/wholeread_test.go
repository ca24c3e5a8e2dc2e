package client

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

// hostNode is a groupNode whose process has some of the positions. Each shard of its chunk takes two reads.
type hostNode struct {
	*groupNode
	own     []int
	c       *Client
	e       tablet.Extent
	content []byte

	logMu sync.Mutex
	asked []int
}

func (h *hostNode) IsLocal(id chain.StoreID) bool { return slices.Contains(h.own, int(id[0])-1) }

func (h *hostNode) ReadChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, id chain.ChunkID, p []byte, off uint32) error {
	h.logMu.Lock()
	h.asked = append(h.asked, int(c-firstPosition))
	h.logMu.Unlock()
	return h.groupNode.ReadChunk(ctx, c, r, id, p, off)
}

var wholeContent = sync.OnceValue(func() []byte {
	b := make([]byte, 4*maxLinkRead+70_001)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return b
})

func withHost(t *testing.T, own []int, f func(t *testing.T, h *hostNode)) {
	synctest.Test(t, func(t *testing.T) {
		h := &hostNode{groupNode: newGroupNode(), own: own, content: wholeContent()}
		var err error
		h.c, err = New(Config{Node: h})
		require.NoError(t, err)
		defer h.c.Close()
		h.e, err = h.c.WriteCoded(t.Context(), chain.DefaultCode, data.Header{ID: chain.ChunkID{Ordinal: 1}}, h.content, admitAll)
		require.NoError(t, err)
		f(t, h)
	})
}

func (h *hostNode) readWhole(ctx context.Context) ([]byte, error) {
	return h.c.ReadWhole(ctx, h.e, make([]byte, 4*h.e.ShardSize))
}

// requireWhole reads the chunk, and returns the positions that were asked.
func (h *hostNode) requireWhole(t *testing.T) []int {
	t.Helper()
	h.takeAsked()
	h.state.Lock()
	h.bytesRead = 0
	h.state.Unlock()
	got, err := h.readWhole(t.Context())
	require.NoError(t, err)
	require.True(t, bytes.Equal(h.content, got[:len(h.content)]))
	synctest.Wait()
	return slices.Compact(slices.Sorted(slices.Values(h.takeAsked())))
}

// takeAsked returns and forgets the positions that were asked. Another read may still be running.
func (h *hostNode) takeAsked() (asked []int) {
	h.logMu.Lock()
	defer h.logMu.Unlock()
	asked, h.asked = h.asked, nil
	return asked
}

func TestAWholeReadPrefersItsOwnShards(t *testing.T) {
	for name, c := range map[string]struct{ own, absent, pending, want []int }{
		"no store":            {want: []int{0, 1, 2, 3}},
		"data":                {own: []int{1, 3}, want: []int{0, 1, 2, 3}},
		"data and parity":     {own: []int{0, 5}, want: []int{0, 2, 3, 5}},
		"parity":              {own: []int{4, 5}, want: []int{2, 3, 4, 5}},
		"all":                 {own: []int{0, 1, 2, 3, 4, 5}, want: []int{0, 1, 2, 3}},
		"absent own parity":   {own: []int{4, 5}, absent: []int{4}, want: []int{1, 2, 3, 5}},
		"absent own data":     {own: []int{2, 5}, absent: []int{2}, want: []int{0, 1, 3, 5}},
		"absent and pending":  {own: []int{5}, absent: []int{1}, pending: []int{3}, want: []int{0, 2, 4, 5}},
		"pending own parity":  {own: []int{4}, pending: []int{4}, want: []int{0, 1, 2, 3}},
		"one parity to spare": {own: []int{4, 5}, absent: []int{3}, want: []int{1, 2, 4, 5}},
	} {
		t.Run(name, func(t *testing.T) {
			withHost(t, c.own, func(t *testing.T, h *hostNode) {
				h.m.Pending = map[chain.ChainID]bool{}
				for _, number := range c.absent {
					h.m.Stores[number].State = chain.StoreFailed
				}
				for _, number := range c.pending {
					h.m.Pending[firstPosition+chain.ChainID(number)] = true
				}
				require.Equal(t, c.want, h.requireWhole(t))
				require.EqualValues(t, 4*h.e.ShardSize, h.bytesRead)
				require.Equal(t, name != "all", h.c.PrefersWhole(h.e))
			})
		})
	}
}

func TestWholeReadsDoNotPileUpOnASlowOwnDisk(t *testing.T) {
	withHost(t, []int{5}, func(t *testing.T, h *hostNode) {
		h.fault = func(number int) error {
			if number == 5 {
				time.Sleep(lateAfter / 2)
			}
			return nil
		}
		var first sync.WaitGroup
		first.Go(func() {
			if _, err := h.readWhole(t.Context()); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		require.Equal(t, []int{0, 1, 2, 3}, h.requireWhole(t))
		first.Wait()
		require.Contains(t, h.requireWhole(t), 5)
	})
}

// Each pair of positions fails in each way, from its first read or from its second.
func TestAWholeReadSurvivesTwoFaults(t *testing.T) {
	faults := []error{
		refusal(chain.RefusedFailed), refusal(chain.RefusedGone), refusal(chain.RefusedNotReady),
		&chain.Refusal{Kind: chain.RefusedFailed, Damaged: true},
	}
	withHost(t, []int{1, 4}, func(t *testing.T, h *hostNode) {
		for i := range 36 {
			for goodReads := range 2 {
				var mu sync.Mutex
				reads := map[int]int{}
				h.fault = func(number int) error {
					mu.Lock()
					defer mu.Unlock()
					reads[number]++
					if reads[number] > goodReads && (number == i/6 || number == i%6) {
						return faults[(i+number)%len(faults)]
					}
					return nil
				}
				h.requireWhole(t)
			}
		}
	})
}

func TestAWholeReadOfARemovedChunkIsGone(t *testing.T) {
	withHost(t, []int{4, 5}, func(t *testing.T, h *hostNode) {
		for _, shards := range h.shards[3:] {
			clear(shards)
		}
		_, err := h.readWhole(t.Context())
		require.True(t, chain.IsRefusal(err, chain.RefusedGone), err)
		_, err = h.c.ReadWhole(t.Context(), h.e, make([]byte, h.e.Length))
		require.True(t, chain.IsRefusal(err, chain.RefusedInvalid), err)
	})
}

func TestAWholeReadLeavesItsMemoryToALateShard(t *testing.T) {
	for _, late := range []int{2, 5} {
		withHost(t, []int{5}, func(t *testing.T, h *hostNode) {
			hangs := make(chan struct{})
			h.fault = func(number int) error {
				if number != late {
					return nil
				}
				<-hangs
				return refusal(chain.RefusedFailed) // groupNode then clears the memory
			}
			began := time.Now()
			got, err := h.readWhole(t.Context())
			require.NoError(t, err)
			require.NotContains(t, h.requireWhole(t), late)
			require.Equal(t, lateAfter, time.Since(began), "only the first read waits")
			close(hangs)
			synctest.Wait()
			require.True(t, bytes.Equal(h.content, got[:len(h.content)]))
			require.False(t, h.c.PrefersWhole(h.e))
			time.Sleep(pauseWholeReadsFor)
			require.True(t, h.c.PrefersWhole(h.e))
		})
	}
}

func TestAWholeReadEndsWithItsCaller(t *testing.T) {
	withHost(t, []int{5}, func(t *testing.T, h *hostNode) {
		h.fault = func(int) error {
			time.Sleep(2 * lateAfter)
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), lateAfter/2)
		defer cancel()
		began := time.Now()
		_, err := h.readWhole(ctx)
		require.True(t, chain.IsRefusal(err, chain.RefusedNotReady), err)
		require.Equal(t, lateAfter/2, time.Since(began))
		time.Sleep(2 * lateAfter)
		for _, s := range h.m.Stores {
			require.Zero(t, h.c.running.of(s.ID).Load())
		}
	})
}

// The link is the slowest that the gateway can serve in time. The least window admits four of these chunks, and each may ask for
// four remote shards. At lateAfter/16 for each read, the last of those 16 would end exactly when it becomes late.
func TestWholeReadsAreNotLateBehindASlowLink(t *testing.T) {
	withHost(t, []int{4, 5}, func(t *testing.T, h *hostNode) {
		h.m.Nodes = make([]chain.Node, 3)
		link := make(chan struct{}, 1)
		h.fault = func(number int) error {
			if !slices.Contains(h.own, number) {
				link <- struct{}{}
				time.Sleep(lateAfter / 17)
				<-link
			}
			return nil
		}
		var all sync.WaitGroup
		for range 16 {
			all.Go(func() {
				if got, err := h.readWhole(t.Context()); err != nil || !bytes.HasPrefix(got, h.content) {
					t.Errorf("wrong bytes, or %v", err)
				}
			})
		}
		all.Wait()
		require.True(t, h.c.PrefersWhole(h.e))
	})
}
