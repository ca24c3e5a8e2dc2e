package state

import (
	"slices"
	"strings"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// addStores offers new stores with the given numbers, and plans until there is nothing left to do.
func (s *sim) addStores(ids ...int) {
	for _, id := range ids {
		s.offer = append(s.offer, Offer{Store: newStores(1, id)[0]})
		s.set(id, Health{Alive: true, Incarnation: 1})
	}
	s.useOneHost()
	s.settleDown()
}

// One lost store kept all chains from moving to new stores, although no chain needed it any more. So the other
// stores stayed full, and writes failed.
func TestALostStoreThatNoChainNeedsStopsNoMoves(t *testing.T) {
	for name, lost := range map[string]Health{"failed": {Broken: true}, "absent": {Reason: "not mounted"}} {
		t.Run(name, func(t *testing.T) {
			s := scene(t, 4, 3)
			s.st.Feature = chain.NewestFeature
			s.set(4, lost)
			s.settleDown()
			require.Zero(t, s.on(4))
			s.set(4, lost) // its absence is new to a server that was just started
			s.addStores(5, 6, 7)
			for i := 5; i <= 7; i++ {
				require.Positive(t, s.on(i))
			}
			require.True(t, Explain(s.st, s.observed(nil)).Balanced)
		})
	}
}

// With a factor of 1, the chains of a lost store stay down. The others can use new stores.
func TestChainsThatAreDownStopNoMoves(t *testing.T) {
	s := manyChains(t)
	for i := 1; i <= 3; i++ {
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	s.setFactor(1)
	lost := s.on(3)
	require.Greater(t, lost, 10)
	s.set(3, Health{Broken: true})
	s.addStores(4)
	require.Equal(t, lost, s.on(3))
	require.InDelta(t, s.on(1), s.on(4), 2)
}

// Regression: stores that had lost their files were the emptiest, so healthy chains moved onto them. These chains were down once
// the operator had put the old files back.
func TestNoChainMovesForBalanceWhileOldFilesAreAwaited(t *testing.T) {
	s := manyChains(t)
	for i := 1; i <= 3; i++ {
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	s.settleDown()
	s.offer = []Offer{{Store: newStores(1, 4)[0]}}
	s.set(4, Health{Alive: true, Incarnation: 1})
	s.useOneHost()
	var lost []chain.Report
	for range 20 {
		lost = nil
		for _, r := range s.cfg(1).Serving {
			lost = append(lost, chain.Report{Kind: chain.ReportDiverged, Chain: 1, Epoch: s.cfg(1).Epoch, From: r, Replica: r, Detail: "files gone"})
		}
		s.pass(1_000_000)
		s.round(append(s.reports(), lost...), 1<<20)
		s.work()
	}
	require.NotNil(t, s.st.Store(sid(4)))
	for _, c := range s.st.Chains[1:44] {
		require.False(t, slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool { return r.Store == sid(4) }), "chain %d", c.Config.Chain)
	}
	require.Contains(t, strings.Join(Explain(s.st, s.observed(lost)).Notes, "\n"), "no replicas move for balance or placement while chain 1 is down")
}

// A chain that lacks a member and has no room for it anywhere kept all others from moving.
func TestAChainWithoutRoomForAMemberStopsNoMoves(t *testing.T) {
	s := smallDisk(t, 4<<30)
	s.offer = nil
	s.settleDown()
	s.sizes[1] = 2 << 30
	s.set(3, Health{Broken: true})
	s.settleDown()
	for _, id := range []int{5, 6, 7} {
		s.capacity[sid(id)] = 2 << 30
	}
	s.addStores(5, 6, 7)
	require.Len(t, s.cfg(1).Serving, 2)
	for i := 5; i <= 7; i++ {
		require.Greater(t, s.on(i), 20)
	}
	require.False(t, Explain(s.st, s.observed(nil)).Balanced, "a larger store would help")
}

// awaitedStore returns a cluster that waits for store 3 to return, and has an empty store 4.
func awaitedStore(t *testing.T) *sim {
	s := manyChains(t)
	for i := 1; i <= 4; i++ {
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	s.set(3, Health{Reason: "not mounted"})
	s.offer = []Offer{{Store: newStores(1, 4)[0]}}
	for range 3 {
		s.round(s.reports(), 1000)
	}
	return s
}

// A chain that lacks a member gets one before any chain moves, and the status says so.
func TestMovesWaitForRepairs(t *testing.T) {
	s := awaitedStore(t)
	plan := Explain(s.st, s.observed(nil))
	require.Empty(t, plan.Commands)
	require.False(t, plan.Balanced)
	require.Contains(t, plan.Waits[1], "the store of a former member is absent")
	s.now = s.now.Add(601 * chain.Second)
	require.Contains(t, s.plan(), "the chain lacks a member")
	s.round(nil, 1000)
	plan = Explain(s.st, s.observed(nil))
	require.Len(t, plan.Notes, 1)
	require.Contains(t, plan.Notes[0], "no other replicas move until the repairs have ended; waiting for chain 1: 04000000/2 is being filled")
	s.settleDown()
	require.Equal(t, 45, s.on(4))
}

// Regression: the copies of the first chains failed again and again, and the other chains never got a turn.
func TestChainsWhoseCopiesFailedWaitForOthers(t *testing.T) {
	s := awaitedStore(t)
	s.now = s.now.Add(601 * chain.Second)
	firstToJoin := func() chain.ChainID {
		obs := s.observed(nil)
		obs.Limits.JoinsPerTarget = 1
		cmds := Explain(s.st, obs).Commands
		require.Len(t, cmds, 1)
		return cmds[0].Change.Chain
	}
	first := firstToJoin()
	s.st.Chain(first).Next++
	require.NotEqual(t, first, firstToJoin())
}

// Regression: a factor of 1 left chains on a store that had returned damaged data, and removed their intact copies.
func TestALowerFactorEmptiesAStoreThatHadDamage(t *testing.T) {
	s := manyChains(t)
	for i := 1; i <= 3; i++ {
		s.set(i, Health{Alive: true, Incarnation: 1, HadDamage: i == 2})
	}
	s.setFactor(1)
	require.Zero(t, s.on(2))
	require.InDelta(t, s.on(1), s.on(3), 2)
	require.Empty(t, Explain(s.st, s.observed(nil)).Commands)
}

// Regression: any member on a full store could leave a chain that lacked chunks. It could be the only one with a chunk for
// which the others had no room, or the only one on a second disk.
func TestWhichMemberLeavesAChainThatLacksChunks(t *testing.T) {
	for name, c := range map[string]struct {
		full        []int
		sharedDisk  bool
		wantMembers int
	}{
		"none is full":               {nil, false, 3},
		"one is full":                {[]int{3}, false, 2},
		"all are full":               {[]int{1, 2, 3}, false, 3},
		"the others are on one disk": {[]int{3}, true, 3},
	} {
		t.Run(name, func(t *testing.T) {
			const dataChain = 45
			s := manyChains(t)
			if c.sharedDisk {
				s.st.Store(sid(2)).Domain = s.st.Store(sid(1)).Domain
			}
			s.lackChunks = map[chain.ChainID]bool{dataChain: true}
			for i := 1; i <= 3; i++ {
				h := Health{Alive: true, Incarnation: 1, Free: 1 << 40}
				if slices.Contains(c.full, i) {
					h.Full, h.Free = true, 0
				}
				s.set(i, h)
			}
			s.setFactor(2)
			require.Len(t, s.cfg(dataChain).Serving, c.wantMembers)
		})
	}
}

// Three members on one host counted as no worse than two. So no single move was a gain, and chains stayed on the first host.
func TestChainsLeaveTheFirstHostOneMemberAtATime(t *testing.T) {
	s := manyChains(t)
	s.useOneHost()
	for i, host := range []string{"second", "third"} {
		n := newStores(1, 4+i)[0]
		n.Domain[2] = host
		s.offer = append(s.offer, Offer{Store: n})
	}
	for i := 1; i <= 5; i++ {
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	s.settleDown()
	require.Equal(t, []int{45, 45}, []int{s.on(4), s.on(5)})
}
