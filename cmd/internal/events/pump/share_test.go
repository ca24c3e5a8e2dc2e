package pump

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// mapWithGateways returns a map of 30 tablets. Node 1 has no gateway, and the tails of all but the first, whose tail is on node 2.
func mapWithGateways() *chain.Map {
	m := &chain.Map{Feature: chain.FeatureChanges, Chains: map[chain.ChainID]chain.Config{}}
	for i, roles := range []chain.Roles{chain.RoleStore, chain.AllRoles, chain.RoleGateway} {
		id := chain.NodeID{byte(i + 1)}
		m.Nodes, m.Stores = append(m.Nodes, chain.Node{ID: id, Roles: roles}), append(m.Stores, chain.Store{ID: id, Node: id})
	}
	for id := range chain.ChainID(30) {
		m.Tablets = append(m.Tablets, chain.Tablet{ID: chain.TabletID(id), Chain: id})
		m.Chains[id] = chain.Config{Kind: chain.KindIndex, Serving: []chain.ReplicaID{{Store: chain.StoreID{1}}}}
	}
	m.Chains[0].Serving[0].Store = chain.StoreID{2}
	return m
}

func TestGatewaysShareTheTablets(t *testing.T) {
	m, second, third := mapWithGateways(), chain.NodeID{2}, chain.NodeID{3}
	require.Equal(t, second, Owner(m, &m.Tablets[0], nil))
	require.NotEmpty(t, Share(m, third, nil))
	require.ElementsMatch(t, m.Tablets, append(Share(m, second, nil), Share(m, third, nil)...))
	require.Equal(t, m.Tablets, Share(m, third, func(chain.NodeID) bool { return false }))
	m.Nodes = nil
	require.Equal(t, m.Tablets, Share(m, chain.NodeID{}, nil))
	m.Feature--
	require.Empty(t, Share(m, chain.NodeID{}, nil))
}

func TestRollbackMarkChangesIfATabletMayHaveGoneBack(t *testing.T) {
	m := mapWithGateways()
	before := RollbackMarkOf(m)
	m.Version, m.Chains[99] = 7, chain.Config{Kind: chain.KindData}
	m.Forced = map[chain.ChainID]chain.ForcedStart{99: {Epoch: chain.Epoch{N: 3}}}
	require.Equal(t, before, RollbackMarkOf(m))
	m.Forced[1] = chain.ForcedStart{Epoch: chain.Epoch{N: 3}}
	forced := RollbackMarkOf(m)
	require.NotEqual(t, before, forced)
	m.Version = chain.FirstOfRecovery(1)
	require.NotEqual(t, forced, RollbackMarkOf(m))
}
