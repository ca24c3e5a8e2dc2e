package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

func intent(i chain.Intent, stores ...int) Proposal {
	c := &SetIntent{Intent: i}
	for _, id := range stores {
		c.Stores = append(c.Stores, sid(id))
	}
	return Proposal{Intent: c}
}

// balanced returns a sim with n stores on one host that has nothing left to do.
func balanced(t *testing.T, n int) *sim {
	s := growing(t, disksOn("h", n)...)
	s.run()
	return s
}

// withNodes adds a node for each host, numbered in the order of their stores.
func (s *sim) withNodes() {
	for _, store := range s.st.Stores {
		i := slices.IndexFunc(s.st.Nodes, func(n chain.Node) bool { return n.Host == store.Domain[2] })
		if i < 0 {
			i = len(s.st.Nodes)
			s.st.Nodes = append(s.st.Nodes, chain.Node{ID: chain.NodeID{byte(i + 1)}, Host: store.Domain[2], Roles: chain.AllRoles, Feature: chain.NewestFeature})
		}
		store.Node = s.st.Nodes[i].ID
	}
}

func (s *sim) joiners() int {
	return len(s.st.chains().where(func(c *Chain) bool { return len(c.Config.Syncing) > 0 }))
}

func TestADrainEmptiesAStoreWithoutLosingRedundancy(t *testing.T) {
	s := balanced(t, 5)
	had := s.on(2)
	require.NoError(t, s.propose(intent(chain.IntentDrain, 2)))
	for s.round(s.oneInSync(), 1000) > 0 {
		require.Empty(t, s.st.chains().where(func(c *Chain) bool { return len(c.Config.Settled) < 3 }))
	}
	require.Zero(t, s.on(2))
	require.Positive(t, had)
	s.run()
	require.EqualValues(t, 100*gib, s.free(sid(2)), "its replicas are deleted without a grace period")
	require.Empty(t, s.removals(), "it stays in the cluster")

	require.NoError(t, s.propose(intent("", 2)))
	s.run()
	require.InDelta(t, had, s.on(2), 4)
}

// Regression: the alert on chains below the factor fired for the whole length of a drain.
func TestAMoveIsNotBelowTheFactor(t *testing.T) {
	s := balanced(t, 5)
	require.NoError(t, s.propose(intent(chain.IntentDrain, 2)))
	s.round(nil, 1000)
	moving := s.st.chains().where(func(c *Chain) bool { return len(c.Config.Syncing) > 0 })
	require.NotEmpty(t, moving)
	require.Empty(t, s.st.BelowFactor(s.confirm()))

	down, unconfirmed := s.confirm(), s.confirm()
	down.Down = func(id chain.StoreID) bool { return id == sid(2) }
	unconfirmed.Installed = func(chain.ChainID, chain.ReplicaID) chain.Epoch { return chain.Epoch{} }
	require.Subset(t, s.st.BelowFactor(down), moving)
	require.Subset(t, s.st.BelowFactor(unconfirmed), moving)
}

func TestThePreviousTailStaysUntilItsLeaseHasExpired(t *testing.T) {
	s := balanced(t, 5)
	tablet := s.st.Tablets[0].Chain
	tail := s.cfg(tablet).Tail()
	require.NoError(t, s.propose(Proposal{Intent: &SetIntent{Stores: []chain.StoreID{tail.Store}, Intent: chain.IntentDrain}}))
	for len(s.cfg(tablet).Settled) < 4 {
		require.NotZero(t, s.round(s.reports(), 1000))
	}
	changesTablet := func(c Command) bool { return c.Change != nil && c.Change.Chain == tablet }
	obs := s.observed(nil)
	require.True(t, slices.ContainsFunc(Next(s.st, obs), changesTablet))
	obs.OldLeases = map[chain.ChainID]bool{tablet: true}
	require.False(t, slices.ContainsFunc(Next(s.st, obs), changesTablet))
}

func TestAMovedReplicaIsDeletedAtOnce(t *testing.T) {
	s := balanced(t, 4)
	for i := 1; i <= 4; i++ {
		require.Equal(t, 100*gib-s.bytesOn(i), s.free(sid(i)))
	}
}

func TestAStoreIsRemovedWhenNothingNeedsIt(t *testing.T) {
	s := balanced(t, 4)
	require.NoError(t, s.propose(intent(chain.IntentRemove, 2)))
	require.Empty(t, s.removals())
	require.ErrorContains(t, s.st.execute(Command{RemoveStore: new(sid(2))}), "still needs")
	s.run()
	require.Empty(t, Removals(s.st, s.confirm(), func(id chain.StoreID) bool { return id == sid(2) }), "it has a voter")
	unconfirmed := s.confirm()
	unconfirmed.Installed = func(chain.ChainID, chain.ReplicaID) chain.Epoch { return chain.Epoch{} }
	require.Empty(t, Removals(s.st, unconfirmed, func(chain.StoreID) bool { return false }), "it may have the last copy of a chunk")
	s.applyAll(s.removals())
	require.True(t, s.st.Map().Stores[1].Removed)

	require.Zero(t, s.run(), "its node still offers it")
	require.ErrorContains(t, s.propose(intent("", 2)), "not in the cluster")
	require.ErrorContains(t, s.propose(Proposal{Revert: true}), "no change to revert")
	require.ErrorContains(t, s.st.execute(Command{SetStore: &SetStoreState{ID: sid(2), Expect: chain.StoreReplaced, State: chain.StoreLive}}), "was removed")
}

func TestRemovingALostStoreEndsTheWait(t *testing.T) {
	s := balanced(t, 4)
	s.set(2, Health{Reason: "its node is absent"})
	s.round(nil, 1000)
	require.Empty(t, Next(s.st, s.observed(nil)))
	require.Contains(t, Predict(s.st, s.observed(nil)).Notes[0], "cannot get all their copies yet")
	require.NoError(t, s.propose(intent(chain.IntentRemove, 2)))
	s.run()
	require.Len(t, s.removals(), 1)
}

func TestAStoreWithTheLastCopyIsNotRemoved(t *testing.T) {
	s := balanced(t, 3)
	s.setFactor(1)
	s.set(2, Health{Reason: "not mounted"})
	require.NoError(t, s.propose(intent(chain.IntentRemove, 2)))
	s.run()
	require.Empty(t, s.removals())
	require.Contains(t, Predict(s.st, s.observed(nil)).Notes[1], "disk 02000000 keeps")
}

func TestADrainedStoreTakesACopyOnlyIfNoOtherCan(t *testing.T) {
	longtest.Skip(t)
	s := balanced(t, 5)
	require.NoError(t, s.propose(intent(chain.IntentDrain, 5)))
	s.run()
	s.set(1, Health{Broken: true})
	s.run()
	require.Zero(t, s.on(5))
	s.set(2, Health{Broken: true})
	s.run()
	require.Equal(t, 45, s.on(5))
}

func TestIntentsThatAreRefused(t *testing.T) {
	s := balanced(t, 4)
	for why, p := range map[string]Proposal{
		"2 disks would remain, but each file has 3 copies": intent(chain.IntentDrain, 1, 2),
		"disk 09000000 is not in the cluster":              intent(chain.IntentDrain, 9),
		"node 09000000 is not in the cluster":              {Intent: &SetIntent{Node: chain.NodeID{9}}},
		"either stores or a node":                          intent(chain.IntentDrain),
		"unknown intent":                                   intent("burn", 1),
		"more than one change":                             {Revert: true, Factor: 2},
	} {
		require.ErrorContains(t, s.propose(p), why)
		_, err := Preview(s.st, s.observed(nil), p)
		require.ErrorContains(t, err, why)
	}
	require.Zero(t, s.run())
	s.st.Feature = chain.FeatureGrowth - 1
	require.ErrorContains(t, s.propose(intent(chain.IntentDrain, 1)), "catena upgrade")
}

func TestANodeIsRemovedWithItsStores(t *testing.T) {
	longtest.Skip(t)
	s := growing(t, slices.Concat(disksOn("a", 3), disksOn("b", 2), disksOn("c", 1), disksOn("d", 1))...)
	s.run()
	s.withNodes()
	b := s.st.Nodes[1]
	require.NoError(t, s.propose(Proposal{Intent: &SetIntent{Node: b.ID, Intent: chain.IntentRemove}}))
	require.ErrorContains(t, s.propose(intent("", 4)), "follows its host")
	b.Voter = true
	s.apply(Command{Op: chain.OpID{4}, Node: &b})
	require.Equal(t, chain.IntentRemove, s.st.Node(b.ID).Intent, "heartbeats do not change it")
	s.run()
	s.applyAll(s.removals())
	require.Empty(t, s.removals(), "it has a voter")
	b.Voter = false
	s.apply(Command{Op: chain.OpID{5}, Node: &b})
	s.applyAll(s.removals())
	require.Equal(t, []chain.NodeID{b.ID}, s.st.Map().RemovedNodes)
	require.Nil(t, s.st.Node(b.ID))
	require.ErrorContains(t, s.st.execute(Command{Node: &b}), "was removed")
	require.Zero(t, s.st.SharingHost())

	f, err := Preview(s.st, s.observed(nil), Proposal{Intent: &SetIntent{Node: s.st.Nodes[2].ID, Intent: chain.IntentDrain}})
	require.NoError(t, err)
	require.Equal(t, []string{"some files will have two copies on one host, and may be unavailable without it; another host prevents that"}, f.Notes)
}

func TestANodeThatIsGoneNeedNotBlockAnUpgrade(t *testing.T) {
	s := balanced(t, 3)
	s.withNodes()
	s.st.Feature, s.st.Nodes[0].Feature = chain.FeatureGrowth-1, chain.FeatureGrowth-1
	require.ErrorContains(t, s.st.setFeature(&SetFeature{Level: chain.FeatureGrowth}), "upgrade it first")
	require.NoError(t, s.st.setFeature(&SetFeature{Level: chain.FeatureGrowth, Without: []chain.NodeID{s.st.Nodes[0].ID}}))
}

func TestAPauseStopsMovesButNoRepairs(t *testing.T) {
	s := balanced(t, 5)
	require.NoError(t, s.propose(intent(chain.IntentDrain, 2)))
	s.round(nil, 1000)
	require.Positive(t, s.joiners())
	require.NoError(t, s.propose(Proposal{Pause: new(true)}))
	s.round(nil, 1000)
	require.Zero(t, s.joiners())
	require.Zero(t, s.run())
	f := Predict(s.st, s.observed(nil))
	require.True(t, f.Paused)
	require.GreaterOrEqual(t, len(f.Moves), s.on(2))

	s.set(1, Health{Broken: true})
	require.Positive(t, s.run())
	require.Empty(t, s.st.BelowFactor(s.confirm()))
	require.Positive(t, s.on(2))
	require.NoError(t, s.propose(Proposal{Pause: new(false)}))
	s.run()
	require.Zero(t, s.on(2))
}

func TestRevert(t *testing.T) {
	s := balanced(t, 5)
	require.Equal(t, "drain disk 04000000, 05000000", Predict(s.st, s.observed(nil)).Reverts, "they were added together")
	require.NoError(t, s.propose(Proposal{Revert: true}))
	s.round(nil, 1000)
	require.Positive(t, s.joiners())
	require.NoError(t, s.propose(Proposal{Revert: true}))
	require.Contains(t, s.plan(), "the drain was cancelled")
	require.Zero(t, s.run())

	s.setFactor(2)
	require.NoError(t, s.propose(Proposal{Revert: true}))
	require.EqualValues(t, 3, s.st.Factor)
	require.ErrorContains(t, s.propose(Proposal{Revert: true}), "run `catena factor 2`")
}

func TestATailHandsBackItsLeaseBeforeItIsRemoved(t *testing.T) {
	s := balanced(t, 4)
	s.setFactor(4)
	tail := s.cfg(1).Tail()
	require.NoError(t, s.propose(Proposal{Factor: 3}))
	require.NoError(t, s.propose(Proposal{Intent: &SetIntent{Stores: []chain.StoreID{tail.Store}, Intent: chain.IntentDrain}}))
	for s.round(nil, 1000) > 0 {
	}
	require.Equal(t, tail, s.cfg(1).Tail())
	require.Equal(t, s.cfg(1).Epoch, s.st.Map().HandBack[1])
	for id := range s.st.Map().HandBack {
		require.Equal(t, chain.KindIndex, s.cfg(id).Kind)
	}

	require.NoError(t, s.propose(Proposal{Revert: true}))
	s.round(s.reports(), 1000)
	require.False(t, s.cfg(1).Member(tail), "it serves no reads in this epoch, even if the drain is cancelled")
	require.Nil(t, s.st.Map().HandBack)
}

func TestTheForecastIsWhatHappens(t *testing.T) {
	s := balanced(t, 6)
	f, err := Preview(s.st, s.observed(nil), intent(chain.IntentDrain, 2))
	require.NoError(t, err)
	require.True(t, s.st.Store(sid(2)).Stays(), "a preview changes nothing")
	require.Empty(t, f.Notes)
	require.InEpsilon(t, s.bytesOn(2), f.Bytes, 0.15, "little moves between the others")
	require.Equal(t, StoreForecast{ID: sid(2), Capacity: 100 * gib, BytesNow: s.bytesOn(2), ReplicasNow: s.on(2)}, f.Stores[1])

	require.NoError(t, s.propose(intent(chain.IntentDrain, 2)))
	s.round(nil, 1000)
	running := Predict(s.st, s.observed(nil))
	require.Equal(t, f.Bytes, running.Bytes)
	require.True(t, running.Moves[0].Running)
	require.Equal(t, sid(2), running.Moves[0].From)
	require.Equal(t, len(f.Moves), s.joiners()+s.run())
	for i, after := range f.Stores {
		require.InDelta(t, after.BytesAfter, s.bytesOn(i+1), gib)
	}
	require.Empty(t, Predict(s.st, s.observed(nil)).Moves)
}

func TestAPreviewOfANewStore(t *testing.T) {
	s := balanced(t, 4)
	s.dataChains = 32
	f, err := Preview(s.st, s.observed(nil), Proposal{Add: []ProposedStore{{Domain: [4]string{2: "h", 3: "new"}, Capacity: 100 * gib}}})
	require.NoError(t, err)
	require.Equal(t, 8, f.NewChains)
	require.Equal(t, ProposedID(0), f.Stores[4].ID)
	require.InEpsilon(t, 96*gib/5, f.Stores[4].BytesAfter, 0.15)
	require.Equal(t, f.Stores[4].BytesAfter, f.Bytes)
}

func TestTheForecastNamesADrainWithoutRoom(t *testing.T) {
	s := balanced(t, 4)
	s.capacity[sid(4)] = 30 * gib
	f, err := Preview(s.st, s.observed(nil), intent(chain.IntentDrain, 1))
	require.NoError(t, err)
	require.Empty(t, f.Notes, "they do not repeat the obstacle")
	require.Contains(t, f.After.Obstacle.Reason, "no other store has room for it")
}

// Regression: the note advised to delete objects, although the stores were almost empty.
func TestTheForecastNamesADrainWithoutAnotherStore(t *testing.T) {
	s := balanced(t, 4)
	obs := s.observed(nil)
	health := obs.Stores[sid(4)]
	health.Alive = false
	obs.Stores[sid(4)] = health
	f, err := Preview(s.st, obs, intent(chain.IntentDrain, 1))
	require.NoError(t, err)
	require.NotContains(t, strings.Join(f.Notes, "\n"), "delete objects")
	c := s.st.chains().where(func(c *Chain) bool { return !c.HasMember(sid(4)) })[0]
	require.Contains(t, newPlanner(s.st, obs).explainer.whyNotMoved(c), "every other working store already has a copy")
}

// A store that was missing when its process got a network has never been offered with a node. The node would delete it with its other files.
func TestANodeIsNotRemovedWhileAStoreFromBeforeItsNetworkIsNeeded(t *testing.T) {
	s := growing(t, slices.Concat(disksOn("a", 3), disksOn("b", 1))...)
	s.run()
	s.setFactor(1)
	for _, c := range s.st.Chains {
		c.Former, c.Served = nil, nil // as if the factor had always been 1
	}
	s.withNodes()
	s.st.Store(sid(3)).Node = chain.NodeID{}
	s.set(3, Health{Reason: "not mounted"})
	require.Positive(t, s.on(3))
	founder := s.st.Nodes[0].ID
	require.NoError(t, s.propose(Proposal{Intent: &SetIntent{Node: founder, Intent: chain.IntentRemove}}))
	finish := func() {
		s.settleDown()
		s.applyAll(s.removals())
		s.applyAll(s.removals())
	}
	finish()
	require.Empty(t, s.st.RemovedNodes, "the store has the only copy of some chains")
	require.ErrorContains(t, s.st.execute(Command{RemoveNode: &founder}), "still has a store")

	s.set(3, Health{Alive: true, Incarnation: 1})
	finish()
	require.Equal(t, []chain.NodeID{founder}, s.st.RemovedNodes)
}

// Regression: a drain waited for ReplaceAfter while an unrelated store was absent.
func TestADrainDoesNotWaitForAnAbsentStore(t *testing.T) {
	s := balanced(t, 5)
	s.set(2, Health{Reason: "its node is absent"})
	require.NoError(t, s.propose(intent(chain.IntentDrain, 3)))
	for s.round(s.oneInSync(), 1000) > 0 {
	}
	require.Zero(t, s.on(3))
	require.NotEmpty(t, s.st.chains().where(func(c *Chain) bool { return len(c.Config.Serving) < 3 }), "the other chains still wait")
}

// Regression: neither the plan nor the status mentioned that a zone had two copies of every chain.
func TestTheLossOfTheThirdZoneIsReported(t *testing.T) {
	in := func(zone, host string) disk { return disk{zone: zone, host: host, capacity: 100 * gib} }
	s := growing(t, in("z1", "a"), in("z2", "b"), in("z3", "c"), in("z1", "d"))
	s.run()
	require.Empty(t, Explain(s.st, s.observed(nil)).Notes)
	require.NoError(t, s.propose(intent(chain.IntentDrain, 3)))
	require.Contains(t, fmt.Sprint(Predict(s.st, s.observed(nil)).Notes), "will have several copies in one zone")
	s.run()
	require.Contains(t, fmt.Sprint(Explain(s.st, s.observed(nil)).Notes), "chains have several copies in one zone")
}

func TestOnlyAChainWithAllCopiesIsConfirming(t *testing.T) {
	s := balanced(t, 3)
	c, obs := s.st.Chains[0], s.observed(nil)
	require.True(t, s.st.IsConfirming(c, &obs, s.confirm()))
	require.False(t, s.st.IsConfirming(c, &Observed{LackChunks: map[chain.ChainID]bool{c.Config.Chain: true}}, s.confirm()))
	s.set(2, Health{Reason: "its node is absent"})
	require.False(t, s.st.IsConfirming(c, &obs, s.confirm()))
	s.round(nil, 1000)
	require.False(t, s.st.IsConfirming(s.st.Chains[0], &obs, s.confirm()))
}

// Regression: a drain skipped a host that had just crashed, against its preview, and put two copies of each chain on another.
func TestADrainWaitsForTheBackoffOfAStoreOnAnotherHost(t *testing.T) {
	longtest.Skip(t)
	s := growing(t, slices.Concat(disksOn("a", 2), disksOn("b", 1), disksOn("c", 1), disksOn("d", 1))...)
	s.run()
	require.NoError(t, s.propose(intent(chain.IntentDrain, 5)))
	s.run()
	s.set(5, Health{Alive: true, Flaps: 4, Free: 100 * gib})
	require.NoError(t, s.propose(intent("", 5)))
	require.NoError(t, s.propose(intent(chain.IntentDrain, 3)))

	f := Predict(s.st, s.observed(nil))
	require.EqualValues(t, 40, f.Moves[0].WaitSeconds)
	require.Contains(t, f.Notes, "disk 05000000 is back, but was lost recently: it gets copies once it has stayed up for 40 s more")
	s.round(nil, 1000)
	require.Zero(t, s.joiners())

	s.now = s.now.Add(40 * chain.Second)
	s.run()
	require.Zero(t, s.on(3))
	require.Empty(t, s.st.chains().where(s.st.spread().sharesHost))
}

// Regression: status estimated a second for repairs that only a running drain would have begun before the end of their wait.
func TestAForecastMarksTheRepairsThatAPauseHoldsUp(t *testing.T) {
	s := balanced(t, 5)
	require.NoError(t, s.propose(Proposal{Pause: new(true)}))
	require.NoError(t, s.propose(intent(chain.IntentDrain, 2)))
	s.set(3, Health{Reason: "silent"})
	s.run()
	isRepair := func(m Move) bool { return m.From.IsZero() }
	moves := Predict(s.st, s.observed(nil)).Moves
	require.True(t, slices.ContainsFunc(moves, isRepair))
	require.False(t, slices.ContainsFunc(moves, func(m Move) bool { return !m.Stopped }))

	s.now = s.now.Add(DefaultLimits().ReplaceAfter)
	for _, m := range Predict(s.st, s.observed(nil)).Moves {
		require.Equal(t, !isRepair(m), m.Stopped)
	}
}

// Regression: after `catena factor 3`, the plan offered a revert that the masters refuse.
func TestAForecastOffersNoRevertThatIsRefused(t *testing.T) {
	s := balanced(t, 4)
	require.NoError(t, s.propose(Proposal{Factor: 4}))
	require.ErrorContains(t, s.propose(Proposal{Revert: true}), "would lower the factor")
	require.Empty(t, Predict(s.st, s.observed(nil)).Reverts)
}
