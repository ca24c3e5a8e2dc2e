package status

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/objectd/gc"
)

// threeHosts returns a healthy cluster. Node i has store i and a voter, and all disks have the same number.
func threeHosts() (*master.Status, *ClusterView) {
	st := &master.Status{Leader: chain.StoreID{0: 1}, Factor: 3, Tablets: 1, VotersWanted: 3, VotersReady: 3}
	views := &ClusterView{Nodes: map[chain.NodeID]*NodeView{}}
	for i := range byte(3) {
		id := chain.ID128{0: i + 1}
		st.Nodes = append(st.Nodes, master.NodeStatus{Node: chain.Node{ID: id, Host: fmt.Sprint("h", i), Address: fmt.Sprint("h", i, ":9002")}, Alive: true})
		st.Voters = append(st.Voters, master.VoterStatus{Store: id, Node: id, Role: "follower"})
		s := master.StoreStatus{Alive: true}
		s.ID, s.Node, s.State = id, id, chain.StoreLive
		st.Stores = append(st.Stores, s)
		views.Nodes[id] = &NodeView{Stores: map[chain.StoreID]StoreView{
			id: {Path: "/d", Used: true, NeedsJoin: true, Space: &adminapi.Space{Device: "8:1", Free: 1}},
		}}
	}
	return st, views
}

// adviceIn returns the advice about a store of a cluster.
func adviceIn(st *master.Status, views *ClusterView, store int) string {
	return StoresOf(st, views, nil, ClusterVoters(st))[store].Next
}

func TestAdviceAboutAStoreOnAnotherHost(t *testing.T) {
	st, views := threeHosts()
	id := st.Stores[1].ID
	v := views.Nodes[id].Stores[id]
	v.Slow = new(time.Minute)
	views.Nodes[id].Stores[id] = v
	advice := adviceIn(st, views, 1)
	require.Contains(t, advice, "it is on host h1")
	require.Contains(t, advice, "mount an empty disk at /d", "disks of other hosts are other disks")
	require.Contains(t, advice, "--join TOKEN@HOST")

	st.Voters[2].Role = "absent"
	require.Contains(t, adviceIn(st, views, 1), "do not replace it yet: the masters would lack a majority")
}

func TestAdviceAboutAHostThatIsDown(t *testing.T) {
	st, views := threeHosts()
	st.Nodes[2].Alive, st.Stores[2].Alive, st.Stores[2].Away, st.BelowFactor = false, false, &master.Away{}, 1
	delete(views.Nodes, st.Nodes[2].ID)
	advice := adviceIn(st, views, 2)
	require.Contains(t, advice, "start catena on host h2")
	require.Contains(t, advice, "`catena node remove ")
	require.NotContains(t, advice, "stop the server")

	st.Stores[2].OnlyCopy = 1
	require.Contains(t, adviceIn(st, views, 2), "do not empty or replace its directory")
	st.Nodes[2].Alive = true
	require.Contains(t, adviceIn(st, views, 2), "`catena status` on host h2")
}

func TestAdviceAboutAHostThatHasJoinedAgain(t *testing.T) {
	st, views := threeHosts()
	successor := st.Nodes[2]
	successor.ID = chain.NodeID{0: 4}
	st.Nodes = append(st.Nodes, successor)
	st.Nodes[2].Alive, st.Stores[2].Alive, st.Stores[2].Away, st.BelowFactor = false, false, &master.Away{}, 1
	delete(views.Nodes, st.Nodes[2].ID)
	advice := adviceIn(st, views, 2)
	require.Contains(t, advice, "host h2 has joined again as node 04000000")
	require.NotContains(t, advice, "--join")

	st.Stores[2].OnlyCopy = 1
	require.Contains(t, adviceIn(st, views, 2), "to bring it back")
	st.Stores[2].OnlyCopy, st.Leader = 0, chain.StoreID{}
	require.Contains(t, adviceIn(st, views, 2), "to bring it back", "the masters may need its voter")
}

func TestViewsOfAllNodesAddUp(t *testing.T) {
	st, views := threeHosts()
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for i, n := range st.Nodes {
		at := noon.Add(time.Duration(i) * time.Hour)
		views.Nodes[n.ID].Release = &gc.PendingRelease{Bytes: map[chain.ChainID]int64{7: 10}, From: at, Until: at}
		views.Nodes[n.ID].MissingReads = 1
	}
	sum := views.total()
	require.Equal(t, &gc.PendingRelease{Bytes: map[chain.ChainID]int64{7: 30}, From: noon, Until: noon.Add(2 * time.Hour)}, sum.Release)
	require.EqualValues(t, 3, sum.MissingReads)
}
