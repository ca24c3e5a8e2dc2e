package status

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/master"
)

// clusterText returns the output of `catena status` for a cluster.
func clusterText(t *testing.T, st *master.Status, views *ClusterView) string {
	t.Helper()
	var b strings.Builder
	require.NoError(t, Print(&b, adminapi.Status{
		Leader: OptionalID(st.Leader), Factor: int(st.Factor), Chains: 1, Nodes: nodesOf(st, views), Stores: StoresOf(st, views, nil, ClusterVoters(st)),
	}, false))
	return b.String()
}

func TestStatusWarnsOfFewerHostsThanCopies(t *testing.T) {
	const warning = "chains can stop if one host does"
	st, views := threeHosts()
	require.NotContains(t, clusterText(t, st, views), warning)
	drained := fixture.TwoHosts()
	drained.Stores[1].Intent = adminapi.ActionDrain
	require.Equal(t, 1, storageHosts(drained), "a drained host holds no copy")
	st.Nodes[2].Host = st.Nodes[1].Host
	require.Contains(t, clusterText(t, st, views), "3 copies need 3 hosts with stores, but the cluster has 2: "+warning)
	st.Factor = 2
	require.NotContains(t, clusterText(t, st, views), warning)
}

// Regression: the drain of any disk hid the warning of the status.
func TestHostRiskCountsTheHostsWithCopies(t *testing.T) {
	two, three := fixture.OnHosts("a", "a", "b", "b"), fixture.OnHosts("a", "b", "c", "c")
	two.Stores[0].Intent, three.Stores[0].Intent = adminapi.ActionDrain, adminapi.ActionDrain
	require.Contains(t, HostRisk(two), "on only 2 hosts")
	require.Contains(t, HostRisk(three), "a drain moves the 3 copies to only 2 hosts")
	three.Stores[0].Replicas = 0
	require.Contains(t, HostRisk(three), "on only 2 hosts")
}

// Regression: the advice for a full store was to cancel the drain of a removed one, and never named the drain that helped.
func TestFullStoreAdviceSkipsRemovedStores(t *testing.T) {
	st := fixture.OnHosts("a", "a", "b", "b", "c")
	st.Stores[0].Full, st.Stores[4].State, st.Stores[4].Intent = true, "replaced", adminapi.ActionRemove
	d := adviser{st: &master.Status{Factor: 3, Balanced: true}, stores: st.Stores}
	f := d.fullnessOf(&st.Stores[0], StoreView{})
	require.Nil(t, f.drainedWithRoom)
	require.Contains(t, f.deleteAdvice()[0], "`catena store drain`")
	st.Stores[1].Full = true
	f = d.fullnessOf(&st.Stores[0], StoreView{})
	require.NotContains(t, f.deleteAdvice()[0], "`catena store drain`")
}

func TestStatusShowsWhyANodeCannotBeReached(t *testing.T) {
	st, views := threeHosts()
	require.NotContains(t, clusterText(t, st, views), "cannot reach")
	n := &st.Nodes[2]
	n.Alive, n.Seen = false, "it is silent"
	delete(views.Nodes, n.ID)
	views.Errs = map[chain.NodeID]error{n.ID: errors.New("its certificate has expired")}
	require.Contains(t, clusterText(t, st, views), "cannot reach node 03000000 on host h2: its certificate has expired")
}

// Without a leader, status on a gateway did not say that chains were down.
func TestStatusWithoutMastersCountsTheChainsOfAbsentStores(t *testing.T) {
	known, views := threeHosts()
	m := &chain.Map{Chains: map[chain.ChainID]chain.Config{}}
	for i, s := range known.Stores {
		m.Stores = append(m.Stores, s.Store.Store)
		m.Chains[chain.ChainID(i)] = chain.Config{MinAck: 1, Serving: []chain.ReplicaID{{Store: s.ID}}}
	}
	text := func() string {
		var st master.Status
		FillFromViews(&st, m, views)
		var b strings.Builder
		printSummary(&b, adminapi.Status{Unwritable: st.Unwritable, Nodes: make([]adminapi.Node, len(known.Nodes))}, time.Time{})
		printChains(&b, adminapi.Status{Unwritable: st.Unwritable})
		return b.String()
	}
	require.NotRegexp(t, "OUTAGE|accept no writes", text())
	require.Contains(t, text(), "stop no other host or disk")
	delete(views.Nodes, known.Nodes[2].ID)
	require.Contains(t, text(), "1 chains in this node's map have a member that is absent")
	require.Contains(t, text(), "data: OUTAGE: 1 chain accepts no writes until")
}

// A node with only stores has no admin API, and no other node sees its quarantine.
func TestStatusRecommendsQuarantineCommandsOnlyWhereTheyWork(t *testing.T) {
	st, views := threeHosts()
	s := &st.Stores[1]
	s.Full, views.Nodes[s.Node].Stores[s.ID].Space.Quarantined = true, 1
	st.Nodes[1].Roles = chain.AllRoles
	require.Contains(t, clusterText(t, st, views), "(`catena quarantine list` on host h1)")
	require.Contains(t, clusterText(t, st, views), "catena quarantine drop")
	st.Nodes[1].Roles = chain.RoleStore
	require.NotContains(t, clusterText(t, st, views), "catena quarantine")
}

// The free space of one disk counted once for each host that ran on the machine.
func TestHostsOnOneMachineShareTheirDevices(t *testing.T) {
	st, views := threeHosts()
	require.Equal(t, adminapi.TotalSpace{Free: 3, Devices: 3}, adminapi.Total(StoresOf(st, views, nil, nil)))
	for _, s := range st.Stores[:2] {
		views.Nodes[s.Node].Stores[s.ID].Space.Machine = "m"
	}
	out := adminapi.Status{Nodes: nodesOf(st, views), Stores: StoresOf(st, views, nil, nil)}
	require.Equal(t, adminapi.TotalSpace{Free: 2, Devices: 2}, adminapi.Total(out.Stores))
	var b strings.Builder
	printSharedDevices(&b, out)
	require.Contains(t, b.String(), "h0:/d, h1:/d share device 8:1")
}

func TestStatusSaysHowItsSizesDifferFromTheStoreList(t *testing.T) {
	var b strings.Builder
	printSpace(&b, adminapi.Status{Space: adminapi.TotalSpace{Devices: 1}})
	require.Contains(t, b.String(), "`catena store list` shows only replicas")
}

// Regression: the status listed the nodes of the backup, and told the operator to start some that had been removed since.
func TestStatusShowsNoNodesOfABackup(t *testing.T) {
	st := fixture.TwoHosts()
	st.Restore = &adminapi.Restore{}
	var b strings.Builder
	require.NoError(t, Print(&b, st, false))
	require.Contains(t, b.String(), "RESTORING")
	require.NotContains(t, b.String(), "h2")
}

func TestStatusSaysHowToGetMissingVotersBack(t *testing.T) {
	const advice = "if they are lost for good, join new ones"
	st := fixture.TwoHosts()
	st.VotersWanted, st.Nodes[1].Alive = 3, false
	var b strings.Builder
	printClusterMasters(&b, st)
	require.NotContains(t, b.String(), advice, "the absent node cannot vote")
	st.Nodes[1].Roles = []string{"master"}
	printClusterMasters(&b, st)
	require.Contains(t, b.String(), advice)
}

func TestStatusSuggestsTheUpgradeAtEveryOldLevel(t *testing.T) {
	for level := range uint32(chain.NewestFeature + 1) {
		for _, nodes := range [][]adminapi.Node{nil, {{Feature: chain.NewestFeature}}} {
			var b strings.Builder
			printNodes(&b, adminapi.Status{Chains: 1, Feature: level, Nodes: nodes})
			require.Equal(t, level < chain.NewestFeature, strings.Contains(b.String(), "`catena upgrade`"), "level %d, %d nodes", level, len(nodes))
		}
	}
	var b strings.Builder
	printNodes(&b, adminapi.Status{})
	require.Empty(t, b.String(), "the level is unknown until the masters have a leader")
}
