package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestAChainHasStartedOnceAllMembersHaveRun(t *testing.T) {
	s := scene(t, 3, 3)
	require.Empty(t, Started(s.st, s.confirm()), "below the feature level")
	mark := func(op byte, ids ...chain.ChainID) error {
		return s.st.Apply(99, Command{Op: chain.OpID{op}, Started: &MarkStarted{Chains: ids}}).Err()
	}
	require.ErrorContains(t, mark(7, 1), "feature level")
	s.apply(Command{Op: chain.OpID{8}, Feature: &SetFeature{Level: chain.FeatureStarted}})
	require.ErrorContains(t, mark(9, 1, 77), "chain 77 is not known")
	require.Empty(t, s.st.Map().Started)

	by := s.confirm()
	by.Installed = func(id chain.ChainID, r chain.ReplicaID) chain.Epoch {
		if id == 2 && r.Store == sid(3) {
			return chain.Epoch{}
		}
		return chain.Epoch{N: 1}
	}
	s.applyAll(Started(s.st, by))
	require.Equal(t, map[chain.ChainID]bool{1: true, 3: true, 4: true}, s.st.Map().Started)
	require.EqualValues(t, 1, s.cfg(1).Epoch.N)
	require.Empty(t, Started(s.st, by))
}

// Disks that were lost while a new group started could not be replaced, although no shard had ever been written to them.
func TestAGroupThatNeverTookAWriteNeedsNoStore(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newSim(t, 4, 3)
		s.useOneHost()
		s.settleDown()
		s.st.Feature = chain.FeatureRepair
		require.NoError(t, s.try(Command{Coding: &SetCoding{Code: chain.Code{K: 2, M: 2}}}))
		for s.st.CountChains(chain.KindCoded) == 0 {
			require.NotZero(t, s.round(s.reports(), 100), dump(s.st))
		}
		stores := rapid.Permutation([]int{1, 2, 3, 4})
		reported := stores.Draw(t, "order of reports")[:rapid.IntRange(0, 3).Draw(t, "reports")]
		s.compared = map[holding]bool{}
		for _, c := range s.st.chains().where((*Chain).isCoded) {
			head := c.Config.Head()
			s.compared[holding{c.Config.Chain, head}] = slices.Contains(reported, int(head.Store[0]))
		}
		s.applyAll(Started(s.st, s.confirm()))

		lost := stores.Draw(t, "order of losses")[:rapid.IntRange(1, 3).Draw(t, "losses")]
		for _, n := range lost {
			s.set(n, Health{})
		}
		for _, n := range lost {
			require.False(t, slices.ContainsFunc(s.st.OnlyOn(sid(n), s.confirm()), (*Chain).isCoded), "store %d is needed", n)
			s.replace(n)
			for range 3 { // no position can report before all disks are there
				s.round(nil, 100)
			}
		}
		s.settleDown()
		require.Empty(t, s.pending())
	})
}

// The status promised a rebuild after the time of an absence, although the position waited for another one.
func TestANewPositionSaysThatItIsRebuiltLast(t *testing.T) {
	s := scene(t, 6, 3)
	for i, store := range s.st.Stores {
		store.Domain[2] = fmt.Sprint("h", i/2)
	}
	s.st.Feature = chain.FeatureRepair
	require.NoError(t, s.try(Command{Coding: &SetCoding{Code: chain.DefaultCode}}))
	for s.st.CountChains(chain.KindCoded) == 0 {
		require.NotZero(t, s.round(s.reports(), 100), dump(s.st))
	}
	s.compared = map[holding]bool{}
	for _, c := range s.st.chains().where((*Chain).isCoded) {
		head := c.Config.Head()
		s.compared[holding{c.Config.Chain, head}] = head.Store != sid(1)
	}
	s.applyAll(Started(s.st, s.confirm()))
	s.set(1, Health{Broken: true})
	s.set(6, Health{})
	s.addDisk("h0") // it can replace only the first store
	for range 3 {
		s.awaitReplacement()
		s.round(nil, 100)
	}
	require.Contains(t, strings.Join(s.waitReason(), "\n"), "rebuilt after the other lost positions")
	s.addDisk("h2")
	s.settleDown()
	require.Empty(t, s.pending())
}
