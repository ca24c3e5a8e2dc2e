package data

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// writeIntoBacklog has chunk n acknowledged while the joiner has no room for it. The joiner's scan ends only afterwards.
func writeIntoBacklog(g *rig, epoch uint64, n int) {
	g.nodes[2].full = true
	require.NoError(g.t, g.put(0, epoch, n, 1000))
	g.nodes[2].full = false
	require.Contains(g.t, g.nodes[1].r.streamer.stream.backlog, cid(n))
}

// scanning returns a chain whose joiner has yet to copy chunk 10.
func scanning(t *testing.T) *rig {
	g := joining(t, 1)
	g.nodes[2].full = true
	g.configure(config(2, []int{1, 2}, 3))
	return g
}

// Regression: each loss began a new stream, and the joiner was reported in sync without the chunk.
func TestTailRestoresBacklogChunksThatItsStoreLost(t *testing.T) {
	g := scanning(t)
	stream := g.nodes[1].r.streamer.stream.id
	for n := 11; n < 14; n++ {
		writeIntoBacklog(g, 2, n)
		delete(g.nodes[1].sealed, cid(n))
	}
	g.pass(20 * chain.Second)
	require.True(t, g.reported(2, 2))
	for n := 10; n < 14; n++ {
		require.Equal(t, []int{0, 1, 2}, g.has(n, 1000))
	}
	require.Equal(t, stream, g.nodes[1].r.streamer.stream.id)
	require.Empty(t, g.nodes[1].state.Lost)
}

func TestJoinEndsWhateverItsSourceRefuses(t *testing.T) {
	lose := func(n *node, id chain.ChunkID) { delete(n.sealed, id) }
	damage := func(n *node, id chain.ChunkID) { n.sealed[id].bytes[0] ^= 1 }
	for name, tc := range map[string]struct {
		chunk      int
		head, tail func(*node, chain.ChunkID)
	}{
		"backlog, gone on both":     {11, lose, lose},
		"backlog, damaged on both":  {11, damage, damage},
		"backlog, gone on the head": {11, lose, damage},
		"backlog, gone on the tail": {11, damage, lose},
		"listed, gone on the head":  {10, lose, damage},
	} {
		t.Run(name, func(t *testing.T) {
			g := scanning(t)
			writeIntoBacklog(g, 2, 11)
			tc.head(g.nodes[0], cid(tc.chunk))
			tc.tail(g.nodes[1], cid(tc.chunk))
			g.onEffect = func(_ *node, e Effect) {
				if r, ok := e.(Report); ok && r.Report.Kind == chain.ReportInSync {
					require.Equal(t, []Header{header(tc.chunk, 1000)}, g.nodes[2].state.Lost, "the loss must be durable")
				}
			}
			g.pass(30 * chain.Second)
			require.False(t, g.reported(2, 2), "an operation may still wait, and a repair may succeed")
			g.pass(60 * chain.Second)
			require.True(t, g.reported(2, 2))
			require.Zero(t, g.nodes[2].r.Status().Copying)
		})
	}
}

// A tail defers its joiner until its review is done.
func TestReviewEndsIfItsSourceCannotRepairAChunk(t *testing.T) {
	g := newRig(t, 3)
	g.configure(config(1, []int{1, 2, 3}))
	require.NoError(t, g.put(0, 1, 10, 1000))
	delete(g.nodes[0].sealed, cid(10))
	g.nodes[1].sealed[cid(10)].bytes[0] ^= 1
	delete(g.nodes[2].sealed, cid(10))
	g.restart(2)
	g.pass(90 * chain.Second)
	require.True(t, g.nodes[2].r.Status().Reviewed)
	require.Equal(t, []Header{header(10, 1000)}, g.nodes[2].state.Lost)
}
