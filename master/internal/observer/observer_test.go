package observer

import (
	"testing"

	"catena/chain"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// `catena status` recommended to force a replica that had left its chain because its rows were lost.
func TestALostReplicaStaysLostAfterItHasLeft(t *testing.T) {
	lost, other := chain.ReplicaID{Store: chain.StoreID{1}, Incarnation: 1}, chain.ReplicaID{Store: chain.StoreID{2}, Incarnation: 1}
	c := &state.Chain{Config: chain.Config{Chain: 7, Epoch: chain.Epoch{N: 2}, Serving: []chain.ReplicaID{other}}, Former: []state.Former{{Replica: lost, Void: true}}}
	o := New(Config{Now: func() chain.Instant { return 1 }, Limits: &state.Limits{}, Wake: func() {}})
	own := chain.Report{Kind: chain.ReportDiverged, Chain: 7, Epoch: chain.Epoch{N: 1}, From: lost, Replica: lost}
	o.Report(own)
	o.Report(chain.Report{Kind: chain.ReportDiverged, Chain: 7, Epoch: chain.Epoch{N: 1}, From: other, Replica: lost})
	require.Equal(t, []chain.Report{own}, o.Observed(&state.State{Chains: []*state.Chain{c}}).Reports)

	c.Former[0].Discarded = true
	require.Empty(t, o.Observed(&state.State{Chains: []*state.Chain{c}}).Reports, "its data is removed")
}
