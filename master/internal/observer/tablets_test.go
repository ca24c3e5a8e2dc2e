package observer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/master/state"
)

// Regression: a tablet whose load hovered around the busy rate moved back and forth.
func TestATabletStaysBusyUntilItsLoadHalves(t *testing.T) {
	member := chain.ReplicaID{Store: chain.StoreID{1}, Incarnation: 1}
	st := &state.State{
		Tablets: []chain.Tablet{{Chain: 1}},
		Chains:  []*state.Chain{{Config: chain.Config{Chain: 1, Serving: []chain.ReplicaID{member}}}},
	}
	var o Observer
	isBusyAfter := func(stats *chain.TabletStats) bool {
		o.installed = perChain[Replica]{1: {{&observedStore{id: member.Store}, Replica{Incarnation: member.Incarnation, Tablet: stats}}}}
		return o.tabletLoads(st)[1].IsBusy()
	}
	require.False(t, isBusyAfter(&chain.TabletStats{Writes: 99}))
	require.True(t, isBusyAfter(&chain.TabletStats{Writes: 100}))
	require.True(t, isBusyAfter(&chain.TabletStats{Writes: 50}))
	require.True(t, isBusyAfter(nil), "it is being measured again")
	require.True(t, isBusyAfter(&chain.TabletStats{Writes: 50}))
	require.False(t, isBusyAfter(&chain.TabletStats{Writes: 49}))
	require.False(t, isBusyAfter(&chain.TabletStats{Writes: 99}))
}
