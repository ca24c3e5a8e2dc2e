package state

import (
	"math/rand/v2"
	"testing"

	"catena/chain"
	"catena/chain/chaintest"

	"github.com/stretchr/testify/require"
)

// TestTheSimulatedMasterMakesWhatThisOneDoes makes random changes to an index chain. The
// simulator and the explorer test the chains only under the configurations of their own simulated
// master. So that one must make every change that is possible here, for the same reports.
func TestTheSimulatedMasterMakesWhatThisOneDoes(t *testing.T) {
	made := map[ChangeKind]int{}
	late := 0
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		l := newLab(t, 3, chain.KindIndex)
		l.must(Command{Feature: &SetFeature{Level: chain.FeatureRotate}})
		sim := &chaintest.Master{Config: l.cfg().Clone(), History: []chain.Config{l.cfg().Clone()}}
		for range 100 {
			kind := []ChangeKind{ChangeRemove, ChangeJoin, ChangePromote, ChangeSettle, ChangeRotate}[rng.IntN(5)]
			if rng.IntN(30) == 0 {
				kind = ChangeRestart
			}
			if kind == ChangeJoin && len(l.cfg().Serving) > int(l.cfg().Factor) {
				continue // the planner adds one member above the factor, not two
			}
			now := l.cfg().Epoch
			reported := chain.Epoch{N: now.N - min(now.N-1, rng.Uint64N(4))}
			r := l.anyReplica(rng)
			if l.try(ChangeChain{Kind: kind, Replicas: []chain.ReplicaID{r}, Reported: reported, Reason: "test"}) != nil {
				continue
			}
			made[kind]++
			if kind == ChangeSettle && reported != now {
				late++
			}
			require.True(t, simulate(sim, kind, r, reported), "seed %d: %s %s, reported in %s", seed, kind, r, reported)
			require.Equal(t, l.cfg().Serving, sim.Config.Serving)
			require.Equal(t, l.cfg().Syncing, sim.Config.Syncing)
			require.Equal(t, l.cfg().Epoch, sim.Config.Epoch)
			require.ElementsMatch(t, l.cfg().Settled, sim.Config.Settled)
			require.ElementsMatch(t, l.cfg().Recoverable, sim.Config.Recoverable)
		}
	}
	require.Len(t, made, 6)
	t.Logf("%v, %d settled by reports of older epochs", made, late)
	require.Greater(t, late, 5)
}

// anyReplica returns a member of the chain, or the replica as which a store would join.
func (l *lab) anyReplica(rng *rand.Rand) chain.ReplicaID {
	store := sid(1 + rng.IntN(5))
	for _, r := range append(l.cfg().Clone().Serving, l.cfg().Syncing...) {
		if r.Store == store {
			return r
		}
	}
	return l.st.Chain(l.id).joiner(store)
}

func simulate(m *chaintest.Master, kind ChangeKind, r chain.ReplicaID, reported chain.Epoch) bool {
	switch kind {
	case ChangeRemove:
		return m.Remove(r)
	case ChangeJoin:
		return m.Join(r)
	case ChangePromote:
		return m.Promote(reported, r)
	case ChangeSettle:
		return m.Settle(reported, r)
	case ChangeRotate:
		return m.Rotate(r)
	}
	return m.Restart(r)
}
