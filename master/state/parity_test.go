package state

import (
	"fmt"
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

var code44 = chain.Code{K: 4, M: 4}

func TestMoreThanTwoParityShardsNeedTheirLevelAndFactor(t *testing.T) {
	s := scene(t, 8, 3)
	enable := func(code chain.Code) error { return s.try(Command{Coding: &SetCoding{Code: code}}) }
	s.st.Feature = chain.FeatureCapacity - 1
	require.ErrorContains(t, enable(code44), ErrNeedsUpgrade.Error())
	s.st.Feature++
	require.ErrorContains(t, enable(chain.Code{K: 3, M: 5}), "1 to 4 parity shards")
	require.ErrorContains(t, enable(chain.Code{K: 2, M: 3}), "no more parity shards than data shards")
	require.ErrorContains(t, enable(code44), "first run `catena factor 5`")
	s.setFactor(5)
	require.NoError(t, enable(code44))
	require.Equal(t, 5, s.st.VotersForCoding())
	require.ErrorContains(t, s.try(Command{Factor: &SetFactor{Expect: 5, Factor: 4}}), "needs a factor of at least 5")
}

func TestANewClusterGetsTheCopiesThatItsCodeNeeds(t *testing.T) {
	for code, want := range map[chain.Code]int{code21: 3, {K: 2, M: 2}: 3, {K: 3, M: 3}: 4, code44: 5} {
		st := &State{}
		create := Init{Cluster: chain.ClusterID{1}, Stores: newStores(code.Width(), 1), Tablets: 2, DataChains: 2, Feature: chain.FeatureCapacity, Code: code}
		require.NoError(t, st.Apply(1, Command{Init: &create}).Err())
		for _, c := range st.Chains {
			require.Len(t, c.Config.Serving, want, code)
		}
	}
}

func TestAnUpgradeLeavesTabletsTheirExtraMember(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 8)
	s.st.Feature = chain.FeatureCapacity
	s.setFactor(5)
	require.NoError(t, s.try(Command{Coding: &SetCoding{Code: code44}}))
	require.EqualValues(t, 6, s.st.FactorOf(chain.KindIndex))
}

// A backup may be from before the first code, or may be missing.
func TestRestoredMastersKeepTheFactorOfTablets(t *testing.T) {
	for level, want := range map[uint32]uint8{chain.FeatureCapacity - 1: 4, chain.FeatureCapacity: 3} {
		s := newSim(t, 6, 3)
		s.st.Feature = level
		before := s.st.Clone()
		require.NoError(t, s.try(Command{Coding: &SetCoding{Code: chain.DefaultCode}}))
		s.settleDown()
		before.Feature, s.st.Feature = chain.FeatureCapacity, chain.FeatureCapacity
		survey := s.survey()
		for _, backup := range []*State{before, s.st} {
			s.restore(backup, survey)
			require.Equal(t, want, s.st.FactorOf(chain.KindIndex), "level %d", level)
		}
	}
}

// The cluster begins on one host, as after a join, and the planner spreads everything.
func TestAStrongCodeOnThreeHostsSurvivesTheLossOfOne(t *testing.T) {
	for _, code := range []chain.Code{chain.DefaultCode, {K: 3, M: 3}, {K: 6, M: 3}, {K: 8, M: 4}} {
		t.Run(code.String(), func(t *testing.T) {
			s := newSim(t, code.Width(), 3)
			for i, store := range s.st.Stores {
				store.Domain[hostLevel] = fmt.Sprint("h", 3*i/code.Width())
			}
			s.st.Feature = chain.FeatureCapacity
			s.setFactor(FactorFor(code))
			require.NoError(t, s.try(Command{Coding: &SetCoding{Code: code}}))
			s.settleDown()
			s.requireSpread(slices.Repeat([]int{code.Width() / 3}, 3)...)
			for _, c := range s.st.chains().where(func(c *Chain) bool { return !c.isCoded() }) {
				hosts := map[hostPath]bool{}
				for _, r := range c.Config.Serving {
					hosts[s.st.stores().hostOf(r.Store)] = true
				}
				require.Len(t, hosts, 3, "chain %d", c.Config.Chain)
				require.Greater(t, len(c.Config.Serving), int(code.M))
			}
		})
	}
}
