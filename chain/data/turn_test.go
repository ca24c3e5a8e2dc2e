package data

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// pacedJoiner makes the third node wait for turns. It returns the bytes that each waiting or running copy had left
// when it last asked.
func pacedJoiner(g *rig) (asked map[uint64]uint32) {
	asked = map[uint64]uint32{}
	g.nodes[2].r.cfg.Paced = true
	g.onEffect = func(_ *node, e Effect) {
		switch e := e.(type) {
		case AskTurn:
			asked[e.ID] = e.Bytes
		case EndTurn:
			require.Contains(g.t, asked, e.ID)
			delete(asked, e.ID)
		}
	}
	return asked
}

// giveTurns grants each copy one turn.
func (g *rig) giveTurns(asked map[uint64]uint32, bytes uint32) {
	for id := range asked {
		g.step(g.nodes[2], Turn{ID: id, Bytes: bytes})
	}
	g.pump()
}

func TestJoinerCopiesOnlyInItsTurns(t *testing.T) {
	g := joining(t, 1)
	asked := pacedJoiner(g)
	reads := g.readsOf(1)
	g.configure(config(2, []int{1, 2}, 3))
	g.pass(5 * chain.Second)
	require.Zero(t, *reads)
	require.NoError(t, g.put(0, 2, 50, 1000))
	require.Equal(t, []int{0, 1, 2}, g.has(50, 1000), "new chunks need no turn")

	g.giveTurns(asked, 600)
	g.pass(5 * chain.Second)
	require.Len(t, g.nodes[2].open[cid(10)].bytes, 600)
	require.Equal(t, 1, *reads, "a copy that waits repeats no request")
	g.giveTurns(asked, 600)
	require.Equal(t, []int{0, 1, 2}, g.has(10, 1000))
	require.Empty(t, asked)
	require.True(t, g.reported(2, 2))
}

// A source of an older release ignores MsgFetch.Until.
func TestPacedJoinerTakesMoreThanItRequested(t *testing.T) {
	const size = 3 * chain.MaxFrame
	g := joining(t, 0)
	require.NoError(t, g.put(0, 1, 10, size))
	asked := pacedJoiner(g)
	reads := g.readsOf(1)
	g.onEvent = func(n *node, ev Event) bool {
		read, ok := ev.(ChunkRead)
		if ok {
			read.Offset, read.Bytes = 0, n.sealed[cid(10)].bytes
			g.step(n, read)
		}
		return ok
	}
	g.configure(config(2, []int{1, 2}, 3))
	g.giveTurns(asked, chain.MaxFrame)
	require.Equal(t, []int{0, 1, 2}, g.has(10, size))
	require.Equal(t, 1, *reads)
	require.Empty(t, asked)
}

func TestStoppedCopiesEndTheirTurns(t *testing.T) {
	g := joining(t, 2)
	asked := pacedJoiner(g)
	g.configure(config(2, []int{1, 2}, 3))
	g.giveTurns(asked, 600)
	require.Len(t, asked, 2)
	require.NoError(t, g.remove(0, 10))
	require.Len(t, asked, 1)
	g.configure(config(3, []int{1, 2}))
	require.Empty(t, asked)
}

func TestOnlyAJoinerThatIsOlderThanItsStreamMayHaveExtraChunks(t *testing.T) {
	g := joining(t, 4)
	asked := pacedJoiner(g)
	g.configure(config(2, []int{1, 2}, 3))
	require.NoError(t, g.put(0, 2, 50, 1000)) // on the second page
	require.False(t, g.nodes[2].r.MayHaveExtraChunks())
	g.restart(1)
	g.pass(chain.Second)
	require.True(t, g.nodes[2].r.MayHaveExtraChunks(), "it may have missed removals between the streams")
	for len(g.has(12, 1000)) < 3 {
		require.True(t, g.nodes[2].r.MayHaveExtraChunks())
		g.step(g.nodes[2], Turn{ID: slices.Min(slices.Collect(maps.Keys(asked))), Bytes: 1000})
		g.pump()
	}
	// Regression: after a restart, the status could not count the chain until its last chunk was copied.
	require.Equal(t, []int{0, 1}, g.has(13, 1000))
	require.False(t, g.nodes[2].r.MayHaveExtraChunks(), "it has compared all its chunks")
	g.giveTurns(asked, 1000)
	require.False(t, g.nodes[2].r.MayHaveExtraChunks())
}

func TestAJoinerMayHaveExtraChunksUntilItsLastPage(t *testing.T) {
	g := joining(t, 7)
	g.configure(config(2, []int{1, 2}, 3))
	g.pass(chain.Second)
	require.Equal(t, []int{0, 1, 2}, g.has(16, 1000))
	stopAfterPages(g, 1)
	loseLaterPages := g.lose
	g.lose = func(e chain.Envelope) bool { return e.To == g.nodes[2].id && loseLaterPages(e) } // the source's review needs its pages
	g.restart(1)
	g.pass(chain.Second)
	require.True(t, g.nodes[2].r.MayHaveExtraChunks(), "it has compared three of its seven chunks")
}
