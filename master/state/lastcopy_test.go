package state

import (
	"maps"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// planWithWitness applies plans until nothing is left to change. No joiner gets in sync.
func (s *sim) planWithWitness() {
	for range 10 {
		obs := s.observed(nil)
		obs.HasWitness = true
		cmds := Next(s.st, obs)
		if len(cmds) == 0 {
			return
		}
		for _, cmd := range cmds {
			s.apply(cmd)
		}
	}
	require.Fail(s.t, "the plan does not end", s.plan())
}

func TestOneWorkingMemberWithAWitness(t *testing.T) {
	for name, c := range map[string]struct {
		stores           int
		feature          uint32
		writes, hasReads bool
	}{
		"a mirror goes on":                {stores: 2, feature: chain.FeatureRecovery, writes: true, hasReads: true},
		"the last of three serves reads":  {stores: 3, feature: chain.FeatureRecovery, hasReads: true},
		"nothing changes below the level": {stores: 3, feature: chain.FeatureRecovery - 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := scene(t, c.stores, uint8(c.stores))
			s.st.Feature = c.feature
			for id := 2; id <= c.stores; id++ {
				s.set(id, Health{Reason: "missing"})
			}
			s.planWithWitness()
			for _, ch := range s.st.Chains {
				cfg := &ch.Config
				require.Equal(t, c.hasReads, cfg.IsSoleCopy())
				require.Equal(t, c.writes, cfg.IsSoleCopy() && cfg.Writable())
			}
			for id := 2; id <= c.stores; id++ {
				s.set(id, Health{Alive: true})
			}
			s.settleDown()
			for _, ch := range s.st.Chains {
				require.Len(t, ch.Config.Recoverable, c.stores)
				require.EqualValues(t, 2, ch.Config.MinAck)
				for _, r := range ch.Config.Serving {
					require.EqualValues(t, 1, r.Incarnation, "a store returns with its rows")
				}
			}
		})
	}
}

// sceneWithSpare returns a server with one store more than its factor, and with chains of a size. It returns a chain of a kind, which
// has lost all members but its head. The planner has not run since.
func sceneWithSpare(t *testing.T, factor uint8, kind chain.Kind, size int64) (s *sim, id chain.ChainID, lost []chain.ReplicaID) {
	s = newSim(t, int(factor)+1, factor)
	s.useOneHost()
	s.st.Feature, s.dataChains = chain.FeatureRecovery, 8
	s.settleDown()
	s.sizes = map[chain.ChainID]int64{}
	for _, c := range s.st.Chains {
		s.sizes[c.Config.Chain] = size
		if c.Config.Kind == kind {
			id = c.Config.Chain
		}
	}
	lost = s.cfg(id).Serving[1:]
	for _, r := range lost {
		s.set(int(r.Store[0]), Health{Reason: "missing"})
	}
	return s, id, lost
}

func TestTheLastCopyWaitsForASpareStore(t *testing.T) {
	const small, large = 1 << 20, 4 << 30
	for name, c := range map[string]struct {
		factor       uint8
		kind         chain.Kind
		size, waited int64
		isSoleCopy   bool
		minAck       uint8
	}{
		"a small tablet waits":                 {factor: 3, kind: chain.KindIndex, size: small, minAck: 2},
		"its reads do not wait for long":       {factor: 3, kind: chain.KindIndex, size: small, waited: maxReadPause, isSoleCopy: true, minAck: 2},
		"a large tablet serves reads at once":  {factor: 3, kind: chain.KindIndex, size: large, isSoleCopy: true, minAck: 2},
		"a data chain serves reads anyway":     {factor: 3, kind: chain.KindData, size: large, waited: 60 * chain.Second, minAck: 2},
		"factor 2: a small tablet waits":       {factor: 2, kind: chain.KindIndex, size: small, minAck: 2},
		"factor 2: reads return before writes": {factor: 2, kind: chain.KindIndex, size: small, waited: maxReadPause, isSoleCopy: true, minAck: 2},
		"factor 2: the copy does not end":      {factor: 2, kind: chain.KindIndex, size: small, waited: 60 * chain.Second, isSoleCopy: true, minAck: 1},
		"factor 2: a large tablet goes on":     {factor: 2, kind: chain.KindIndex, size: large, isSoleCopy: true, minAck: 1},
		"factor 2: other chains take the data": {factor: 2, kind: chain.KindData, size: large, waited: 60 * chain.Second, minAck: 2},
	} {
		t.Run(name, func(t *testing.T) {
			s, id, _ := sceneWithSpare(t, c.factor, c.kind, c.size)
			s.planWithWitness()
			s.now = s.now.Add(c.waited)
			s.planWithWitness()
			require.Equal(t, c.isSoleCopy, s.cfg(id).IsSoleCopy())
			require.Equal(t, c.minAck, s.cfg(id).MinAck)
			require.Len(t, s.cfg(id).Syncing, 1, "the chain does not wait for the lost stores")
		})
	}
}

func TestADataChainTakesSingleCopiesIfAllOthersAreFullOrDegraded(t *testing.T) {
	s, id, _ := sceneWithSpare(t, 2, chain.KindData, 4<<30)
	s.set(int(s.cfg(id).Head().Store[0]), Health{Alive: true, Full: true})
	s.planWithWitness()
	require.EqualValues(t, 1, s.cfg(id).MinAck)
}

func TestAStoreThatIsBeingOpenedMayBeASpare(t *testing.T) {
	s, id, _ := sceneWithSpare(t, 2, chain.KindIndex, 0)
	maps.DeleteFunc(s.obs, func(store chain.StoreID, _ Health) bool { return !s.st.Chain(id).HasMember(store) })
	s.planWithWitness()
	require.EqualValues(t, 2, s.cfg(id).MinAck)
	s.now = s.now.Add(DefaultLimits().Patience)
	s.planWithWitness()
	require.EqualValues(t, 1, s.cfg(id).MinAck)
}

func TestACopyThatReturnsWhileASpareIsFilled(t *testing.T) {
	for _, survivorIsLost := range []bool{false, true} {
		s, id, lost := sceneWithSpare(t, 3, chain.KindData, 4<<30)
		s.planWithWitness()
		if survivorIsLost {
			s.set(int(s.cfg(id).Head().Store[0]), Health{Broken: true})
		}
		s.set(int(lost[0].Store[0]), Health{Alive: true})
		s.planWithWitness()
		require.True(t, s.cfg(id).Member(lost[0]), "it keeps its rows, and needs no force\n%s", dump(s.st))
		require.Equal(t, survivorIsLost, s.cfg(id).Head() == lost[0])
	}
}

func TestOnlyTheOnlyMemberCanBecomeTheSoleCopy(t *testing.T) {
	s := scene(t, 3, 3)
	cfg := s.cfg(1)
	narrow := &ChangeChain{Chain: 1, Expect: cfg.Epoch, Kind: ChangeNarrow, Replicas: cfg.Serving[:1]}
	s.st.Feature = chain.FeatureRecovery - 1
	require.ErrorIs(t, s.st.change(narrow), ErrNeedsUpgrade)
	s.st.Feature = chain.FeatureRecovery
	require.ErrorContains(t, s.st.change(narrow), "is not the only member")
}
