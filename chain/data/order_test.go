package data

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// orderedJoiner lets the third node ask for a pass. It returns the requests that reach the driver of the second one.
func orderedJoiner(g *rig) *[]ListInDiskOrder {
	var asked []ListInDiskOrder
	g.nodes[2].r.cfg.MinOrdered = 2
	g.onEffect = func(_ *node, e Effect) {
		if list, ok := e.(ListInDiskOrder); ok {
			asked = append(asked, list)
		}
	}
	return &asked
}

// givePage answers the newest request of a pass.
func (g *rig) givePage(asked *[]ListInDiskOrder, page Listed) {
	page.ID = (*asked)[len(*asked)-1].ID
	g.step(g.nodes[1], page)
	g.pump()
}

func TestTheScanCompletesWhatAPassLeaves(t *testing.T) {
	g := joining(t, 5)
	asked := orderedJoiner(g)
	reads := g.readsOf(1)
	g.configure(config(2, []int{1, 2}, 3))
	require.Zero(t, *reads, "the scan waits for the pass")

	source := g.nodes[1].sealed
	removed := source[cid(12)].info
	require.NoError(t, g.remove(0, 12))
	g.givePage(asked, Listed{Chunks: []Chunk{source[cid(14)].info, removed}, More: true, Reached: 7})
	require.Len(t, g.nodes[2].sealed, 1)
	require.EqualValues(t, 7, (*asked)[1].From)
	require.False(t, g.reported(2, 2))

	state, err := UnmarshalState(MarshalState(g.nodes[2].state))
	require.NoError(t, err)
	require.EqualValues(t, 7, state.PassedTo)

	g.givePage(asked, Listed{})
	require.Len(t, g.nodes[2].sealed, 4)
	require.Empty(t, g.nodes[2].quarantined)
	require.Equal(t, 5, *reads, "each chunk is requested once")
	require.Zero(t, g.nodes[2].state.PassedTo)
	require.True(t, g.reported(2, 2))
}

func TestASourceOfAnOlderReleaseGivesNoPass(t *testing.T) {
	g := joining(t, 5)
	asked, ignored := orderedJoiner(g), 0
	g.lose = func(env chain.Envelope) bool {
		datagram, _ := env.Msg.(Datagram)
		list, _ := datagram.Body.(MsgList)
		if !list.InDiskOrder {
			return false
		}
		ignored++
		list.InDiskOrder = false
		datagram.Body = list
		env.Msg = datagram
		g.step(g.nodes[1], Deliver{Env: env})
		return true
	}
	g.configure(config(2, []int{1, 2}, 3))
	require.Equal(t, 1, ignored)
	require.Empty(t, *asked)
	require.Len(t, g.nodes[2].sealed, 5)
	require.True(t, g.reported(2, 2))
}

func TestAFullJoinerEndsItsPass(t *testing.T) {
	g := joining(t, 5)
	asked := orderedJoiner(g)
	g.configure(config(2, []int{1, 2}, 3))
	g.nodes[2].full = true
	g.givePage(asked, Listed{Chunks: []Chunk{g.nodes[1].sealed[cid(14)].info}, More: true})
	g.nodes[2].full = false
	g.pass(5 * chain.Second)
	require.Len(t, *asked, 1)
	require.True(t, g.reported(2, 2))
}
