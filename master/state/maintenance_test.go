package state

import (
	"fmt"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

func TestMaintenanceCoversTheNodesOfAHostForItsTime(t *testing.T) {
	const from = 1_800_000_000_000
	st := &State{Nodes: []chain.Node{{ID: sid(1), Host: "a"}, {ID: sid(2), Host: "a"}, {ID: sid(3), Host: "b"}}}
	st.Maintenance = Maintenance{Host: "a", FromMs: from, ForMs: 9000}.replaceIn(st.Maintenance)
	st.Maintenance = Maintenance{Host: "a", FromMs: from, ForMs: 2000}.replaceIn(st.Maintenance)
	require.Equal(t, map[chain.NodeID]int64{sid(1): chain.Second, sid(2): chain.Second}, st.MaintenanceLeft(from+1000))
	require.Empty(t, st.MaintenanceLeft(from+2000))
	require.NotEmpty(t, st.MaintenanceLeft(from-60_000), "the next leader's clock is a minute behind")
	require.Empty(t, st.MaintenanceLeft(from-maxWaitMs), "the last leader's clock was a month ahead")
}

func TestAStopCountsOnlyOnCompleteCopies(t *testing.T) {
	st := fresh(t, 3, 1, 1)
	for i, s := range st.Stores {
		s.Node, st.Nodes = s.ID, append(st.Nodes, chain.Node{ID: s.ID, Host: fmt.Sprint("h", i+1)})
	}
	lacking := map[chain.StoreID]bool{}
	by := Confirm{
		Down: func(chain.StoreID) bool { return false }, Stopped: func(chain.ChainID, chain.ReplicaID) bool { return false },
		Installed: func(_ chain.ChainID, r chain.ReplicaID) chain.Epoch {
			return chain.Epoch{N: uint64(oneIf(!lacking[r.Store]))}
		},
	}
	require.Equal(t, StopEffect{Chains: 3}, st.EffectOfStop("h1", nil, by))
	require.Equal(t, StopEffect{Chains: 3, Unwritable: 3}, st.EffectOfStop("h1", []chain.NodeID{sid(2)}, by))
	lacking[sid(2)], st.Chains[0].Damaged = true, []chain.ReplicaID{rep(3, 1)}
	require.Equal(t, StopEffect{Chains: 3, Unreadable: 1}, st.EffectOfStop("h1", nil, by))
}
