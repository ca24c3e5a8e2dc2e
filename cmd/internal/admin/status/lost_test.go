package status

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/master"
	"catena/master/state"
)

// Regression: chains could be given up while their stores were only full, or on a host in maintenance.
func TestStoresThatAreExpectedBackAreObstacles(t *testing.T) {
	own, serviced, burned := chain.NodeID{1}, chain.NodeID{2}, chain.NodeID{3}
	st := &master.Status{Maintenance: map[chain.NodeID]int64{serviced: 1}}
	for i, id := range []chain.NodeID{own, serviced, burned, burned} {
		s := master.StoreStatus{Seen: "silent", Away: &master.Away{For: time.Hour}}
		s.ID, s.Node = chain.StoreID{byte(i + 1)}, id
		st.Stores = append(st.Stores, s)
	}
	for id, host := range map[chain.NodeID]string{own: "h1", serviced: "h2", burned: "h3"} {
		st.Nodes = append(st.Nodes, master.NodeStatus{Node: chain.Node{ID: id, Host: host}})
	}
	view := &NodeView{Stores: map[chain.StoreID]StoreView{{1}: {Path: "/d1", Failure: FailureOf(syscall.ENOSPC)}}}
	views := &ClusterView{Self: own, Nodes: map[chain.NodeID]*NodeView{own: view}}

	got := LostStores(st, views, []state.LostChain{{Stores: []chain.StoreID{{1}, {2}, {3}}}}, "h1")
	require.Len(t, got, 3)
	require.Equal(t, "/d1", got[0].Path)
	require.Contains(t, got[0].Obstacle, "only full")
	require.Contains(t, got[1].Obstacle, endCommand("h2"))
	require.Equal(t, []string{"h3", "absent", "silent", ""}, []string{got[2].Host, got[2].State, got[2].Reason, got[2].Obstacle})
	require.WithinDuration(t, time.Now().Add(-time.Hour), got[2].AwaySince, 30*time.Minute)
}

func TestAStoreThatHasJustLeftIsAwaited(t *testing.T) {
	st := &master.Status{Stores: []master.StoreStatus{{Away: &master.Away{For: time.Second, WaitLeft: time.Hour}}, {Away: &master.Away{For: time.Hour}}}}
	st.Stores[0].ID, st.Stores[1].ID = chain.StoreID{1}, chain.StoreID{2}
	got := LostStores(st, &ClusterView{}, []state.LostChain{{Stores: []chain.StoreID{{1}, {2}}}}, "h1")
	require.WithinDuration(t, time.Now().Add(time.Hour), got[0].AwaitedUntil, 30*time.Minute)
	require.Zero(t, got[1].AwaitedUntil)
}
