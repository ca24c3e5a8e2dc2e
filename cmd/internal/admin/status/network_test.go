package status

import (
	"testing"
	"time"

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
	require.Contains(t, verboseText(t, st), "Host h0 is down")
	st.Nodes[2].HasLeader = true
	text := verboseText(t, st)
	require.Regexp(t, `(?s)cut off from the cluster.*send clients to host h1`, text)
	require.NotRegexp(t, "is down|NO LEADER|recover", text)
}

// Regression: a host that reached no other one reported an outage of the cluster.
func TestAHostThatReachesNoMajoritySaysSoFirst(t *testing.T) {
	self, second, third := fixture.FullID("aa"), fixture.FullID("bb"), fixture.FullID("cc")
	st := adminapi.Status{Node: self, Unwritable: 53, Nodes: []adminapi.Node{
		{ID: self, Host: "h1", Voter: true, Alive: true}, {ID: second, Host: "h2", Voter: true, Error: "timeout"}, {ID: third, Host: "h3", Voter: true, Error: "timeout"},
	}}
	require.NotContains(t, verboseText(t, st), "cut off", "only masters are down")
	st.Stores = []adminapi.Store{{ID: fixture.FullID("dd"), Node: second, State: "absent"}}
	require.Regexp(t, `^Hosts h2 and h3 are down, or cut off`, verboseText(t, st))
	require.Contains(t, OverviewOf(st).Headline(), "cut off")
	require.ErrorContains(t, CheckAwaited(st, false), "cut off from this one")
	st.Nodes[2].Error = ""
	require.NotContains(t, verboseText(t, st), "cut off", "two of three can elect a leader")
}

// Regression: the estimate was about a second while all chains waited for a timer.
func TestStatusNamesAPauseWithItsEnd(t *testing.T) {
	st := fixture.TwoHosts()
	paused := chainFor(&master.ChainStatus{Unwritable: true, Pause: 6500 * time.Millisecond})
	st.Trouble, st.Below, st.Unwritable = []adminapi.Chain{paused}, 1, 1
	st.Copies = &adminapi.Copies{Repairs: 1, BytesLeft: 1}
	text := verboseText(t, st)
	require.Contains(t, text, "no estimate while chains wait for members, for up to 7 s more")
}

func TestStatusNamesOneWayLinks(t *testing.T) {
	st := fixture.TwoHosts()
	require.NotContains(t, verboseText(t, st), "respond")
	st.Nodes[1].Error = "i/o timeout"
	require.Contains(t, verboseText(t, st), "alive, but no response to this node")
	st.Nodes[1].Error, st.Nodes[1].Alive, st.Nodes[1].Unheard = "", false, true
	require.Contains(t, verboseText(t, st), "responds to this node, but is absent for the masters")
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
	const link = "Node 01000000 (gw) cannot connect to 02000000 (h1)"
	require.Contains(t, verboseText(t, st), link)
	require.ErrorContains(t, CheckAwaited(st, false), "Host gw cannot connect")
}

// Regression: a restarted host without a leader showed the nodes and chains of its last snapshot.
func TestAStatusThatIsOlderThanTheMapIsDropped(t *testing.T) {
	voters := []master.VoterStatus{{Role: master.RoleCandidate}}
	old := master.Status{Version: 100, Chains: 45, Nodes: []master.NodeStatus{{}}, Voters: voters}
	st := old
	DropObsolete(&st, &chain.Map{Version: 100})
	require.Equal(t, old, st)
	DropObsolete(&st, &chain.Map{Version: 119})
	require.Equal(t, master.Status{Voters: voters}, st)

	old.Leader = chain.StoreID{1}
	st = old
	DropObsolete(&st, &chain.Map{Version: 119})
	require.Equal(t, old, st, "a map may overtake the status of a leader")
}
