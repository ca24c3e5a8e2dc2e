package state

import (
	"strings"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// moved returns a sim of a chain with two members, which the replicas on stores 5 and 2 have left in this order. Its
// members are lost.
func moved(t *testing.T) (s *sim, older, newer chain.ReplicaID) {
	s = scene(t, 5, 2)
	older = s.cfg(1).Tail()
	s.set(int(older.Store[0]), Health{Reason: "unplugged"})
	s.settleDown()
	require.False(t, s.cfg(1).Member(older))
	newer = s.cfg(1).Tail()
	s.set(int(newer.Store[0]), Health{Reason: "unplugged"})
	s.settleDown()
	require.False(t, s.cfg(1).Member(newer))
	for _, r := range s.cfg(1).Serving {
		s.set(int(r.Store[0]), Health{Reason: "burnt"})
	}
	s.round(nil, 100)
	return s, older, newer
}

func (s *sim) bringBack(r chain.ReplicaID) {
	s.set(int(r.Store[0]), Health{Alive: true})
	s.round(nil, 100)
}

// Regression: it was accepted, and the newer one then became unusable, with all writes that only it had.
func TestForceRefusesAnOlderReplica(t *testing.T) {
	s, older, newer := moved(t)
	served := s.st.Chain(1).LastServed()
	require.Equal(t, newer, served[len(s.cfg(1).Serving)].Replica)
	s.bringBack(older)
	require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, older, false), "--without-newer")
	require.NoError(t, CheckForce(s.st, s.observed(nil), 1, older, true))
	s.bringBack(newer)
	for _, without := range []bool{false, true} {
		require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, older, without), newer.String()+" served chain 1 until epoch")
		require.NoError(t, CheckForce(s.st, s.observed(nil), 1, newer, without))
	}
}

// A replica that began to join again may still lack what it missed, although it was the last one to leave.
func TestAReplicaIsNotNewerBecauseItWasJoining(t *testing.T) {
	l := newLab(t, 3, chain.KindData)
	l.must(Command{Feature: &SetFeature{Level: chain.FeatureServed}})
	l.do(ChangeRemove, rep(1, 1))
	l.do(ChangeRemove, rep(2, 1))
	l.do(ChangeJoin, rep(1, 1))
	l.do(ChangeDrop, rep(1, 1))
	require.Equal(t, []Served{{rep(3, 1), l.cfg().Epoch}, {rep(2, 1), chain.Epoch{N: 2}}, {rep(1, 1), chain.Epoch{N: 1}}}, l.st.Chain(l.id).LastServed())
}

// Regression: a member that had not settled counted as one that never served. So it was refused, and an older replica
// was accepted.
func TestForcePrefersAMemberThatServesNow(t *testing.T) {
	l := newLab(t, 3, chain.KindIndex)
	l.must(Command{Feature: &SetFeature{Level: chain.FeatureServed}})
	l.do(ChangeRemove, rep(1, 1))
	l.do(ChangeRemove, rep(2, 1))
	l.do(ChangeJoin, rep(4, 2))
	l.do(ChangePromote, rep(4, 2))
	require.Equal(t, []chain.ReplicaID{rep(3, 1)}, l.cfg().Recoverable)
	up := Health{Alive: true}
	obs := Observed{Stores: map[chain.StoreID]Health{sid(1): up, sid(2): up, sid(3): {Broken: true}, sid(4): up}}
	require.ErrorContains(t, CheckForce(l.st, obs, l.id, rep(2, 1), false), rep(4, 2).String()+" served")
	require.NoError(t, CheckForce(l.st, obs, l.id, rep(4, 2), false))
}

// failed returns a sim in which the store of the newest replica of chain 1 that is left had an I/O error. The older
// one left by choice. The only member is lost.
func failed(t *testing.T) (s *sim, older, newer chain.ReplicaID) {
	s = scene(t, 5, 3)
	s.setFactor(2)
	older = s.st.Chain(1).Former[0].Replica
	s.work()
	newer = s.cfg(1).Tail()
	s.set(int(newer.Store[0]), Health{Broken: true, Reason: "EIO"})
	s.round(nil, 100)
	require.Equal(t, []Former{{Replica: older}, {Replica: newer, Void: true}}, s.st.Chain(1).Former)
	s.set(int(s.cfg(1).Head().Store[0]), Health{Broken: true, Reason: "EIO"})
	s.round(nil, 100)
	return s, older, newer
}

func (s *sim) repairDisk(r chain.ReplicaID) {
	s.set(int(r.Store[0]), Health{Alive: true, Incarnation: s.obs[r.Store].Incarnation + 1})
	s.round(nil, 100)
}

func (s *sim) force(r chain.ReplicaID) {
	require.NoError(s.t, CheckForce(s.st, s.observed(nil), 1, r, false))
	s.apply(Command{Op: chain.OpID{8, byte(s.index)}, Change: &ChangeChain{Chain: 1, Expect: s.cfg(1).Epoch, Kind: ChangeForce, Replicas: []chain.ReplicaID{r}, Reason: "lost"}})
}

// Regression: a replica whose store had failed counted as unusable, although it was recommended. So an older one was
// accepted while it could serve, and it was filled from that.
func TestForceRefusesAnOlderReplicaWhileOneWithAFailedStoreIsBack(t *testing.T) {
	s, older, newer := failed(t)
	why := func() string { return Explain(s.st, s.observed(nil)).Waits[1] }
	require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, older, false), newer.String()+" served chain 1 until epoch")
	require.NoError(t, CheckForce(s.st, s.observed(nil), 1, older, true))
	require.Contains(t, why(), "can start the chain from "+older.String())
	require.Contains(t, why(), newer.String()+" is newer (its store failed: EIO)")

	s.repairDisk(newer)
	require.Contains(t, why(), "can start the chain from "+newer.String())
	require.NotContains(t, why(), "is newer")
	for _, without := range []bool{false, true} {
		require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, older, without), newer.String()+" served chain 1 until epoch")
		require.NoError(t, CheckForce(s.st, s.observed(nil), 1, newer, without))
	}
}

// Regression: a complete replica did not count, because the operator had given it up. But its store was back, and only
// an I/O error kept the planner from using it.
func TestForcePrefersACompleteReplicaWithAFailedStore(t *testing.T) {
	l := newLab(t, 3, chain.KindIndex)
	l.must(Command{Feature: &SetFeature{Level: chain.FeatureServed}})
	l.do(ChangeRemove, rep(1, 1))
	l.do(ChangeRemove, rep(2, 1))
	l.must(Command{SetStore: &SetStoreState{ID: sid(2), Expect: chain.StoreLive, State: chain.StoreFailed, Broken: true}})
	l.must(Command{SetStore: &SetStoreState{ID: sid(2), Expect: chain.StoreFailed, State: chain.StoreLive}})
	require.Contains(t, l.cfg().Recoverable, rep(2, 1))
	up := Health{Alive: true}
	obs := Observed{Stores: map[chain.StoreID]Health{sid(1): up, sid(2): up, sid(3): {Broken: true}}}
	require.ErrorContains(t, CheckForce(l.st, obs, l.id, rep(1, 1), false), rep(2, 1).String()+" served")
	require.NoError(t, CheckForce(l.st, obs, l.id, rep(2, 1), false))

	l.do(ChangeJoin, rep(4, 2))
	obs.Stores[sid(4)] = up
	require.ErrorContains(t, CheckForce(l.st, obs, l.id, rep(4, 2), true), "never filled completely, so most data of chain 1 could be lost; use 0")
}

// A replica whose rows are gone reports that when the chain starts from it. Until it serves, no other replica may be
// filled from it, because one of them is needed next.
func TestAnUnusableReplicaDoesNotBlockAForcedStart(t *testing.T) {
	s, older, newer := failed(t)
	s.repairDisk(newer)
	s.force(newer)
	s.unmeasured = map[chain.ChainID]bool{1: true}
	s.round(nil, 100)
	require.Empty(t, s.cfg(1).Syncing, "it does not serve yet")

	lost := []chain.Report{{Kind: chain.ReportDiverged, Chain: 1, Epoch: s.cfg(1).Epoch, From: newer, Replica: newer, Detail: "files gone"}}
	s.round(lost, 100)
	require.Contains(t, Explain(s.st, s.observed(lost)).Waits[1], "can start the chain from "+older.String())
	require.NoError(t, CheckForce(s.st, s.observed(lost), 1, older, true))

	s.unmeasured = nil
	s.round(nil, 100)
	require.NotEmpty(t, s.cfg(1).Syncing, "it serves")
}

// Regression: status called the chain lost, and a forced start waited for a replica whose rows were gone.
func TestForceAcceptsAnUnfilledReplicaIfNoOtherHasRows(t *testing.T) {
	s := scene(t, 2, 1)
	s.apply(Command{Op: chain.OpID{9}, Factor: &SetFactor{Expect: 1, Factor: 2}})
	for len(s.cfg(1).Syncing) == 0 {
		require.NotZero(t, s.round(nil, 100))
	}
	joiner, member := s.cfg(1).Syncing[0], s.cfg(1).Head()
	lost := []chain.Report{{Kind: chain.ReportDiverged, Chain: 1, Epoch: s.cfg(1).Epoch, From: member, Replica: member, Detail: "files gone"}}
	require.Contains(t, Explain(s.st, s.observed(lost)).Waits[1], "can start the chain from "+joiner.String())
	require.NoError(t, CheckForce(s.st, s.observed(lost), 1, joiner, false))
}

// Regression: a removal that was ordered before a forced start deleted the writes that this start gave up.
func TestAForcedStartSuspendsPendingRemovals(t *testing.T) {
	s, older, newer := failed(t)
	s.st.Store(newer.Store).Intent = chain.IntentRemove
	s.repairDisk(older)
	s.apply(Command{Op: chain.OpID{8}, Change: &ChangeChain{Chain: 1, Expect: s.cfg(1).Epoch, Kind: ChangeForce, Replicas: []chain.ReplicaID{older}, Reason: "lost"}})
	require.Positive(t, s.st.GivenUpOn(newer.Store))
	require.Equal(t, chain.IntentDrain, s.st.Store(newer.Store).Intent)

	s.st.Nodes = []chain.Node{{ID: chain.NodeID{1}, Host: "h1", Intent: chain.IntentRemove}}
	require.Contains(t, strings.Join(Predict(s.st, s.observed(nil)).Notes, "\n"), "the removal of host h1 waits")

	// Accepting one risk does not accept the other.
	again := Proposal{Intent: &SetIntent{Stores: []chain.StoreID{newer.Store}, Intent: chain.IntentRemove}, AcceptHostRisk: true}
	require.ErrorContains(t, s.checkRisks(again), "confirm with --i-accept-data-loss")
	again.AcceptDataLoss = true
	require.NoError(t, s.checkRisks(again))
	other := Proposal{Intent: &SetIntent{Stores: []chain.StoreID{older.Store}, Intent: chain.IntentRemove}, AcceptHostRisk: true}
	require.NoError(t, s.checkRisks(other))
	owner := Proposal{Intent: &SetIntent{Node: chain.NodeID{1}, Intent: chain.IntentRemove}}
	require.ErrorContains(t, s.checkRisks(owner), "confirm with --i-accept-data-loss")
	owner.Intent.Node = chain.NodeID{2}
	require.NoError(t, s.checkRisks(owner))
}

// Disks that were away during a forced start had the only copies of some writes. When they were back, they were nearly full,
// so these copies were removed at once.
func TestReplicasWithGivenUpWritesAreNotDiscardedEarly(t *testing.T) {
	s := lowered(t)
	c := s.st.Chains[0]
	c.Former[0].Void = true
	id := c.Former[0].Replica.Store
	require.Zero(t, s.st.GivenUpOn(id), "its store failed")
	s.st.Forced = []Forced{{Chain: c.Config.Chain}}
	require.Equal(t, 1, s.st.GivenUpOn(id))
	removal := s.st.Clone()
	removal.Stores[removal.stores().index(id)] = new(*s.st.Store(id))
	removal.Store(id).Intent = chain.IntentRemove
	require.Contains(t, strings.Join(Predict(removal, s.observed(nil)).Notes, "\n"), "the removal deletes them")
	s.sizes, s.capacity = map[chain.ChainID]int64{}, map[chain.StoreID]int64{id: 4 << 30}
	for hasSpare := true; hasSpare; s.capacity[id] -= mib {
		obs := s.observed(nil)
		hasSpare = newPlanner(s.st, obs).cluster.store(id).room.hasSpare()
	}

	s.applyAll(s.unneeded())
	s.applyAll(s.unneeded())
	require.Equal(t, 1, s.st.GivenUpOn(id))
	s.pass(keepMs)
	s.applyAll(s.unneeded())
	require.Zero(t, s.st.GivenUpOn(id))
}

func TestRepairedOnlyCopyIsNotBelowFactorOne(t *testing.T) {
	s := scene(t, 1, 1)
	s.set(1, Health{Broken: true})
	s.round(nil, 100)
	require.NotEmpty(t, s.st.BelowFactor(s.confirm()))
	s.set(1, Health{Alive: true})
	s.settleDown()
	require.Empty(t, s.st.BelowFactor(s.confirm()))
	c := s.st.Chain(1)
	require.False(t, s.st.FullyReplicated(c, s.confirm()), "former members and quarantined copies must stay")
	c.Damaged = c.Config.Serving
	require.Len(t, s.st.BelowFactor(s.confirm()), 1)
	s.st.Factor = 2
	require.Len(t, s.st.BelowFactor(s.confirm()), len(s.st.Chains))
}
