package state

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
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
