package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/master"
)

// Regression: a gateway that could not reach the leader reported an outage of the cluster, and pointed to a restore.
func TestANodeThatIsCutOffDoesNotReportAnOutage(t *testing.T) {
	st := adminapi.Status{Node: fixture.FullID("aa"), Unwritable: 53, Nodes: []adminapi.Node{
		{ID: fixture.FullID("aa"), Host: "gw", Alive: true}, {ID: fixture.FullID("bb"), Host: "h0"}, {ID: fixture.FullID("cc"), Host: "h1", Alive: true},
	}}
	require.Contains(t, statusText(t, st), "OUTAGE")
	st.Nodes[2].HasLeader = true
	text := statusText(t, st)
	require.Regexp(t, `CUT OFF.*cc000000 \(h1\)`, text)
	require.NotRegexp(t, "OUTAGE|NO LEADER|restore", text)
}

func TestStatusNamesOneWayLinks(t *testing.T) {
	st := fixture.TwoHosts()
	require.NotContains(t, statusText(t, st), "network:")
	st.Nodes[1].Error = "i/o timeout"
	require.Contains(t, statusText(t, st), "(h2) has sent heartbeats recently, but does not respond")
	st.Nodes[1].Error, st.Nodes[1].Alive, st.Nodes[1].Unheard = "", false, true
	require.Contains(t, statusText(t, st), "(h2) runs, but its heartbeats do not reach the leader")
}

// Regression: a gateway could not connect to one storage host, and failed every read. Status on the other nodes showed no fault.
func TestStatusNamesBrokenLinksOfOtherNodes(t *testing.T) {
	gateway, host, down := chain.NodeID{1}, chain.NodeID{2}, chain.NodeID{3}
	ms := master.Status{Leader: chain.StoreID{1}, Nodes: []master.NodeStatus{
		{Node: chain.Node{ID: gateway, Host: "gw"}, Alive: true}, {Node: chain.Node{ID: host, Host: "h1"}, Alive: true},
	}}
	views := &ClusterView{Self: host, Nodes: map[chain.NodeID]*NodeView{gateway: {Unreachable: []chain.NodeID{down}}, host: {}}}
	st := adminapi.Status{Leader: "leader", Chains: 45, Factor: 3, MapVersion: 1, Nodes: nodesOf(&ms, views)}
	require.NoError(t, CheckAwaited(st, false))

	views.Nodes[gateway].Unreachable = []chain.NodeID{down, host}
	st.Nodes = nodesOf(&ms, views)
	const link = "node 01000000 (gw) cannot connect to 02000000 (h1)"
	require.Contains(t, statusText(t, st), link+"\n  requests through")
	require.EqualError(t, CheckAwaited(st, false), link)
}
