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

func TestSalvageNeedsKOtherPositions(t *testing.T) {
	damaged, n := chain.StoreID{0}, &Node{isCurrent: true}
	m := &chain.Map{Chains: map[chain.ChainID]chain.Config{}}
	for i, state := range []chain.StoreState{chain.StoreFailed, chain.StoreLive, chain.StoreLive} {
		id, members := chain.ChainID(1+i), []chain.ReplicaID{{Store: chain.StoreID{byte(i)}, Incarnation: 1}}
		shard := chain.Shard{Code: chain.Code{K: 2, M: 1}, Number: uint8(i)}
		m.Stores = append(m.Stores, chain.Store{ID: members[0].Store, State: state})
		m.Chains[id] = chain.Config{Chain: id, Kind: chain.KindCoded, Serving: members, Settled: members, Shard: shard}
	}
	n.putDisk(newDisk(DiskConfig{ID: damaged}))
	n.cmap.Store(m)
	require.True(t, n.goOnWithout(damaged))
	m.Pending = map[chain.ChainID]bool{3: true}
	require.True(t, n.goOnWithout(damaged), "a group that has not started has no shards")
	for id, c := range m.Chains {
		c.Shard.Generation++
		m.Chains[id] = c
	}
	require.False(t, n.goOnWithout(damaged))
}
