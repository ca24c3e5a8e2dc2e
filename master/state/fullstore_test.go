package state

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
)

// A former member returns on a full store, while its chain has all members but needs another. It was added and dropped in turns,
// each time with a new epoch.
func TestAFullFormerMemberDoesNotJoinAndLeaveInTurns(t *testing.T) {
	for _, factor := range []int{2, 3} {
		for _, fault := range []string{"damaged", "absent"} {
			for _, held := range []int64{0, gib / 2, gib} {
				for spares := range 2 {
					t.Run(fmt.Sprintf("factor %d, %s, %d MiB held, %d spares", factor, fault, held>>20, spares), func(t *testing.T) {
						s := sceneOnHosts(t, "abcde"[:factor+1+spares], uint8(factor))
						returnFull(s, held)
						reports := breakMembers(s, fault)
						require.NotContains(t, Predict(s.st, s.observed(reports)).Notes, "the plan is too long to show completely")
					})
				}
			}
		}
	}
}

// The chain waits for the member that has left last. The joiner was dropped for a store with room, and then chosen again.
func TestAFullJoinerStaysWhileItsChainAwaitsAnotherMember(t *testing.T) {
	s := sceneOnHosts(t, "abcde", 3)
	returnFull(s, gib)
	s.obs[s.cfg(1).Tail().Store] = Health{Reason: "silent", Since: s.now, Incarnation: 1}
	require.NotContains(t, Predict(s.st, s.observed(nil)).Notes, "the plan is too long to show completely")
}

// A joiner on a full store gives a chain that cannot commit no writes, so a store with room takes its place at once.
func TestAStalledChainLeavesAFullJoinerForASpare(t *testing.T) {
	s := sceneOnHosts(t, "abcde", 3)
	full := s.cfg(1).Head().Store
	returnFull(s, gib/2)
	for _, absent := range []chain.ReplicaID{s.cfg(1).Tail(), s.cfg(1).Head()} {
		require.True(t, s.comesToRest())
		s.obs[absent.Store] = Health{Reason: "silent", Since: s.now, Incarnation: 1}
		require.True(t, s.comesToRest())
		s.now = s.now.Add(startGrace)
	}
	require.True(t, s.comesToRest())
	require.Len(t, s.cfg(1).Syncing, 1)
	require.NotEqual(t, full, s.cfg(1).Syncing[0].Store)
}

// While no time passes and no copy ends, the planner learns nothing new. So it must not go on changing chains.
func TestJoinersDoNotTakeTurnsInRandomHistories(t *testing.T) {
	seeds := uint64(5000)
	if longtest.Short() {
		seeds = 200
	}
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 0))
		s := sceneOnHosts(t, []string{"abcd", "abcde", "aabbc", "aabbcc"}[rng.IntN(4)], uint8(2+rng.IntN(2)))
		s.st.Feature = chain.FeatureLayouts
		for _, c := range s.st.Chains {
			put(&s.sizes, c.Config.Chain, gib)
		}
		for range 25 {
			s.disturb(rng)
			if !s.comesToRest() {
				t.Errorf("seed %d: %s%s%+v", seed, s.plan(), dump(s.st), s.obs)
				break
			}
		}
	}
}

// disturb lets a random store go, return, fill up or measure its replicas, or lets time pass or copies end.
func (s *sim) disturb(rng *rand.Rand) {
	id := s.st.Stores[rng.IntN(len(s.st.Stores))].ID
	h := s.obs[id]
	switch rng.IntN(7) {
	case 0, 1:
		h.Alive, h.Since, h.Flaps = !h.Alive, s.now, rng.IntN(3)
	case 2:
		h.Full = !h.Full
	case 3:
		s.now = s.now.Add([]int64{3, 20, 700}[rng.IntN(3)] * chain.Second)
	case 4:
		held, size := map[chain.ChainID]int64{}, rng.Int64N(3)*gib/2
		for _, c := range s.st.Chains {
			held[c.Config.Chain] = size
		}
		put(&s.measured, id, held)
	default:
		for range 3 {
			s.applyAll(Next(s.st, s.observed(s.reports())))
		}
	}
	s.obs[id] = h
}

// comesToRest plans without reports, and reports whether that ends.
func (s *sim) comesToRest() bool {
	for range 20 {
		cmds := Next(s.st, s.observed(nil))
		if len(cmds) == 0 {
			return true
		}
		s.applyAll(cmds)
	}
	return false
}

// Below chain.FeatureGrowth, a move does not name the member that it replaces. Another one left, and the move began again.
func TestTabletsLeaveAFullStoreAtEachLevel(t *testing.T) {
	for _, level := range []uint32{chain.FeatureServed, chain.FeatureGrowth} {
		s := sceneOnHosts(t, "abcd", 2)
		s.st.Feature = level
		full := s.cfg(1).Head().Store
		s.st.Store(full).Class = chain.ClassSSD
		s.obs[full] = Health{Alive: true, Full: true, Leaving: 1 << 40, Incarnation: 1}
		s.settleDown()
		require.False(t, s.st.Chain(1).HasMember(full), "level %d", level)
	}
}

// returnFull lets the head of chain 1 be replaced, and then brings its store back full, with a part of each chain.
func returnFull(s *sim, held int64) {
	id, sizes := s.cfg(1).Head().Store, map[chain.ChainID]int64{}
	for _, c := range s.st.Chains {
		put(&s.sizes, c.Config.Chain, gib)
		sizes[c.Config.Chain] = held
	}
	s.obs[id] = Health{Reason: "silent", Since: s.now, Incarnation: 1}
	s.settleDown()
	s.obs[id] = Health{Alive: true, Full: true, Since: s.now, Incarnation: 1}
	put(&s.measured, id, sizes)
	s.now = s.now.Add(700 * chain.Second)
}

// breakMembers leaves chain 1 with one sound member, its tail. It returns the reports of the others.
func breakMembers(s *sim, fault string) (reports []chain.Report) {
	cfg := s.cfg(1)
	for _, r := range cfg.Serving[:len(cfg.Serving)-1] {
		if fault == "damaged" {
			reports = append(reports, damage(cfg, r))
		} else {
			s.obs[r.Store] = Health{Reason: "silent", Since: s.now, Incarnation: 1}
		}
	}
	return reports
}
