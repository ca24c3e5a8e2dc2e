package state

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// newWithoutStores returns a function that applies a command to a cluster that began without stores.
func newWithoutStores(t *testing.T) (*State, func(Command) error) {
	st, index := &State{}, uint64(0)
	apply := func(c Command) error {
		index++
		c.Op = chain.OpID{byte(index)}
		defer func() { require.NoError(t, st.Check()) }()
		return st.Apply(index, c).Err()
	}
	init := Init{Cluster: chain.ClusterID{1}, Tablets: 2, DataChains: 2, Feature: chain.FeatureNodes - 1}
	require.ErrorContains(t, apply(Command{Init: &init}), "0 stores")
	init.Feature = chain.FeatureNodes
	require.NoError(t, apply(Command{Init: &init}))
	return st, apply
}

func TestChainsAreCreatedOnceEnoughStoresHaveJoined(t *testing.T) {
	st, apply := newWithoutStores(t)
	create := Command{Chains: &CreateChains{Tablets: 2, DataChains: 2}}
	for i := range byte(3) {
		require.ErrorContains(t, apply(create), "factor 3")
		require.NoError(t, apply(Command{AddStore: &AddStore{Store: NewStore{ID: chain.StoreID{i + 1}, Node: chain.NodeID{i + 1}}}}))
	}
	require.NoError(t, apply(create))
	require.Len(t, st.Map().Chains, 5)
	require.ErrorContains(t, apply(create), "has chains already")
}

func TestTheFeatureLevelWaitsForEveryNode(t *testing.T) {
	st, apply := newWithoutStores(t)
	node := func(id byte, level uint32) Command {
		return Command{Node: &chain.Node{ID: chain.NodeID{id}, Host: "h" + string('0'+id), Feature: level}}
	}
	raise := Command{Feature: &SetFeature{Level: chain.FeatureNodes + 1}}
	require.NoError(t, apply(node(1, chain.FeatureNodes+1)))
	require.NoError(t, apply(node(2, chain.FeatureNodes)))
	require.ErrorContains(t, apply(raise), "on h2 runs a release")
	require.NoError(t, apply(node(2, chain.FeatureNodes+1)))
	require.NoError(t, apply(raise))
	require.EqualValues(t, chain.FeatureNodes+1, st.Map().Feature)
	require.ErrorContains(t, apply(node(3, chain.FeatureNodes)), "but the cluster uses")
}

func TestNodesNeedTheirFeatureLevel(t *testing.T) {
	st, apply := newWithoutStores(t)
	st.Feature = chain.FeatureNodes - 1
	require.ErrorContains(t, apply(Command{Node: &chain.Node{ID: chain.NodeID{1}, Feature: chain.FeatureNodes}}), "feature level")
	require.ErrorContains(t, apply(Command{AddStore: &AddStore{Store: NewStore{ID: chain.StoreID{1}, Node: chain.NodeID{1}}}}), "feature level")
}

func TestSharingAHostCountsOnlyIfThereAreEnoughHosts(t *testing.T) {
	st, apply := newWithoutStores(t)
	add := func(id byte, host string) {
		require.NoError(t, apply(Command{AddStore: &AddStore{Store: NewStore{ID: chain.StoreID{id}, Domain: [4]string{2: host, 3: string(id)}}}}))
	}
	add(1, "a")
	add(2, "a")
	add(3, "b")
	require.NoError(t, apply(Command{Chains: &CreateChains{Tablets: 2, DataChains: 2}}))
	require.Zero(t, st.SharingHost())
	add(4, "c")
	require.Equal(t, 5, st.SharingHost())
}
