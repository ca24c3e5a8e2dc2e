package observer

import (
	"testing"

	"catena/chain"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// A store counted as having room for more replicas before it had reported the space of the last ones.
func TestSizesWaitForReportsOnTheNewestEpoch(t *testing.T) {
	cfg := chain.Config{Chain: 7, Epoch: chain.Epoch{N: 2}}
	for i := 1; i <= 3; i++ {
		cfg.Serving = append(cfg.Serving, chain.ReplicaID{Store: chain.StoreID{byte(i)}, Incarnation: 1})
	}
	st := &state.State{Chains: []*state.Chain{{Config: cfg}}}
	o := New(Config{Limits: &state.Limits{}, Now: func() chain.Instant { return 1 }, Wake: func() {}})
	report := func(i int, epoch uint64, sizes map[chain.ChainID]int64) map[chain.ChainID]int64 {
		o.Alive(chain.StoreID{byte(i)}, state.Health{}, sizes, []Replica{{Chain: 7, Incarnation: 1, Epoch: chain.Epoch{N: epoch}}})
		return o.Observed(st).Sizes
	}
	require.Empty(t, report(3, 2, nil))
	require.Empty(t, report(1, 2, map[chain.ChainID]int64{7: 400}))
	require.Empty(t, report(2, 2, map[chain.ChainID]int64{7: 500}), "a store that has measured nothing")
	require.Empty(t, report(3, 1, map[chain.ChainID]int64{7: 0}), "an older epoch")
	require.Equal(t, map[chain.ChainID]int64{7: 500}, report(3, 2, map[chain.ChainID]int64{7: 0}), "the new member was not measured")
	require.Equal(t, map[chain.ChainID]int64{7: 500}, report(2, 2, nil), "a store that has just removed another replica")
	require.True(t, o.stores[chain.StoreID{2}].health.Measuring)

	o.Alive(chain.StoreID{2}, state.Health{}, map[chain.ChainID]int64{7: 500}, []Replica{{Chain: 7, Incarnation: 1, Epoch: cfg.Epoch, LacksChunks: true}})
	obs := o.Observed(st)
	require.Equal(t, map[chain.ChainID]int64{7: 500}, obs.Sizes)
	require.Equal(t, map[chain.ChainID]bool{7: true}, obs.LackChunks)
	require.Zero(t, o.epoch(7, cfg.Serving[1]), "the chain is not fully replicated")
}

// Regression: a tablet kept its size from before a split for as long as a former member kept its copy.
func TestAFormerMemberDoesNotSetTheSizeOfATablet(t *testing.T) {
	st := &state.State{
		Tablets: []chain.Tablet{{Chain: 1}},
		Chains:  []*state.Chain{{Config: chain.Config{Chain: 1, Serving: []chain.ReplicaID{{Store: chain.StoreID{1}}}}}},
	}
	o := New(Config{Limits: &state.Limits{}, Now: func() chain.Instant { return 1 }, Wake: func() {}})
	report := func(store byte, sizes map[chain.ChainID]int64) [2]int64 {
		o.Alive(chain.StoreID{store}, state.Health{}, sizes, nil)
		obs := o.Observed(st)
		return [2]int64{obs.Estimates[1], obs.Stores[chain.StoreID{store}].Leaving}
	}
	require.Equal(t, [2]int64{100, 100}, report(2, map[chain.ChainID]int64{1: 100}), "no member has reported")
	require.Equal(t, [2]int64{50, 0}, report(1, map[chain.ChainID]int64{1: 50}))
	require.Equal(t, [2]int64{50, 0}, report(2, map[chain.ChainID]int64{}))
}

func TestOnlyTheGrowthOfAJoinerCountsAsProgress(t *testing.T) {
	member, joiner := chain.StoreID{1}, chain.StoreID{2}
	cfg := chain.Config{Chain: 7, Serving: []chain.ReplicaID{{Store: member}}, Syncing: []chain.ReplicaID{{Store: joiner}}}
	st := &state.State{Chains: []*state.Chain{{Config: cfg}}}
	var now chain.Instant
	o := New(Config{Limits: &state.Limits{}, Now: func() chain.Instant { return now }, Wake: func() {}})
	report := func(store chain.StoreID, size int64) chain.Instant {
		now++
		o.Alive(store, state.Health{}, map[chain.ChainID]int64{7: size}, nil)
		return o.Observed(st).JoinerGrewAt[7]
	}
	require.Zero(t, report(joiner, 0))
	require.EqualValues(t, 2, report(joiner, 10))
	require.EqualValues(t, 2, report(joiner, 10))
	require.EqualValues(t, 2, report(member, 99))
	require.EqualValues(t, 5, report(joiner, 20))
}

// Regression: a scrape of the metrics, whose state was a moment old, dropped the reports about new joiners.
func TestAnOlderStateDropsNoReportOfALaterEpoch(t *testing.T) {
	tail, joiner := chain.ReplicaID{Store: chain.StoreID{1}, Incarnation: 1}, chain.ReplicaID{Store: chain.StoreID{2}, Incarnation: 1}
	at := func(epoch uint64, syncing ...chain.ReplicaID) *state.State {
		cfg := chain.Config{Chain: 7, Epoch: chain.Epoch{N: epoch}, Serving: []chain.ReplicaID{tail}, Syncing: syncing}
		return &state.State{Chains: []*state.Chain{{Config: cfg}}}
	}
	o := New(Config{Limits: &state.Limits{}, Now: func() chain.Instant { return 1 }, Wake: func() {}})
	r := chain.Report{Kind: chain.ReportInSync, Chain: 7, Epoch: chain.Epoch{N: 2}, From: tail, Replica: joiner}
	o.Report(r)
	require.Empty(t, o.Observed(at(1)).Reports)
	require.Equal(t, []chain.Report{r}, o.Observed(at(2, joiner)).Reports)
	require.Empty(t, o.Observed(at(3)).Reports)
	require.Empty(t, o.reports)
}
