package state

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/transport"
)

// keyIn returns an owner key inside the tablet with this index.
func (s *sim) keyIn(i int) []byte { return slices.Concat(s.st.Tablets[i].Start, []byte("m")) }

// withLoads returns observations in which some tablets, by index, have these statistics.
func (s *sim) withLoads(stats map[int]chain.TabletStats) Observed {
	obs := s.observed(nil)
	for i, stat := range stats {
		stat.Generation = s.st.Tablets[i].Generation
		put(&obs.Tablets, s.st.Tablets[i].Chain, TabletLoad{TabletStats: stat, Current: true})
	}
	return obs
}

func splitReports(c *Chain) (out []chain.Report) {
	for _, r := range c.Config.Serving {
		out = append(out, chain.Report{Kind: chain.ReportSplit, Chain: c.Config.Chain, Epoch: c.Config.Epoch, From: r, Replica: r, Child: c.Child})
	}
	return out
}

func TestAChildIsPublishedOnceAllMembersHaveIt(t *testing.T) {
	s := balanced(t, 3)
	large := s.withLoads(map[int]chain.TabletStats{1: {Bytes: gib, SizeKey: s.keyIn(1)}, 2: {Bytes: gib, SizeKey: s.keyIn(2)}})
	forecast := Predict(s.st, large)
	require.Equal(t, []string{"chain 2: split its tablet (it has 1024 MiB)", "chain 3: split its tablet (it has 1024 MiB)"}, forecast.Splits)
	require.Zero(t, forecast.NewChains)
	s.applyAll(Next(s.st, large))
	parent := s.st.Chain(2)
	require.Empty(t, Next(s.st, large), "the stores are in another split")
	require.True(t, Explain(s.st, large).Tablets[0].Splitting)
	require.Greater(t, s.st.nextChain(), parent.Child.Chain)

	reports := splitReports(parent)
	require.Empty(t, Next(s.st, s.observed(reports[:2])))
	overdue := s.observed(reports[:2])
	overdue.OverdueSplits = map[chain.ChainID]bool{2: true}
	require.Equal(t, parent.Config.Serving[2:], Next(s.st, overdue)[0].FinishSplit.Without)
	lost := overdue
	lost.Stores = maps.Clone(lost.Stores)
	lost.Stores[reports[0].From.Store], lost.Stores[reports[1].From.Store] = Health{Broken: true}, Health{Broken: true}
	require.NotContains(t, Describe(Next(s.st, lost)), "new chain", "only the third member has the rows now")
	overdue.Reports = reports[:1]
	require.Empty(t, Next(s.st, overdue))
	s.applyAll(Next(s.st, s.observed(reports)))
	require.NoError(t, s.st.Check())
	require.Equal(t, *parent.Child, s.st.Tablets[2])
	require.Equal(t, parent.Config.Serving, s.cfg(parent.Child.Chain).Recoverable)
	require.Empty(t, s.st.Map().Splits)
	require.Empty(t, Next(s.st, s.observed(reports)), "late reports change nothing")
}

func TestAMemberThatLeavesDuringASplitIsDiscardedFromTheChild(t *testing.T) {
	s := balanced(t, 3)
	require.NoError(t, s.st.beginSplit(&BeginSplit{Chain: 2, Generation: 1, Key: s.keyIn(1)}))
	old := s.st.Chain(2)
	remove := func(st *State) chain.Epoch {
		cfg := st.Chain(2).Config
		require.NoError(t, st.change(&ChangeChain{Chain: 2, Expect: cfg.Epoch, Kind: ChangeRemove, Replicas: cfg.Serving[:1]}))
		return cfg.Epoch.Next()
	}
	epoch, alone := remove(s.st), s.st.Clone()
	require.ErrorContains(t, alone.finishSplit(&FinishSplit{Chain: 2, Expect: remove(alone), Child: *old.Child}), "below min_ack")
	require.ErrorContains(t, s.st.finishSplit(&FinishSplit{Chain: 2, Expect: old.Config.Epoch, Child: *old.Child}), "is at epoch")
	require.NoError(t, s.st.finishSplit(&FinishSplit{Chain: 2, Expect: epoch, Child: *old.Child}))
	require.NoError(t, s.st.Check())
	require.Equal(t, old.Config.Serving[:1], s.st.Map().Discarded[old.Child.Chain])
	require.Equal(t, old.Next, s.st.Chain(old.Child.Chain).joiner(old.Config.Head().Store).Incarnation)
}

func TestStatusExplainsWhyALargeTabletDoesNotSplit(t *testing.T) {
	for want, change := range map[string]func(*sim){
		"catena upgrade": func(s *sim) { s.st.Feature = chain.FeatureGrowth },
		"has stopped":    func(s *sim) { s.st.Paused = true },
		"limit of 1024 tablets": func(s *sim) {
			for last := len(s.st.Tablets) - 1; last+1 < s.st.MaxTablets(); last++ {
				parent := s.st.Tablets[last]
				require.NoError(t, s.st.finishSplit(&FinishSplit{Chain: parent.Chain, Expect: s.cfg(parent.Chain).Epoch, Child: parent.Child(s.st.nextChain(), s.keyIn(last))}))
			}
		},
	} {
		s := balanced(t, 3)
		change(s)
		plan := Explain(s.st, s.withLoads(map[int]chain.TabletStats{1: {Bytes: gib << 20, SizeKey: s.keyIn(1)}}))
		require.Empty(t, plan.Commands)
		require.Contains(t, plan.Tablets[0].Next, want)
	}
}

// The children of a split begin on the same stores and in the same order.
func TestBusyTabletsGetTheirOwnHeadsAndTails(t *testing.T) {
	for _, stores := range []int{3, 6} {
		s := balanced(t, stores)
		busy := map[int]chain.TabletStats{1: {Writes: 600, Reads: 600}}
		for i := 1; i < stores; i++ {
			parent := s.st.Tablets[i]
			require.NoError(t, s.st.finishSplit(&FinishSplit{Chain: parent.Chain, Expect: s.cfg(parent.Chain).Epoch, Child: parent.Child(s.st.nextChain(), s.keyIn(i))}))
			busy[i+1] = busy[1]
		}
		r := newSimulation(s.st, s.withLoads(busy))
		for rounds := 0; r.step(); rounds++ {
			require.Less(t, rounds, 200, "the changes do not end")
		}
		after := newTraffic(r.st, &r.obs)
		for _, store := range r.st.Stores {
			require.EqualValues(t, 3*800, after.replicas[store.ID])
			require.InDelta(t, 1200, after.ends[store.ID], 600)
		}
		require.Empty(t, r.st.Map().Damaged)
	}
}

// Regression: the loss of one half blocked the restore of everything else.
func TestRestoreWithOneHalfOfASplit(t *testing.T) {
	s := balanced(t, 3)
	parent := s.st.Tablets[1]
	child := parent.Child(s.st.nextChain(), s.keyIn(1))
	for _, survey := range []Survey{
		{Tablets: []SurveyedTablet{{Tablet: parent.AfterSplit(&child)}}},
		{Tablets: []SurveyedTablet{{Tablet: child}}, Configs: []chain.Config{s.st.Chain(parent.Chain).newChild(child.Chain, nil).Config}},
	} {
		survey.Missing = []chain.StoreID{sid(9)}
		found := Collect(s.st, []Survey{survey})
		require.True(t, slices.ContainsFunc(found.Awaited(), func(a Awaited) bool { return a.Store == sid(9) }), "it may have the other half")
		st, err := found.Adopt(1, chain.Node{})
		require.NoError(t, err)
		require.Equal(t, [][]byte{child.Start, child.End}, [][]byte{st.Tablets[1].End, st.Tablets[2].End})
	}
}

// Regression: two tablets chased each other's heads and tails.
func TestRotationsEnd(t *testing.T) {
	longtest.Skip(t)
	s, rng := balanced(t, 3), rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		busy := map[int]chain.TabletStats{}
		for range 3 {
			busy[1+rng.IntN(6)] = chain.TabletStats{Writes: 100 * rng.Int64N(10), Reads: 100 * rng.Int64N(10)}
		}
		for r, rounds := newSimulation(s.st, s.withLoads(busy)), 0; r.step(); rounds++ {
			require.Less(t, rounds, 20, busy)
		}
	}
}

// Regression: a tablet moved for its load in one measurement, and back for balance in the next.
func TestNoisyLoadsDoNotFlap(t *testing.T) {
	longtest.Skip(t)
	for _, rates := range [][]int64{{100, 100, 100, 100}, {110, 110, 50, 50, 50, 50, 50, 50}, {200, 120, 30, 30, 30, 15, 15, 15}} {
		for seed := range uint64(3) {
			s, rng := balanced(t, 8), rand.New(rand.NewPCG(seed, 2))
			tablets, last := rng.Perm(len(s.st.Tablets)), Observed{}
			for measurement := range 40 {
				loads := map[int]chain.TabletStats{}
				for i, rate := range rates {
					loads[tablets[i]] = chain.TabletStats{Writes: rate * (95 + rng.Int64N(10)) / 100}
				}
				obs := s.withLoads(loads)
				for id, load := range obs.Tablets {
					load.WasBusy = last.Tablets[id].IsBusy()
					obs.Tablets[id] = load
				}
				r := newSimulation(s.st, obs)
				require.True(t, r.run())
				s.st, last = r.st, obs
				if measurement >= 25 {
					require.Empty(t, r.out.Moves, "rates %v, seed %d", rates, seed)
				}
			}
		}
	}
}

// splitUpTo splits the second tablet until there are n.
func splitUpTo(t *testing.T, st *State, n, keyLen int) {
	for len(st.Tablets) < n {
		parent := st.Tablets[1]
		child := parent.Child(st.nextChain(), fmt.Appendf(slices.Clone(parent.Start), "%0*d", keyLen, n-len(st.Tablets)))
		require.NoError(t, st.finishSplit(&FinishSplit{Chain: parent.Chain, Expect: st.Chain(parent.Chain).Config.Epoch, Child: child}))
	}
}

// The log has the bytes per tablet that chain/SPLIT.md quotes.
func TestTheLargestMapFitsInAMessage(t *testing.T) {
	for _, keyLen := range []int{40, chain.MaxKey} {
		st := balanced(t, 3).st
		splitUpTo(t, st, maxSplitTablets, keyLen)
		encoded, err := json.Marshal(st.Map())
		require.NoError(t, err)
		require.Less(t, len(encoded), transport.MaxHead/2, "data chains and discarded replicas need the other half")
		t.Logf("keys of %d bytes: %d bytes per tablet", keyLen, len(encoded)/maxSplitTablets)
	}
}

// Regression: readers could use up the limit of tablets, after which no bucket could grow.
func TestSplitsByLoadLeaveTabletsForSplitsBySize(t *testing.T) {
	s := balanced(t, 4)
	splits := func(stats chain.TabletStats) bool {
		stats.SizeKey = slices.Concat(s.st.Tablets[1].Start, []byte("!"))
		stats.LoadKey = stats.SizeKey
		sr := splitter{st: s.st, obs: new(s.withLoads(map[int]chain.TabletStats{1: stats}))}
		return sr.splitLimits().splitOf(&s.st.Tablets[1], sr.obs.Tablets[s.st.Tablets[1].Chain]) != nil
	}
	require.True(t, splits(chain.TabletStats{Reads: 1e6}))
	splitUpTo(t, s.st, 4*maxTabletsPerStore/3/2, 4)
	require.False(t, splits(chain.TabletStats{Reads: 1e6}))
	require.True(t, splits(chain.TabletStats{Bytes: gib}))
}

// Regression: the child refused every change of its bucket, because its first key was too long for a command.
func TestABoundaryIsNoLongerThanAKey(t *testing.T) {
	st := balanced(t, 3).st
	key := slices.Concat(st.Tablets[1].Start, make([]byte, chain.MaxKey+1))
	require.Error(t, st.beginSplit(&BeginSplit{Chain: 2, Generation: 1, Key: key}))
	require.NoError(t, st.beginSplit(&BeginSplit{Chain: 2, Generation: 1, Key: key[:len(key)-1]}))
}

// Regression: a large tablet left the status after each split, until it was measured again.
func TestATabletStaysLargeUntilItIsMeasuredAgain(t *testing.T) {
	s := balanced(t, 3)
	for _, obs := range []Observed{s.observed(nil), s.withLoads(map[int]chain.TabletStats{1: {Unscanned: true}})} {
		put(&obs.Estimates, s.st.Tablets[1].Chain, gib)
		notable := Explain(s.st, obs).Tablets
		require.Len(t, notable, 1)
		require.True(t, notable[0].Large && notable[0].Pending)
	}
}
