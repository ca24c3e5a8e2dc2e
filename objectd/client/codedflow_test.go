package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/data"
)

// slowGroup discards its frames. Those of the first position take frameTime, and each seal takes sealTime.
type slowGroup struct {
	*groupNode
	frameTime, sealTime time.Duration
}

func (g slowGroup) WriteChunk(_ context.Context, c chain.ChainID, _ chain.ReplicaID, _ chain.ChunkID, _ uint32, _ []byte) error {
	if c == firstPosition {
		time.Sleep(g.frameTime)
	}
	return nil
}

func (g slowGroup) SealChunk(context.Context, chain.ChainID, chain.ReplicaID, chain.ChunkID, data.Sums) error {
	time.Sleep(g.sealTime)
	return nil
}

func TestOnlySlowLinksHoldBackCodedChunks(t *testing.T) {
	const chunks, chunkTime, framesPerShard = 8, 2 * time.Second, chain.MaxChunk / 4 / chain.MaxFrame
	content := make([]byte, chain.MaxChunk)
	for name, tc := range map[string]struct {
		nodes               int
		frameTime, sealTime time.Duration
		isHeldBack          bool
	}{
		"slow link":   {nodes: 3, frameTime: chunkTime / framesPerShard, isHeldBack: true},
		"slow syncs":  {nodes: 3, sealTime: chunkTime},
		"single node": {nodes: 1, frameTime: chunkTime / framesPerShard},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := slowGroup{newGroupNode(), tc.frameTime, tc.sealTime}
				g.m.Nodes = make([]chain.Node, tc.nodes)
				c, began := newClient(t, g), time.Now()
				var writes errgroup.Group
				for range chunks {
					writes.Go(func() error {
						_, err := c.WriteCoded(t.Context(), chain.DefaultCode, data.Header{}, content, admitAll)
						return err
					})
				}
				require.NoError(t, writes.Wait())
				require.Equal(t, tc.isHeldBack, time.Since(began) > chunkTime, "took %s", time.Since(began))
				require.Zero(t, c.codedFlow.gate.InFlight())
			})
		})
	}
}
