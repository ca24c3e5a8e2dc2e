package objectd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store"
)

// Regression: the repair of a store began after the other stores of its node had failed, because the map still showed them as live.
func TestSalvageDoesNotRelyOnAStoreThatHasJustFailed(t *testing.T) {
	damaged, other := chain.StoreID{1}, chain.StoreID{2}
	members := []chain.ReplicaID{{Store: other, Incarnation: 1}}
	n, d := &Node{isCurrent: true}, newDisk(DiskConfig{ID: other})
	n.putDisk(d)
	n.cmap.Store(&chain.Map{
		Stores: []chain.Store{{ID: damaged, State: chain.StoreFailed}, {ID: other, State: chain.StoreLive}},
		Chains: map[chain.ChainID]chain.Config{1: {Serving: members, Settled: members}},
	})
	require.True(t, n.goOnWithout(damaged))
	d.err.Store(new(error(store.ErrDamaged)))
	require.False(t, n.goOnWithout(damaged))
}
