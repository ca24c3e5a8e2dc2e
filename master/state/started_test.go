package state

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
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
