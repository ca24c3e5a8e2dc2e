package state

import (
	"slices"
	"strings"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// scene returns a sim for the planner's tests.
func scene(t *testing.T, stores int, factor uint8) *sim {
	s := newSim(t, stores, factor)
	s.settleDown()
	return s
}

// manyChains returns a sim with three stores and the chains of a new server.
func manyChains(t *testing.T) *sim {
	st := fresh(t, 3, 12, 32)
	st.Feature = chain.NewestFeature
	return &sim{
		t: t, st: st, index: 1, now: 1, obs: map[chain.StoreID]Health{}, acked: map[chain.ChainID]int{}, has: map[holding]int{},
		path: map[chain.ChainID]onPath{}, discarded: map[holding]bool{}, lose: func(int) int { return 0 },
	}
}

func (s *sim) set(id int, h Health) {
	h.Since, h.Incarnation = s.now, max(h.Incarnation, s.obs[sid(id)].Incarnation)
	s.obs[sid(id)] = h
}

// useOneHost puts all stores and offers on one host. Otherwise the spread over hosts would come before balance.
func (s *sim) useOneHost() {
	for _, store := range s.st.Stores {
		store.Domain[2] = "h"
	}
	for i := range s.offer {
		s.offer[i].Store.Domain[2] = "h"
	}
}

// passWaitForAbsent lets the time pass for which chains wait for absent members.
func (s *sim) passWaitForAbsent() { s.now = s.now.Add(DefaultLimits().Patience) }

// plan returns the plan as text without applying it.
func (s *sim) plan(reports ...chain.Report) string {
	return Describe(Next(s.st, s.observed(reports)))
}

func (s *sim) cfg(id chain.ChainID) *chain.Config { return &s.st.Chain(id).Config }

func (s *sim) on(id int) (n int) {
	for _, c := range s.st.Chains {
		if slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool { return r.Store == sid(id) }) {
			n++
		}
	}
	return n
}

func TestNothingToDo(t *testing.T) {
	require.Equal(t, "nothing to change\n", scene(t, 3, 3).plan())
	require.Empty(t, Next(&State{}, Observed{}), "before Init")
}

func TestAFailedStoreLeavesItsChainsAtOnce(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(2, Health{Broken: true, Reason: "EIO"})
	require.Equal(t, 5, s.round(nil, 100), "the store and its four chains in one batch: %s", s.plan())
	require.Zero(t, s.on(2))
	require.Equal(t, "nothing to change\n", s.plan())
}

func TestTwoStoresThatFailTogetherLeaveInOneStep(t *testing.T) {
	s := scene(t, 4, 3)
	s.set(1, Health{Broken: true})
	s.set(2, Health{Broken: true})
	s.round(nil, 100)
	for _, c := range s.st.Chains {
		for _, r := range c.Config.Serving {
			require.NotContains(t, []chain.StoreID{sid(1), sid(2)}, r.Store)
		}
		require.LessOrEqual(t, c.Config.Epoch.N, uint64(2), "one epoch, so the recoverable set keeps all that may return")
	}
}

func TestAChainThatCouldNotCommitKeepsItsMembers(t *testing.T) {
	s := scene(t, 2, 2)
	s.set(2, Health{Reason: "silent"})
	s.round(nil, 100)
	require.Equal(t, 4, s.on(2), "no other store could join, so the chains wait for the member")
	s.set(2, Health{Alive: true})
	s.settleDown()
	require.EqualValues(t, 1, s.cfg(1).Epoch.N, "and resumes without a resync")
}

func TestAReplacementStoreIsFilled(t *testing.T) {
	s := scene(t, 3, 3)
	s.work()
	s.set(3, Health{Broken: true})
	s.round(nil, 100)
	s.offer = []Offer{{Store: newStores(1, 9)[0], Replaces: sid(3)}}
	s.set(9, Health{Alive: true, Incarnation: 1})
	require.Contains(t, s.plan(), "replace store "+sid(3).String()+" with "+sid(9).String())
	s.round(nil, 100)
	require.Contains(t, s.plan(), "replaces store "+sid(3).String())
	s.settleDown()
	require.Equal(t, 4, s.on(9))
	require.Equal(t, chain.StoreReplaced, s.st.Store(sid(3)).State)
	for _, c := range s.st.Chains {
		require.EqualValues(t, 2, c.Config.Tail().Incarnation)
		require.Equal(t, sid(9), c.Config.Tail().Store)
	}
}

func TestAReplacedStoreThatIsStillThoughtLive(t *testing.T) {
	s := scene(t, 3, 3)
	delete(s.obs, sid(3))
	s.offer = []Offer{{Store: newStores(1, 9)[0], Replaces: sid(3)}}
	s.set(9, Health{Alive: true, Incarnation: 1})
	s.settleDown()
	require.Equal(t, 4, s.on(9))
}

// The only copy of every chain was on a store that was replaced. Nothing could bring it back.
func TestAReplacedStoreWithTheOnlyCopiesIsUsedAgain(t *testing.T) {
	s := scene(t, 2, 1)
	s.work()
	s.set(1, Health{})
	s.set(2, Health{})
	s.round(nil, 100)
	s.offer = []Offer{{Store: newStores(1, 8)[0], Replaces: sid(1)}, {Store: newStores(1, 9)[0], Replaces: sid(2)}}
	s.set(8, Health{Alive: true, Incarnation: 1})
	s.set(9, Health{Alive: true, Incarnation: 1})
	s.settleDown()
	require.Zero(t, s.on(8)+s.on(9), "there is nothing to copy from")
	s.offer = append(s.offer, Offer{Store: newStores(1, 1)[0]}, Offer{Store: newStores(1, 2)[0]})
	s.set(1, Health{Alive: true, Incarnation: 1})
	s.set(2, Health{Alive: true, Incarnation: 1})
	s.settleDown()
	for _, c := range s.st.Chains {
		require.True(t, s.allUp(&c.Config))
	}
}

func TestAnAbsentStoreIsWaitedForBeforeItIsReplacedElsewhere(t *testing.T) {
	s := scene(t, 4, 3)
	s.set(1, Health{Reason: "silent"})
	s.round(nil, 100)
	require.Zero(t, s.on(1))
	require.Equal(t, "nothing to change\n", s.plan())
	s.now = s.now.Add(599 * chain.Second)
	require.Equal(t, "nothing to change\n", s.plan())
	s.now = s.now.Add(2 * chain.Second)
	require.Contains(t, s.plan(), "the chain lacks a member")
}

// After a disk had failed or had been replaced, a short absence of another one caused full copies: its
// chains did not wait for it if a store without usable rows had once been a member, or a replacement.
func TestAnAbsentStoreIsAwaitedAfterEarlierFailures(t *testing.T) {
	for name, fail := range map[string]func(*sim) int{
		"failed": func(s *sim) int {
			s.set(1, Health{Broken: true})
			s.settleDown()
			s.set(1, Health{Alive: true, Incarnation: 2})
			return 1
		},
		"replaced": func(s *sim) int {
			s.set(1, Health{Broken: true})
			s.settleDown()
			s.offer = []Offer{{Store: newStores(1, 9)[0], Replaces: sid(1)}}
			s.useOneHost()
			s.set(9, Health{Alive: true, Incarnation: 1})
			return 9
		},
	} {
		s := scene(t, 4, 3)
		s.useOneHost()
		back := fail(s)
		s.settleDown()
		for _, c := range s.st.Chains {
			for i := range c.Former {
				c.Former[i].Void, c.Former[i].Discarded = true, true // 24 hours later
			}
		}
		before := s.on(back)
		s.set(2, Health{Reason: "not mounted"})
		s.round(nil, 100)
		require.Zero(t, s.on(2), name)
		require.Equal(t, "nothing to change\n", s.plan(), name)
		require.Equal(t, before, s.on(back), name)
		s.now = s.now.Add(601 * chain.Second)
		require.Contains(t, s.plan(), "fill "+sid(back).String()[:8], name)
	}
}

// A chain does not wait for a store whose place another one has taken. The store that left last, or its
// replacement, is filled at once.
func TestAChainDoesNotWaitForAStoreWhosePlaceIsTaken(t *testing.T) {
	for back, offers := range map[int][]Offer{2: nil, 9: {{Store: newStores(1, 9)[0], Replaces: sid(2)}}} {
		s := scene(t, 4, 3)
		s.set(1, Health{Reason: "not mounted"})
		s.round(nil, 100)
		s.now = s.now.Add(601 * chain.Second)
		s.settleDown()
		s.set(2, Health{Broken: true})
		s.round(nil, 100)
		s.set(1, Health{Reason: "not mounted"}) // it is still absent after a restart
		s.offer = offers
		s.set(back, Health{Alive: true, Incarnation: 2})
		s.settleDown()
		require.Equal(t, 4, s.on(back))
	}
}

// A store that came back was no longer awaited, but could not join before its backoff was over. Its replicas were
// copied elsewhere in those seconds.
func TestAStoreThatIsBackIsAwaitedDuringItsBackoff(t *testing.T) {
	for flaps, awaited := range map[int]bool{2: true, maxAwaitedFlaps: true, maxAwaitedFlaps + 1: false} {
		s := scene(t, 4, 3)
		s.set(1, Health{Reason: "silent"})
		s.round(nil, 100)
		s.set(1, Health{Alive: true, Flaps: flaps})
		s.round(nil, 100)
		require.Equal(t, awaited, s.plan() == "nothing to change\n", s.plan())
	}
}

func TestABrokenStoreIsReplacedElsewhereAtOnce(t *testing.T) {
	s := scene(t, 4, 3)
	s.set(1, Health{Broken: true})
	s.round(nil, 100)
	require.Contains(t, s.plan(), "the chain lacks a member")
	s.settleDown()
	for _, c := range s.st.Chains {
		require.Len(t, c.Config.Serving, 3)
	}
}

func TestAReturningStoreKeepsItsIncarnation(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(1, Health{Reason: "silent"})
	s.round(nil, 100)
	s.set(1, Health{Alive: true})
	s.round(nil, 100)
	require.Contains(t, s.plan(), "fill 01000000/1 (is back with its rows)")
	s.settleDown()
	require.Equal(t, rep(1, 1), s.cfg(1).Tail())
}

func TestABrokenStoreRejoinsAsANewIncarnation(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(1, Health{Broken: true})
	s.round(nil, 100)
	s.set(1, Health{Alive: true, Incarnation: 2})
	s.round(nil, 100)
	require.Contains(t, s.plan(), "fill 01000000/2 (is back and must be filled from scratch)")
	s.settleDown()
	require.Equal(t, rep(1, 2), s.cfg(1).Tail())
	require.EqualValues(t, 2, s.st.Store(sid(1)).Incarnation)
}

func TestTheOnlyCopyKeepsServingAfterAnIOError(t *testing.T) {
	s := scene(t, 1, 1)
	s.work()
	s.set(1, Health{Broken: true})
	s.round(nil, 100)
	s.set(1, Health{Alive: true})
	s.settleDown()
	require.Equal(t, []chain.ReplicaID{rep(1, 1)}, s.cfg(1).Serving, "no other copy exists")
	require.Equal(t, []chain.ReplicaID{rep(1, 1)}, s.st.Chain(1).Suspect)
	// As soon as there is a second store, the suspect rows are copied and then dropped.
	s.index++
	s.st.Apply(s.index, Command{Op: chain.OpID{77}, Factor: &SetFactor{Expect: 1, Factor: 2}})
	s.offer = []Offer{{Store: newStores(1, 9)[0]}}
	s.set(9, Health{Alive: true, Incarnation: 1})
	s.settleDown()
	require.NotContains(t, s.cfg(1).Serving, rep(1, 1))
	require.Empty(t, s.st.Chain(1).Suspect)
	require.Len(t, s.cfg(1).Serving, 2)
}

func TestADeadChainRestartsWithTheFirstMemberThatReturns(t *testing.T) {
	s := scene(t, 3, 3)
	s.work()
	require.Equal(t, []chain.StoreID{sid(1)}, []chain.StoreID{s.cfg(1).Head().Store})
	order := slices.Clone(s.cfg(1).Serving)
	for i := 1; i <= 3; i++ {
		s.set(i, Health{Reason: "silent"})
		s.round(nil, 100)
	}
	require.Equal(t, order[1:], s.cfg(1).Serving, "no other member can take over")
	s.set(2, Health{Alive: true})
	s.settleDown()
	s.set(1, Health{Alive: true})
	s.set(3, Health{Alive: true})
	s.settleDown()
	require.Len(t, s.cfg(1).Serving, 3)
}

func TestARecoverableReplicaReplacesAFailedSoleMember(t *testing.T) {
	s := scene(t, 4, 3)
	s.work()
	id := s.st.Chains[0].Config.Chain
	m := slices.Clone(s.cfg(id).Serving)
	// Two members fail. A fourth store could join, so the third member continues alone.
	for _, r := range m[:2] {
		s.obs[r.Store] = Health{Reason: "silent", Since: s.now}
	}
	s.passWaitForAbsent()
	s.round(nil, 100)
	s.round(nil, 100)
	require.Equal(t, m[2:], s.cfg(id).Serving)
	require.Equal(t, m, s.cfg(id).Recoverable)
	// It fails before the fourth is filled. Meanwhile the first has returned.
	s.obs[m[2].Store] = Health{Broken: true, Since: s.now}
	s.obs[m[0].Store] = Health{Alive: true, Since: s.now, Incarnation: 1}
	s.round(nil, 100)
	require.Contains(t, s.plan(), "restart with "+m[0].String())
	s.round(nil, 100)
	require.Equal(t, m[:1], s.cfg(id).Serving)
}

// With a lower factor, one member is enough to commit, and the settled members replace the recoverable set. But the
// only one had failed. So the chain forgot its complete replicas, and stayed down when they returned.
func TestADeadChainKeepsItsCompleteReplicasWhenTheFactorIsLowered(t *testing.T) {
	for _, why := range []string{"absent", "broken", "diverged"} {
		t.Run(why, func(t *testing.T) {
			s := scene(t, 4, 3)
			m := slices.Clone(s.cfg(1).Serving)
			for _, r := range m[:2] {
				s.obs[r.Store] = Health{Reason: "silent", Since: s.now}
			}
			s.passWaitForAbsent()
			s.round(nil, 100)
			s.round(nil, 100)
			require.Equal(t, m[2:], s.cfg(1).Serving)
			require.Len(t, s.cfg(1).Syncing, 1)
			var reports []chain.Report
			switch last := m[2]; why {
			case "diverged":
				reports = append(reports, chain.Report{Kind: chain.ReportDiverged, Chain: 1, Epoch: s.cfg(1).Epoch, From: last, Replica: last})
			default:
				s.obs[last.Store] = Health{Broken: why == "broken", Since: s.now}
			}
			s.index++
			require.NoError(t, s.st.Apply(s.index, Command{Op: chain.OpID{89}, Factor: &SetFactor{Expect: 3, Factor: 1}}).Err())
			s.round(reports, 100)
			s.round(reports, 100)
			require.Subset(t, s.cfg(1).Recoverable, m[:2])
			s.obs[m[0].Store] = Health{Alive: true, Since: s.now, Incarnation: 1}
			for range 3 {
				s.round(reports, 100)
			}
			require.Equal(t, m[:1], s.cfg(1).Serving)
			require.EqualValues(t, 1, s.cfg(1).MinAck, "the lower factor applies once a member works")
		})
	}
}

func TestReportsAreValidOnlyInTheirEpoch(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(1, Health{Reason: "silent"})
	s.round(nil, 100)
	s.set(1, Health{Alive: true})
	s.round(nil, 100)
	s.round(nil, 100)
	c := s.cfg(1)
	require.Equal(t, []chain.ReplicaID{rep(1, 1)}, c.Syncing)
	in := chain.Report{Kind: chain.ReportInSync, Chain: 1, Epoch: c.Epoch, From: c.Tail(), Replica: rep(1, 1)}
	require.Contains(t, s.plan(in), "promote 01000000/1 (in sync)")
	for name, wrong := range map[string]func(*chain.Report){
		"an older epoch":    func(r *chain.Report) { r.Epoch = c.Prev },
		"not from the tail": func(r *chain.Report) { r.From = c.Head() },
		"another replica":   func(r *chain.Report) { r.Replica = rep(1, 2) },
		"another chain":     func(r *chain.Report) { r.Chain = 99 },
	} {
		r := in
		wrong(&r)
		require.NotContains(t, s.plan(r), "promote", name)
	}
}

func TestAJoinerThatIsTooFarBehindIsFilledAsANewIncarnation(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(1, Health{Reason: "silent"})
	s.round(nil, 100)
	s.set(1, Health{Alive: true})
	s.round(nil, 100)
	s.round(nil, 100)
	c := s.cfg(1)
	behind := chain.Report{Kind: chain.ReportTooFarBehind, Chain: 1, Epoch: c.Epoch, From: c.Tail(), Replica: rep(1, 1)}
	s.round([]chain.Report{behind}, 100)
	require.Empty(t, s.cfg(1).Syncing)
	s.round([]chain.Report{behind}, 100)
	require.Equal(t, []chain.ReplicaID{rep(1, 2)}, s.cfg(1).Syncing)
	s.settleDown()
}

func TestADivergedReplicaRejoinsAsANewIncarnation(t *testing.T) {
	s := scene(t, 3, 3)
	c := s.cfg(1)
	bad, head := c.Serving[1], c.Head()
	own := chain.Report{Kind: chain.ReportDiverged, Chain: 1, Epoch: c.Epoch, From: bad, Replica: bad, Detail: "digest"}
	require.Contains(t, s.plan(own), "remove "+bad.String()+" (its log diverged: digest)")
	accused := own
	accused.From, accused.Replica = c.Tail(), head
	require.Contains(t, s.plan(accused), "remove "+head.String())
	accused.Epoch = c.Prev
	require.Equal(t, "nothing to change\n", s.plan(accused), "an accusation counts only in its own epoch")
	accused.Epoch, accused.From = c.Epoch, rep(9, 1)
	require.Equal(t, "nothing to change\n", s.plan(accused), "and only from a member")
	s.round([]chain.Report{own}, 100)
	s.settleDown()
	require.Equal(t, chain.ReplicaID{Store: bad.Store, Incarnation: 2}, s.cfg(1).Tail())
}

// A disk with an old copy of its data may be the only one that serves. Its replica reports itself
// that it lacks acknowledged writes. Another member of the recoverable set has them.
func TestARecoverableReplicaReplacesADivergedSoleMember(t *testing.T) {
	s := scene(t, 3, 3)
	m := slices.Clone(s.cfg(1).Serving)
	own := chain.Report{Kind: chain.ReportDiverged, Chain: 1, Epoch: s.cfg(1).Epoch, From: m[1], Replica: m[1], Detail: "older"}
	s.set(int(m[0].Store[15]), Health{Incarnation: 1})
	s.set(int(m[2].Store[15]), Health{Incarnation: 1})
	require.NotContains(t, s.plan(own), "restart with", "nobody else is there")
	s.set(int(m[0].Store[15]), Health{Alive: true, Incarnation: 1})
	s.st.Chain(1).Config.Serving = []chain.ReplicaID{m[1]}
	require.NotContains(t, s.plan(), "restart with", "it serves")
	require.Contains(t, s.plan(own), "restart with "+m[0].String())
}

func TestTheLastSettledMemberIsNeverRemoved(t *testing.T) {
	s := scene(t, 1, 1)
	c := s.cfg(1)
	own := chain.Report{Kind: chain.ReportDiverged, Chain: 1, Epoch: c.Epoch, From: c.Head(), Replica: c.Head()}
	require.Equal(t, "nothing to change\n", s.plan(own))
}

func TestJoinsAreBounded(t *testing.T) {
	s := manyChains(t)
	for i := 1; i <= 3; i++ {
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	s.set(3, Health{Broken: true})
	s.round(nil, 1000)
	s.offer = []Offer{{Store: newStores(1, 9)[0], Replaces: sid(3)}}
	s.set(9, Health{Alive: true, Incarnation: 1})
	s.round(nil, 1000)
	for range 3 { // no joiner gets in sync
		s.round(nil, 1000)
		syncing := 0
		for _, c := range s.st.Chains {
			if len(c.Config.Syncing) > 0 {
				syncing++
				require.LessOrEqual(t, c.Config.Chain, chain.ChainID(13), "tablets first")
			}
		}
		require.Equal(t, 8, syncing)
	}
	s.settleDown()
	require.Equal(t, 45, s.on(9))
}

func TestAFlappingStoreGetsJoinersLater(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(1, Health{Reason: "silent"})
	s.round(nil, 100)
	s.set(1, Health{Alive: true, Flaps: 3})
	s.round(nil, 100)
	require.Equal(t, chain.StoreLive, s.st.Store(sid(1)).State)
	s.now = s.now.Add(19 * chain.Second)
	require.Equal(t, "nothing to change\n", s.plan(), "three losses: 5 s doubled twice")
	require.Contains(t, s.waitReason()[0], "once it has stayed up for 1 s more", "it is not absent")
	s.now = s.now.Add(2 * chain.Second)
	require.Contains(t, s.plan(), "is back")
}

func TestAFullStoreTakesNoJoiner(t *testing.T) {
	s := scene(t, 4, 3)
	s.set(4, Health{Alive: true, Full: true})
	s.set(1, Health{Broken: true})
	s.round(nil, 100)
	for _, c := range s.st.Chains {
		if c.Config.Member(rep(4, 1)) {
			continue
		}
		require.Empty(t, c.Config.Syncing)
	}
}

// Removals free space only on members and joiners. So a full store that did not rejoin its chains
// stayed full forever.
func TestAFullStoreRejoinsItsOwnChains(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(2, Health{Reason: "not mounted"})
	s.round(nil, 100)
	require.Zero(t, s.on(2))
	s.set(2, Health{Alive: true, Full: true})
	s.round(nil, 100)
	require.Contains(t, s.plan(), "fill 02000000/1 (is back with its rows)")
	s.round(nil, 100)
	// The masters do not know whether the store has room again, so they must not ask for deletions.
	require.Contains(t, s.waitReason()[0], "its store counts as full; see the advice about the store")
	s.settleDown()
	require.Equal(t, 4, s.on(2))
}

// Joiners on a full store wait for room. If only a few chains had one, removals in the others would
// not make any.
func TestAFullStoreRejoinsAllItsChainsAtOnce(t *testing.T) {
	s := manyChains(t)
	for i := 1; i <= 3; i++ {
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	s.set(2, Health{Reason: "not mounted"})
	s.round(nil, 1000)
	s.set(2, Health{Alive: true, Full: true})
	s.round(nil, 1000)
	s.round(nil, 1000)
	for _, c := range s.st.Chains {
		require.Equal(t, []chain.ReplicaID{rep(2, 1)}, c.Config.Syncing)
	}
}

// Without its rows, a full store would need room for a whole replica.
func TestAFullStoreWithoutItsRowsDoesNotRejoin(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(2, Health{Broken: true})
	s.round(nil, 100)
	s.set(2, Health{Alive: true, Full: true, Incarnation: 2})
	s.round(nil, 100)
	require.Equal(t, "nothing to change\n", s.plan())
	require.Contains(t, s.waitReason()[0], "is full and accepts no copies")
}

// An operator adds a directory because a store is full. Its joiners would wait for room forever.
func TestAnAddedStoreReplacesTheJoinersOfAFullOne(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(2, Health{Reason: "not mounted"})
	s.round(nil, 100)
	s.set(2, Health{Alive: true, Full: true})
	s.round(nil, 100)
	s.round(nil, 100)
	require.Equal(t, []chain.ReplicaID{rep(2, 1)}, s.cfg(1).Syncing)
	s.offer = []Offer{{Store: newStores(1, 4)[0]}}
	s.set(4, Health{Alive: true, Incarnation: 1})
	for range 4 { // no joiner gets in sync
		s.round(nil, 100)
	}
	require.Equal(t, []chain.ReplicaID{rep(4, 1+1)}, s.cfg(1).Syncing)
	s.settleDown()
	require.Equal(t, 4, s.on(4))
	require.Zero(t, s.on(2))
}

// An added store that was too small for its share stopped the writes to complete chains, which waited
// for it to have room.
func TestAFullStoreLosesJoinersThatNoChainNeeds(t *testing.T) {
	s := scene(t, 3, 3)
	s.offer = []Offer{{Store: newStores(1, 4)[0]}}
	s.set(4, Health{Alive: true, Incarnation: 1})
	for s.joining(4) == 0 {
		s.round(nil, 100)
	}
	s.set(4, Health{Alive: true, Incarnation: 1, Full: true})
	s.round(nil, 100)
	s.round(nil, 100)
	require.Zero(t, s.joining(4))
	require.Equal(t, "nothing to change\n", s.plan())
}

// joining returns the number of chains that have a joiner on a store.
func (s *sim) joining(store int) (n int) {
	for _, c := range s.st.Chains {
		if slices.ContainsFunc(c.Config.Syncing, func(r chain.ReplicaID) bool { return r.Store == sid(store) }) {
			n++
		}
	}
	return n
}

// When a store was full, nothing used to move to an added one, although it was added to make room.
func TestAnAddedStoreTakesItsShare(t *testing.T) {
	for _, full := range []bool{false, true} {
		s := manyChains(t)
		for i := 1; i <= 3; i++ {
			s.set(i, Health{Alive: true, Incarnation: 1, Full: full && i == 3})
		}
		n := newStores(1, 4)[0]
		n.Domain = [4]string{"z", "r", "h1", "d9"}
		s.offer = []Offer{{Store: n}}
		s.useOneHost()
		s.set(4, Health{Alive: true, Incarnation: 1})
		s.settleDown()
		if full {
			require.Equal(t, []int{45, 45, 0, 45}, []int{s.on(1), s.on(2), s.on(3), s.on(4)}, "the chains of the full store refuse new objects")
			s.set(3, Health{Alive: true})
			s.settleDown()
		}
		require.ElementsMatch(t, []int{34, 34, 34, 33}, []int{s.on(1), s.on(2), s.on(3), s.on(4)})
		for _, c := range s.st.Chains {
			require.Len(t, c.Config.Serving, 3)
		}
	}
}

// A store kept the failure domain in which it was created. After its disk had moved, a new store in
// its old place counted as the same disk, and got only half of its share.
func TestAMovedStoreChangesItsDomain(t *testing.T) {
	s := manyChains(t)
	moved, added := newStores(1, 3)[0], newStores(1, 4)[0]
	added.Domain, moved.Domain[3] = moved.Domain, "elsewhere"
	s.offer = []Offer{{Store: added}, {Store: moved}}
	s.useOneHost()
	moved = s.offer[1].Store
	for i := 1; i <= 4; i++ {
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	s.settleDown()
	require.Equal(t, moved.Domain, s.st.Store(sid(3)).Domain)
	require.ElementsMatch(t, []int{34, 34, 34, 33}, []int{s.on(1), s.on(2), s.on(3), s.on(4)})
	require.Equal(t, "nothing to change\n", s.plan())
	unknown := Command{Op: chain.OpID{7}, Domain: &SetDomain{ID: sid(9)}}
	require.ErrorContains(t, s.st.Apply(s.index+1, unknown).Err(), "is not known")
}

func TestTheFactorIsFollowedUpAndDown(t *testing.T) {
	s := scene(t, 3, 1)
	for i, f := range []uint8{3, 2, 1, 3} {
		s.index++
		require.NoError(t, s.st.Apply(s.index, Command{Op: chain.OpID{88, byte(i)}, Factor: &SetFactor{Expect: s.st.Factor, Factor: f}}).Err())
		s.settleDown()
		for _, c := range s.st.Chains {
			require.Len(t, c.Config.Serving, int(f))
			require.Equal(t, f, c.Config.Factor)
			require.Equal(t, min(2, f), c.Config.MinAck)
		}
	}
}

// A lower factor is a way to make room. But chains kept their member on the full store, and went on
// refusing new objects.
func TestAFullStoreLeavesFirst(t *testing.T) {
	for full, left := range map[int]int{
		2: 0,
		1: 4, // the other two are on the same host
	} {
		s := scene(t, 3, 3)
		s.set(full, Health{Alive: true, Full: true})
		s.setFactor(2)
		require.Equal(t, left, s.on(full), "store %d", full)
	}
}

func TestOpIDsAreDeterministic(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(1, Health{Broken: true})
	a, b := Next(s.st, s.observed(nil)), Next(s.st, s.observed(nil))
	require.Equal(t, a, b)
	s.round(nil, 1)
	c := Next(s.st, s.observed(nil))
	require.NotEqual(t, a[1].Op, c[0].Op, "another state gives another op id")
	require.Equal(t, strings.TrimSpace(a[1].String()), strings.TrimSpace(c[0].String()))
}

func TestBelowFactor(t *testing.T) {
	s := scene(t, 3, 3)
	installed := func(id chain.ChainID, _ chain.ReplicaID) chain.Epoch { return s.cfg(id).Epoch }
	nobody := func(chain.StoreID) bool { return false }
	require.Empty(t, s.st.BelowFactor(Confirm{installed, nobody, noneStopped}))
	require.Len(t, s.st.BelowFactor(Confirm{func(chain.ChainID, chain.ReplicaID) chain.Epoch { return chain.Epoch{} }, nobody, noneStopped}), 4, "nothing confirmed")
	require.Len(t, s.st.BelowFactor(Confirm{installed, func(id chain.StoreID) bool { return id == sid(2) }, noneStopped}), 4, "a store that is down")
	s.set(1, Health{Broken: true})
	s.round(nil, 2)
	require.Len(t, s.st.BelowFactor(Confirm{installed, nobody, noneStopped}), 4)
}

// Regression: the rows of a member whose store was away became void when another member diverged at the
// same time. They could be the last complete copy.
func TestAbsentMemberIsNotVoidBecauseAnotherDiverged(t *testing.T) {
	s := scene(t, 3, 3)
	s.work()
	cfg := s.cfg(1).Clone()
	last, diverged, away := cfg.Serving[0], cfg.Serving[1], cfg.Serving[2]
	left := chain.Report{Kind: chain.ReportDiverged, Chain: 1, Epoch: cfg.Epoch, From: diverged, Replica: diverged}
	s.obs[away.Store] = Health{Since: s.now}
	s.round([]chain.Report{left}, 100)
	s.obs[away.Store] = Health{Alive: true, Since: s.now, Incarnation: 1}
	s.obs[last.Store] = Health{Broken: true, Since: s.now}
	for s.round([]chain.Report{left}, 100) > 0 {
	}
	require.Equal(t, []chain.ReplicaID{away}, s.cfg(1).Serving)
}
