package state

import (
	"fmt"
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// grownCluster begins with one store and 30 GiB in three chains, and then gets a store with 100 GiB on each of the given hosts.
func grownCluster(t *testing.T, in Init, hosts ...string) (*State, Observed) {
	st, obs := &State{}, Observed{Stores: map[chain.StoreID]Health{}, Sizes: map[chain.ChainID]int64{1: 10 << 30, 2: 10 << 30, 3: 10 << 30}}
	for i, host := range append([]string{"a"}, hosts...) {
		s := NewStore{ID: sid(i + 1), Domain: [4]string{2: host, 3: fmt.Sprint(i)}}
		cmd := Command{AddStore: &AddStore{Store: s}}
		if i == 0 {
			in.Cluster, in.Stores, in.Tablets, in.DataChains = chain.ClusterID{1}, []NewStore{s}, 1, 1
			cmd = Command{Init: &in}
		}
		require.NoError(t, st.execute(cmd))
		obs.Stores[s.ID] = Health{Alive: true, Free: 100 << 30}
	}
	return st, obs
}

func plansGrowth(st *State, obs Observed) bool {
	return slices.ContainsFunc(Next(st, obs), func(c Command) bool { return c.Factor != nil })
}

func TestWhenTheFactorGrows(t *testing.T) {
	health := func(h Health, stores ...int) func(*State, Observed) {
		return func(_ *State, obs Observed) {
			for _, n := range stores {
				obs.Stores[sid(n)] = h
			}
		}
	}
	three, small := []string{"b", "c"}, Health{Alive: true, Free: 32 << 30}
	for name, tc := range map[string]struct {
		hosts  []string
		change func(*State, Observed)
		want   string
	}{
		"three hosts":       {three, health(small), "itself now"},
		"two hosts":         {[]string{"b", "b"}, health(small), "(now 2)"},
		"an absent host":    {three, health(Health{}, 3), "(now 2)"},
		"maintenance":       {three, health(Health{Alive: true, MaintenanceLeft: 1}, 3), "(now 2)"},
		"a drained host":    {three, func(st *State, _ Observed) { st.Stores[2].Intent = chain.IntentDrain }, "(now 2)"},
		"stopped moves":     {three, func(st *State, _ Observed) { st.Paused = true }, "plan resume"},
		"an unknown size":   {three, func(_ *State, obs Observed) { delete(obs.Sizes, 2) }, "reported the size of their data"},
		"no spare space":    {three, health(small, 3), "30720 MiB"},
		"a full first host": {three, health(Health{Alive: true, Full: true}, 1), "itself now"},
		"two small hosts":   {[]string{"b", "c", "d"}, health(small, 3, 4), "itself now"},
		"two small disks":   {[]string{"b", "c", "c"}, health(small, 3, 4), "itself now"},
		"stores on one disk": {[]string{"b", "c", "c"}, func(st *State, obs Observed) {
			st.Stores[3].Domain = st.Stores[2].Domain
			health(small, 3, 4)(st, obs)
		}, "free space"},
	} {
		st, obs := grownCluster(t, Init{Feature: chain.FeatureRepair}, tc.hosts...)
		tc.change(st, obs)
		require.Contains(t, st.FactorGrowth(&obs), tc.want, name)
		require.Equal(t, tc.want == "itself now", plansGrowth(st, obs), name)
	}
}

func TestAChosenOrInheritedFactorStays(t *testing.T) {
	for name, tc := range map[string]struct {
		init Init
		then Command
	}{
		"chosen at the start": {Init{Feature: chain.FeatureRepair, Factor: 1}, Command{Pause: new(false)}},
		"confirmed":           {Init{Feature: chain.FeatureRepair}, Command{Factor: &SetFactor{Expect: 1, Factor: 1}}},
		"an earlier release":  {Init{Feature: chain.FeatureCoding}, Command{Feature: &SetFeature{Level: chain.FeatureRepair}}},
	} {
		st, obs := grownCluster(t, tc.init, "b", "c")
		require.NoError(t, st.execute(tc.then), name)
		require.False(t, plansGrowth(st, obs), name)
		require.Error(t, st.execute(Command{Factor: &SetFactor{Expect: 1, Factor: 3, Automatic: true}}), "%s: planned before the choice", name)
	}
}

func TestAnOperatorMayAskForTheFactorThatWasJustReached(t *testing.T) {
	st, _ := grownCluster(t, Init{Feature: chain.FeatureRepair}, "b", "c")
	require.NoError(t, st.execute(Command{Factor: &SetFactor{Expect: 1, Factor: 3, Automatic: true}}))
	require.NoError(t, st.execute(Command{Factor: &SetFactor{Expect: 1, Factor: 3}}))
	require.Error(t, st.execute(Command{Factor: &SetFactor{Expect: 1, Factor: 2}}), "that would now remove copies")
}
