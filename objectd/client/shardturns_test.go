package client

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/data"
)

// localGroup is a slowGroup in this process. It records how shards reach the first position.
type localGroup struct {
	slowGroup
	// opened has the ordinals of the shards in the order of their arrival. mostOpen is the most that have got frames at once.
	opened         []uint32
	open, mostOpen int
}

func (g *localGroup) IsLocal(chain.StoreID) bool { return true }

func (g *localGroup) OpenChunk(_ context.Context, c chain.ChainID, _ chain.ReplicaID, _ chain.Epoch, h data.Header) error {
	g.state.Lock()
	defer g.state.Unlock()
	if c == firstPosition {
		g.opened, g.open = append(g.opened, h.ID.Ordinal), g.open+1
		g.mostOpen = max(g.mostOpen, g.open)
	}
	return nil
}

func (g *localGroup) WriteChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, id chain.ChunkID, off uint32, b []byte) error {
	err := g.slowGroup.WriteChunk(ctx, c, r, id, off, b)
	g.state.Lock()
	defer g.state.Unlock()
	if c == firstPosition && int(off)+len(b) == longShard {
		g.open--
	}
	return err
}

// writeLongShards begins eight chunks, one each millisecond, and waits for them.
func writeLongShards(t *testing.T, frameTime time.Duration) *localGroup {
	g := &localGroup{slowGroup: slowGroup{newGroupNode(), frameTime, 2 * time.Second}}
	c, content := newClient(t, g), make([]byte, 4*longShard)
	var writes errgroup.Group
	for i := range uint32(8) {
		writes.Go(func() error {
			_, err := c.WriteCoded(t.Context(), chain.DefaultCode, data.Header{ID: chain.ChunkID{Ordinal: i}}, content, admitAll)
			return err
		})
		time.Sleep(time.Millisecond)
	}
	require.NoError(t, writes.Wait())
	return g
}

func TestLongShardsReachALocalStoreInOrderAndFewAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := writeLongShards(t, 10*time.Millisecond)
		require.Equal(t, shardsAtOnce, g.mostOpen, "and none waits for the seal of another")
		require.True(t, slices.IsSorted(g.opened), "%v", g.opened)
	})
}

func TestAShardWaitsOnlyBrieflyForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, 8, writeLongShards(t, maxShardWait).mostOpen)
	})
}
