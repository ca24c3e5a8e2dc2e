package state

import (
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

func isDataChain(c *Chain) bool { return c.Config.Kind == chain.KindData }

// headedByOneHost returns three hosts, of which the first heads all data chains.
func headedByOneHost(t *testing.T) *fleet {
	f := newFleet(t, 3*disksPerHost, chain.Code{})
	for _, c := range f.st.chains().where(isDataChain) {
		for cfg := c.Config; !slices.Contains(firstHost(), cfg.Head().Store); cfg = f.st.Chain(cfg.Chain).Config {
			f.execute(Command{Change: &ChangeChain{Kind: ChangeRotate, Choice: true, Chain: cfg.Chain, Expect: cfg.Epoch, Replicas: []chain.ReplicaID{cfg.Tail()}}})
		}
	}
	return f
}

func TestHeadsSpreadOverTheHosts(t *testing.T) {
	f := headedByOneHost(t)
	chains := f.st.CountChains(chain.KindData)
	for round, cmds := 0, Next(f.st, f.obs); len(cmds) > 0; round, cmds = round+1, Next(f.st, f.obs) {
		require.Less(t, round, chains, "the rotations do not end")
		require.Len(t, cmds, 1, "a host takes part in one rotation at a time")
		require.Equal(t, ChangeRotate, cmds[0].Change.Kind)
		f.execute(cmds...)
	}
	heads := map[string]int{}
	for _, c := range f.st.chains().where(isDataChain) {
		heads[f.st.Store(c.Config.Head().Store).Domain[hostLevel]]++
	}
	for host, n := range heads {
		require.InEpsilon(t, chains/3, n, 0.25, host)
	}
}

func TestHeadsStayWhileTheClusterIsDisturbed(t *testing.T) {
	for name, disturb := range map[string]func(*fleet){
		"old feature level": func(f *fleet) { f.st.Feature = chain.FeatureRepair - 1 },
		"stopped moves":     func(f *fleet) { f.st.Paused = true },
		"recent eviction":   func(f *fleet) { f.obs.Evictions = []Eviction{{}} },
		"unconfirmed epoch": func(f *fleet) { delete(f.obs.Sizes, f.st.Chains[0].Config.Chain) },
	} {
		f := headedByOneHost(t)
		disturb(f)
		require.Empty(t, Next(f.st, f.obs), name)
	}
}

func TestARollingRestartWaitsForNoRotations(t *testing.T) {
	f := newFleet(t, 3*disksPerHost, chain.Code{})
	for _, isAlive := range []bool{false, true} {
		f.setAlive(isAlive, firstHost()...)
		f.settle()
	}
	f.obs.Now = f.obs.Now.Add(spreadHeadsAfter - 1)
	require.True(t, Explain(f.st, f.obs).Balanced)
	f.obs.Now = f.obs.Now.Add(1)
	require.Contains(t, Describe(Next(f.st, f.obs)), spreadsHeads)
}
