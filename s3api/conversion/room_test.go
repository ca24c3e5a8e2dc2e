package conversion

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/wire"
	"catena/s3api/cluster"
)

func TestRoomLeavesTheHeadroomOfTheCodesStores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		code, member, older, other := chain.Code{K: 4, M: 1}, chain.StoreID{1}, chain.StoreID{2}, chain.StoreID{3}
		m := mapOfGroups(code, []chain.StoreID{member, older, {4}, {5}, {6}})
		r := &Room{Map: func() *chain.Map { return m }, Disks: func() []wire.DiskState {
			return []wire.DiskState{{Store: member, Free: 110, Headroom: 50}, {Store: older}, {Store: other, Headroom: 100}}
		}}
		require.ErrorIs(t, r.Admit(code, 204, true), cluster.ErrNoRoom)
		require.Equal(t, &Shortage{Store: member, Free: 110, Needed: 150}, r.Shortage())
		require.NoError(t, r.Admit(code, 200, true))
		require.Nil(t, r.Shortage())

		require.NoError(t, r.Admit(code, 244, false), "a blob that has begun goes on down to the headroom")
		require.ErrorIs(t, r.Admit(code, 4, false), cluster.ErrNoRoom)
		time.Sleep(shortageLasts + time.Second)
		require.Nil(t, r.Shortage())
		require.NoError(t, r.Admit(code, 40, true), "it has measured again")
	})
}

// mapOfGroups returns a map with a group on each list of stores.
func mapOfGroups(code chain.Code, groups ...[]chain.StoreID) *chain.Map {
	m := &chain.Map{Chains: map[chain.ChainID]chain.Config{}}
	for _, stores := range groups {
		for i, on := range stores {
			id := chain.ChainID(len(m.Chains) + 1)
			m.Chains[id] = chain.Config{
				Chain: id, Kind: chain.KindCoded, Factor: 1, MinAck: 1, Shard: chain.Shard{Code: code, Number: uint8(i)}, Serving: []chain.ReplicaID{{Store: on}},
			}
			m.Stores = append(m.Stores, chain.Store{ID: on, State: chain.StoreLive})
		}
	}
	return m
}

func TestRoomGoesOnWhileSomeGroupHasSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		code, small, large := chain.Code{K: 2, M: 1}, chain.StoreID{1}, chain.StoreID{2}
		m := mapOfGroups(code, []chain.StoreID{small, {3}, {4}}, []chain.StoreID{large, {3}, {4}})
		disks := []wire.DiskState{{Store: small, Free: 60, Headroom: 50}, {Store: large, Free: 200, Headroom: 50}}
		r := &Room{Map: func() *chain.Map { return m }, Disks: func() []wire.DiskState { return disks }}
		require.NoError(t, r.Admit(code, 40, true))
		require.Equal(t, []chain.ChainID{1}, r.Crowded())

		disks[1].Free = 90
		time.Sleep(measureEvery)
		require.ErrorIs(t, r.Admit(code, 40, true), cluster.ErrNoRoom)
		require.Equal(t, &Shortage{Store: large, Free: 90, Needed: 100}, r.Shortage())
	})
}
