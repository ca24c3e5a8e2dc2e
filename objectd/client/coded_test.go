package client

import (
	"bytes"
	"context"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

const firstPosition chain.ChainID = 20

// groupNode is a Node with one group of 4+2, whose position i is on store i.
type groupNode struct {
	fakeNode
	// fault is called before each seal, clone and read. It may block.
	fault func(number int) error

	state sync.Mutex
	// shards has the bytes at each position, and bytesRead counts those that reads have returned.
	shards    [6]map[chain.ChunkID][]byte
	bytesRead int
}

func newGroupNode() *groupNode {
	g := &groupNode{fault: func(int) error { return nil }}
	g.m = cmap()
	for i := range g.shards {
		g.shards[i] = map[chain.ChunkID][]byte{}
		id := firstPosition + chain.ChainID(i)
		g.m.Stores = append(g.m.Stores, chain.Store{ID: store(byte(i + 1)), State: chain.StoreLive})
		g.m.Chains[id] = chain.Config{
			Chain: id, Kind: chain.KindCoded, Epoch: chain.Epoch{N: 1}, Serving: []chain.ReplicaID{replica(byte(i + 1))},
			Shard: chain.Shard{Code: chain.DefaultCode, Number: uint8(i)},
		}
	}
	return g
}

// with runs f on the shards of a position.
func (g *groupNode) with(c chain.ChainID, f func(map[chain.ChunkID][]byte) error) error {
	g.state.Lock()
	defer g.state.Unlock()
	return f(g.shards[c-firstPosition])
}

func (g *groupNode) OpenChunk(context.Context, chain.ChainID, chain.ReplicaID, chain.Epoch, data.Header) error {
	return nil
}

func (g *groupNode) WriteChunk(_ context.Context, c chain.ChainID, _ chain.ReplicaID, id chain.ChunkID, _ uint32, b []byte) error {
	return g.with(c, func(shards map[chain.ChunkID][]byte) error {
		shards[id] = append(shards[id], b...)
		return nil
	})
}

func (g *groupNode) SealChunk(_ context.Context, c chain.ChainID, _ chain.ReplicaID, _ chain.ChunkID, _ data.Sums) error {
	return g.fault(int(c - firstPosition))
}

func (g *groupNode) RemoveChunks(_ context.Context, c chain.ChainID, _ chain.ReplicaID, ids []chain.ChunkID) error {
	return g.with(c, func(shards map[chain.ChunkID][]byte) error {
		for _, id := range ids {
			delete(shards, id)
		}
		return nil
	})
}

func (g *groupNode) ReadChunk(_ context.Context, c chain.ChainID, _ chain.ReplicaID, id chain.ChunkID, p []byte, off uint32) error {
	if err := g.fault(int(c - firstPosition)); err != nil {
		clear(p)
		return err
	}
	return g.with(c, func(shards map[chain.ChunkID][]byte) error {
		if shards[id] == nil {
			return &chain.Refusal{Kind: chain.RefusedGone, Newest: g.Map().Chains[c]}
		}
		g.bytesRead += copy(p, shards[id][off:])
		return nil
	})
}

func admitAll(context.Context) func() { return func() {} }

// withCodedChunk runs f with a client whose group has one chunk.
func withCodedChunk(t *testing.T, f func(t *testing.T, g *groupNode, c *Client, e tablet.Extent, content []byte)) {
	synctest.Test(t, func(t *testing.T) {
		g, content := newGroupNode(), make([]byte, chain.MinCoded+5)
		_, _ = rand.NewChaCha8([32]byte{}).Read(content)
		c, err := New(Config{Node: g})
		require.NoError(t, err)
		defer c.Close()
		e, err := c.WriteCoded(t.Context(), chain.DefaultCode, data.Header{ID: chain.ChunkID{Ordinal: 1}}, content, admitAll)
		require.NoError(t, err)
		f(t, g, c, e, content)
	})
}

func requireRange(t *testing.T, c *Client, e tablet.Extent, content []byte, off, n int) {
	t.Helper()
	got, err := c.Read(t.Context(), e, make([]byte, n), uint32(off))
	require.NoError(t, err)
	require.True(t, bytes.Equal(content[off:off+n], got))
}

func TestARangeReadsOnlyWhatItNeeds(t *testing.T) {
	withCodedChunk(t, func(t *testing.T, g *groupNode, c *Client, e tablet.Extent, content []byte) {
		const n = 64 << 10
		bytesFor := func(off int) int {
			g.bytesRead = 0
			requireRange(t, c, e, content, off, n)
			synctest.Wait()
			return g.bytesRead
		}
		inFirst, acrossTwo := 1000, int(e.ShardSize)-1000
		require.Equal(t, n, bytesFor(inFirst))
		require.Equal(t, n, bytesFor(acrossTwo))
		g.m.Stores[0].State = chain.StoreFailed
		require.Equal(t, 4*n, bytesFor(inFirst))
		require.Equal(t, 4*1000+n-1000, bytesFor(acrossTwo))
		require.Equal(t, n, bytesFor(int(e.ShardSize)))
	})
}

func TestALateShardIsDecodedIntoOtherMemory(t *testing.T) {
	withCodedChunk(t, func(t *testing.T, g *groupNode, c *Client, e tablet.Extent, content []byte) {
		hangs := make(chan struct{})
		g.fault = func(number int) error {
			if number != 1 {
				return nil
			}
			<-hangs
			return refusal(chain.RefusedFailed)
		}
		began := time.Now()
		got, err := c.Read(t.Context(), e, make([]byte, len(content)), 0)
		require.NoError(t, err)
		requireRange(t, c, e, content, 0, len(content))
		require.Equal(t, lateAfter, time.Since(began), "only the first read waits")
		close(hangs)
		synctest.Wait()
		require.True(t, bytes.Equal(content, got), "a late read does not change the result")
	})
}

func TestOnlyCompletePositionsProveThatAChunkIsGone(t *testing.T) {
	withCodedChunk(t, func(t *testing.T, g *groupNode, c *Client, e tablet.Extent, content []byte) {
		clear(g.shards[0])
		clear(g.shards[4])
		requireRange(t, c, e, content, 0, len(content))
		clear(g.shards[5])
		_, err := c.Read(t.Context(), e, make([]byte, 1), 0)
		require.True(t, chain.IsRefusal(err, chain.RefusedGone), err)
		g.m.Pending = map[chain.ChainID]bool{firstPosition: true}
		_, err = c.Read(t.Context(), e, make([]byte, 1), 0)
		require.ErrorContains(t, err, "only 3 shards")
		require.False(t, chain.IsRefusal(err, chain.RefusedGone))
	})
}

// A reader with an old map asked members that were replaced before the chunk was written.
func TestMembersOfAnEarlierGenerationDoNotProveThatAChunkIsGone(t *testing.T) {
	withCodedChunk(t, func(t *testing.T, g *groupNode, c *Client, _ tablet.Extent, content []byte) {
		old := maps.Clone(g.m.Chains)
		for i := range g.shards {
			cfg := old[firstPosition+chain.ChainID(i)]
			cfg.Shard.Generation++
			g.m.Chains[cfg.Chain] = cfg
		}
		e, err := c.WriteCoded(t.Context(), chain.DefaultCode, data.Header{ID: chain.ChunkID{Ordinal: 2}}, content, admitAll)
		require.NoError(t, err)
		g.m.Chains = old
		for _, shards := range g.shards[:3] {
			clear(shards)
		}
		_, err = c.Read(t.Context(), e, make([]byte, 1), 0)
		require.ErrorContains(t, err, "only 3 shards")
		require.False(t, chain.IsRefusal(err, chain.RefusedGone))
	})
}

func TestAFailedShardDiscardsTheOthers(t *testing.T) {
	withCodedChunk(t, func(t *testing.T, g *groupNode, c *Client, _ tablet.Extent, content []byte) {
		g.fault = func(number int) error {
			if number == 5 {
				return refusal(chain.RefusedUnknown)
			}
			return nil
		}
		_, err := c.WriteCoded(t.Context(), chain.DefaultCode, data.Header{ID: chain.ChunkID{Ordinal: 2}}, content, admitAll)
		require.Error(t, err)
		synctest.Wait()
		for _, shards := range g.shards {
			require.Len(t, shards, 1)
		}
	})
}

func TestOnlyACompleteGroupOfOneGenerationTakesChunks(t *testing.T) {
	for name, change := range map[string]func(*chain.Map){
		"absent":  func(m *chain.Map) { m.Stores[5].State = chain.StoreFailed },
		"pending": func(m *chain.Map) { m.Pending = map[chain.ChainID]bool{firstPosition + 2: true} },
		"generations": func(m *chain.Map) {
			c := m.Chains[firstPosition+3]
			c.Shard.Generation++
			m.Chains[c.Chain] = c
		},
	} {
		withCodedChunk(t, func(t *testing.T, g *groupNode, c *Client, e tablet.Extent, _ []byte) {
			require.True(t, c.CanClone(e))
			change(g.m)
			require.False(t, c.CanCode(chain.DefaultCode) || c.CanClone(e), name)
		})
	}
}

func TestAFullGroupIsAvoidedForAWhile(t *testing.T) {
	withCodedChunk(t, func(t *testing.T, g *groupNode, c *Client, _ tablet.Extent, content []byte) {
		g.fault = func(int) error { return &chain.Refusal{Kind: chain.RefusedFull} }
		_, err := c.WriteCoded(t.Context(), chain.DefaultCode, data.Header{ID: chain.ChunkID{Ordinal: 2}}, content, admitAll)
		require.True(t, chain.IsRefusal(err, chain.RefusedFull))
		synctest.Wait() // for the removal of the refused shards
		require.False(t, c.CanCode(chain.DefaultCode))
		time.Sleep(avoidGroupFor)
		require.True(t, c.CanCode(chain.DefaultCode))
	})
}
