package objectd

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
	"catena/objectd/bubbletest"
	"catena/objectd/store"
)

// frameChain is a data chain of two replicas that destroy each buffer that they recycle.
type frameChain struct {
	*host
	// nodes and recycled are indexed by the position in the chain.
	nodes    [2]*Node
	recycled [2]atomic.Int32
	// drops is the number of frames that the network still has to lose.
	drops atomic.Int32
}

func newFrameChain(t *testing.T, isLocal bool) *frameChain {
	c := &frameChain{host: newHost(t, 2)}
	c.segmentSize, c.master = 1<<20, newFakeMaster()
	if isLocal {
		n := c.start()
		c.nodes = [2]*Node{n, n}
	} else {
		c.nodes = [2]*Node{c.startRemote(0), c.startRemote(1)}
	}
	for i, n := range c.nodes {
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		synctest.Wait()
		r := n.replicas.lookup(address{dataChain, on(i)}).(*dataReplica)
		r.gate.Least = chain.MaxChunk // so that frames can overtake a lost one
		r.frames.Recycle = func(b []byte) {
			clear(b)
			c.recycled[i].Add(1)
		}
	}
	time.Sleep(time.Second)
	return c
}

// startRemote starts a node for one disk. The other node gets copies of its messages.
func (c *frameChain) startRemote(i int) *Node {
	cfg := c.config()
	cfg.Disks, cfg.Switch = cfg.Disks[i:i+1], NewSwitch()
	cfg.Switch.SetForward(func(env chain.Envelope) {
		head, payload, _ := wire.EncodeEnvelope(env)
		if payload == nil || c.drops.Add(-1) < 0 {
			env, kind, _ := wire.DecodeEnvelope(head, slices.Clone(payload))
			c.nodes[1-i].cfg.Switch.Deliver(env, kind, 0)
		}
	})
	n, err := Start(cfg)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = n.Stop() })
	return n
}

// put writes a chunk of some frames, and requires that both replicas have its content.
func (c *frameChain) put(frames int, isOwned bool) {
	ctx, head := c.t.Context(), c.nodes[0]
	content := bytes.Repeat([]byte("x"), frames*chain.MaxFrame)
	h := data.Header{ID: chain.ChunkID{Blob: chain.BlobID{1}}, Size: uint32(len(content))}
	write := head.WriteChunk
	if isOwned {
		write = head.WriteOwned
	}
	require.NoError(c.t, head.OpenChunk(ctx, dataChain, on(0), chain.Epoch{N: 1}, h))
	for off := uint32(0); off < h.Size; off += chain.MaxFrame {
		require.NoError(c.t, write(ctx, dataChain, on(0), h.ID, off, slices.Clone(content[:chain.MaxFrame])))
	}
	require.NoError(c.t, head.SealChunk(ctx, dataChain, on(0), h.ID, store.Sums(content)))
	synctest.Wait()
	for i, n := range c.nodes {
		got := make([]byte, h.Size)
		require.NoError(c.t, n.ReadChunk(ctx, dataChain, on(i), h.ID, got, 0))
		require.True(c.t, bytes.Equal(content, got))
	}
}

func TestFramesAreRecycledAfterTheirLastUse(t *testing.T) {
	for name, test := range map[string]struct {
		frames, slowDisk int
		drops            int32
		isLocal, isLent  bool
		want             [2]int32
	}{
		"buffered write":           {frames: 1, want: [2]int32{1, 1}},
		"direct writes, slow head": {frames: 3, want: [2]int32{3, 3}},
		"direct writes, slow tail": {frames: 3, slowDisk: 1, want: [2]int32{3, 3}},
		"resent frame":             {frames: 1, drops: 1, want: [2]int32{0, 1}},
		"early frames":             {frames: 3, drops: 1, want: [2]int32{0, 1}},
		"local successor":          {frames: 3, slowDisk: 1, isLocal: true},
		"local gateway":            {frames: 3, isLent: true, want: [2]int32{0, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				c := newFrameChain(t, test.isLocal)
				c.delay[test.slowDisk].write.Store(int64(10 * time.Millisecond))
				c.drops.Store(test.drops)
				c.put(test.frames, !test.isLent)
				require.Equal(t, test.want, [2]int32{c.recycled[0].Load(), c.recycled[1].Load()})
			})
		})
	}
}
