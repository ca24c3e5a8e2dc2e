package state

import (
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// replacedChain returns a fleet with a chain of this kind whose head was away for too long, and is back. other is being filled in its place.
func replacedChain(t *testing.T, kind chain.Kind, level uint32) (f *fleet, id chain.ChainID, old, other chain.ReplicaID) {
	f = newFleet(t, 48, layouts[oneIf(kind == chain.KindCoded)])
	f.st.Feature, f.obs.Limits.Rebalance = level, false
	c := f.st.chains().where(func(c *Chain) bool { return c.Config.Kind == kind })[0]
	id, old = c.Config.Chain, c.Config.Head()
	f.setAlive(false, old.Store)
	f.obs.Now = f.obs.Now.Add(f.obs.Limits.ReplaceAfter)
	f.settle()
	f.setAlive(true, old.Store)
	other = f.newest(id)
	require.False(t, c.Config.Member(other))
	return f, id, old, other
}

func (f *fleet) newest(id chain.ChainID) chain.ReplicaID {
	cfg := &f.st.Chain(id).Config
	return slices.Concat(cfg.Syncing, []chain.ReplicaID{cfg.Tail()})[0]
}

func TestTheReplicaWithLessLeftToCopyWins(t *testing.T) {
	for _, kind := range []chain.Kind{chain.KindIndex, chain.KindData, chain.KindCoded} {
		for _, x := range []struct {
			oldHas, otherHas int64 // in percent
			returns          bool
		}{{99, 10, true}, {99, 80, kind != chain.KindIndex}, {50, 60, false}} {
			f, id, old, other := replacedChain(t, kind, chain.FeatureRepair)
			size := f.obs.Estimates[id]
			f.obs.Held[old.Store][id], f.obs.Held[other.Store][id] = size/100*x.oldHas, size/100*x.otherHas
			f.settle()
			require.Equal(t, x.returns, f.newest(id) == old, "%s %+v", kind, x)
			f.obs.Held[other.Store][id] = size - 1
			f.settle()
			require.Equal(t, x.returns, f.newest(id) == old, "a late measurement changes nothing: %s %+v", kind, x)
		}
	}
}

// Regression: the choice of a joiner rounded the lead away, so the one that had just been dropped joined again without end.
func TestASmallLeadEndsTheChanges(t *testing.T) {
	for _, size := range []int64{1, 1 << 9, 1 << 19, 1 << 29} {
		f, id, old, other := replacedChain(t, chain.KindIndex, chain.FeatureRepair)
		f.obs.Sizes[id], f.obs.Estimates[id], f.obs.Held[old.Store][id], f.obs.Held[other.Store][id] = size, size, size, 0
		f.st.Store(old.Store).Class, f.st.Store(other.Store).Class = chain.ClassHDD, chain.ClassSSD // other wins a tie

		// Within its backoff, the old store would be the only candidate.
		f.obs.Now = f.obs.Now.Add(4 * f.obs.Limits.Hold)
		f.settle()
		require.Equal(t, old, f.newest(id), "%d bytes", size)
	}
}

func TestAnUnfitStoreDoesNotTakeItsPlaceBack(t *testing.T) {
	for name, spoil := range map[string]func(*fleet, chain.StoreID, *Health){
		"full":     func(_ *fleet, _ chain.StoreID, h *Health) { h.Full, h.Free = true, 0 },
		"flapping": func(_ *fleet, _ chain.StoreID, h *Health) { h.Flaps = 2 },
		"drained": func(f *fleet, id chain.StoreID, _ *Health) {
			f.execute(Command{Intent: &SetIntent{Stores: []chain.StoreID{id}, Intent: chain.IntentDrain}})
		},
		"I/O error": func(f *fleet, id chain.StoreID, _ *Health) {
			f.execute(Command{SetStore: &SetStoreState{ID: id, Expect: chain.StoreFailed, State: chain.StoreFailed, Broken: true}})
		},
	} {
		for _, kind := range []chain.Kind{chain.KindData, chain.KindCoded} {
			f, id, old, other := replacedChain(t, kind, chain.FeatureRepair)
			h := f.obs.Stores[old.Store]
			spoil(f, old.Store, &h)
			f.obs.Stores[old.Store] = h
			f.settle()
			require.Equal(t, other, f.newest(id), "%s: %s", kind, name)
		}
	}
}

func TestAnEvictedMemberDoesNotInterruptTheJoiner(t *testing.T) {
	f, id, old, other := replacedChain(t, chain.KindData, chain.FeatureRepair)
	for _, f.obs.Evictions = range [][]Eviction{{{Chain: id, Store: old.Store, At: f.obs.Now}}, nil} {
		f.obs.Now = f.obs.Now.Add(f.obs.Limits.ReplaceAfter * 3 / 2)
		f.settle()
		require.Equal(t, other, f.newest(id))
	}
}

func TestAnUnfinishedCopyDoesNotEndTheNextWait(t *testing.T) {
	f, id, old, _ := replacedChain(t, chain.KindData, chain.FeatureRepair)
	f.repair()
	f.setAlive(false, old.Store)
	f.settle()
	require.Empty(t, f.st.Chain(id).Config.Syncing)
}

func TestADroppedJoinerDoesNotEndTheWaitForAMember(t *testing.T) {
	for _, hasServed := range []bool{false, true} {
		f, id, old, other := replacedChain(t, chain.KindIndex, chain.FeatureRepair)
		change := func(kind ChangeKind, r chain.ReplicaID) {
			f.execute(Command{Change: &ChangeChain{Chain: id, Expect: f.st.Chain(id).Config.Epoch, Kind: kind, Replicas: []chain.ReplicaID{r}, Void: kind == ChangeDrop}})
		}
		former := other
		if hasServed {
			f.obs.Held[other.Store][id], former = tabletBytes, old
		}
		f.repair()
		absent := f.st.Chain(id).Config.Head()
		f.setAlive(false, absent.Store)
		change(ChangeRemove, absent)
		change(ChangeJoin, former)
		change(ChangeDrop, former)
		f.settle()
		require.Len(t, f.st.Chain(id).Config.Serving, 2)
		require.Empty(t, f.st.Chain(id).Config.Syncing)
	}
}

func TestAPositionDoesNotReturnToLostOrDamagedShards(t *testing.T) {
	for _, kind := range []chain.ReportKind{chain.ReportDiverged, chain.ReportDamaged} {
		f := newFleet(t, 48, chain.DefaultCode)
		id := f.st.Groups(chain.DefaultCode)[0].Config.Chain
		old := f.newest(id)
		f.obs.Reports = []chain.Report{{Kind: kind, Chain: id, Epoch: f.st.Chain(id).Config.Epoch, From: old, Replica: old}}
		for range 3 {
			f.execute(Next(f.st, f.obs)...)
		}
		f.settle() // without the report, as after a restart of the masters
		require.NotEqual(t, old, f.newest(id))
	}
}

func TestOlderLevelsKeepTheirRulesForGroups(t *testing.T) {
	f, id, old, other := replacedChain(t, chain.KindCoded, chain.FeatureRepair-1)
	f.settle()
	c := f.st.Chain(id)
	require.Equal(t, other, c.Config.Head())
	require.Empty(t, c.Unfilled)
	require.Error(t, f.st.change(&ChangeChain{Chain: id, Expect: c.Config.Epoch, Kind: ChangeRebuild, Replicas: []chain.ReplicaID{old}}))
	require.Equal(t, 256, groupsFor(f.st.Feature, chain.DefaultCode, 600))
}

// The member is the one in the backup, but has yet to decode what it missed.
func TestRestoredMastersDoNotCompleteAReturn(t *testing.T) {
	for _, hasMap := range []bool{false, true} {
		s := withGroups(t, code21, 4)
		s.st.Feature = chain.FeatureRepair
		backup, old := s.st.Clone(), s.positions()[0]
		spare := s.st.Stores[slices.IndexFunc(s.st.Stores, func(x *Store) bool { return !old.HasMember(x.ID) && !s.st.chains().hasSiblingOn(old, x.ID) })]
		for _, r := range []chain.ReplicaID{{Store: spare.ID, Incarnation: old.Next}, old.Config.Head()} {
			s.decode()
			s.work()
			ch := ChangeChain{Chain: old.Config.Chain, Expect: s.cfg(old.Config.Chain).Epoch, Kind: ChangeRebuild, Replicas: []chain.ReplicaID{r}}
			require.NoError(t, s.try(Command{Change: &ch}))
		}
		survey := s.survey()
		survey.Stores[s.st.stores().index(spare.ID)].Replicas[old.Config.Chain] = old.Next // a former member
		if hasMap {
			survey = s.survey(int(spare.ID[0]))
			survey.Map = s.st.Map()
		}
		s.restore(backup, survey)
		require.Equal(t, []int{0}, s.pending())
	}
}

// checkShortcuts verifies that the planner misses nothing by skipping steady chains, and the stores that are not on a shortlist.
func (s *sim) checkShortcuts(reports []chain.Report) {
	p := newPlanner(s.st, s.observed(reports))
	for i := range p.cluster.chains {
		if c := p.cluster.chains[i].Chain; p.cluster.chains[i].isSteady {
			require.Nil(s.t, p.repairer.repair(c))
			require.Empty(s.t, p.explainer.waitReason(c))
		}
	}
	needed, optional := p.balancer.moveRules()
	t := p.balancer.newTargets(p.cluster.usableStores())
	for _, rule := range append(needed, optional...) {
		all := moveRule{func(t *targets, _ *chainView, _ *move) []*storeView { return t.all }, rule.why}
		for _, c := range p.balancer.movableChains() {
			if want, got := p.balancer.bestMove(c, t, all, false), p.balancer.bestMove(c, t, rule, false); want.from != got.from || want.to != got.to {
				require.Fail(s.t, "a shortlist lacks the best target", "chain %d: %s\n%s", c.Config.Chain, want.reason, dump(s.st))
			}
		}
	}
}
