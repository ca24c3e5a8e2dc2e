package status

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/master"
	"catena/objectd/gc"
)

// Regression: the drain of any disk hid the warning of the status.
func TestHostRiskCountsTheHostsWithCopies(t *testing.T) {
	two, three := fixture.OnHosts("a", "a", "b", "b"), fixture.OnHosts("a", "b", "c", "c")
	two.Stores[0].Intent, three.Stores[0].Intent = adminapi.ActionDrain, adminapi.ActionDrain
	require.Contains(t, HostRisk(two), "on only 2 hosts")
	require.Contains(t, HostRisk(three), "a drain moves the 3 copies to only 2 hosts")
	three.Stores[0].Replicas = 0
	require.Contains(t, HostRisk(three), "on only 2 hosts")
}

func TestViewsOfAllNodesAddUp(t *testing.T) {
	w := newCluster(3)
	st, views := w.st, w.views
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

// Regression: the status listed the nodes of the backup, and told the operator to start some that had been removed since.
func TestStatusShowsNoNodesOfABackup(t *testing.T) {
	st := fixture.TwoHosts()
	st.Restore = &adminapi.Restore{}
	var b strings.Builder
	require.NoError(t, Print(&b, st, false))
	require.Contains(t, b.String(), "being restored")
	require.NotContains(t, b.String(), "h2")
}

// Without a leader, status on a gateway did not say that chains were down.
func TestStatusWithoutMastersCountsTheChainsOfAbsentStores(t *testing.T) {
	w, m := newCluster(3), &chain.Map{Chains: map[chain.ChainID]chain.Config{}}
	for i, s := range w.st.Stores {
		m.Stores = append(m.Stores, s.Store.Store)
		m.Chains[chain.ChainID(i)] = chain.Config{MinAck: 1, Serving: []chain.ReplicaID{{Store: s.ID}}}
	}
	text := func() string {
		var st master.Status
		FillFromViews(&st, m, w.views)
		return verboseText(t, adminapi.Status{Unwritable: st.Unwritable, Nodes: nodesOf(w.st, w.views)})
	}
	require.NotContains(t, text(), "accept no writes")
	require.Contains(t, text(), "stop no host")
	delete(w.views.Nodes, w.st.Nodes[2].ID)
	require.Regexp(t, "(?s)reads and writes can fail.*1 in this node's map have a member that is absent", text())
}

// The free space of one disk counted once for each host that ran on the machine.
func TestHostsOnOneMachineShareTheirDevices(t *testing.T) {
	w := newCluster(3)
	w.space(1).Device = w.space(0).Device
	require.Equal(t, 3, w.status().Space.Devices)
	w.space(0).Machine, w.space(1).Machine = "m", "m"
	require.Equal(t, 2, w.status().Space.Devices)
	require.Contains(t, plainText(t, w.status()), "Disks h0:/d0 and h1:/d1 are on one physical disk")
}

func TestStatusSuggestsTheUpgradeAtEveryOldLevel(t *testing.T) {
	for level := range uint32(chain.NewestFeature + 1) {
		for _, w := range []*world{newServer(3), newCluster(3)} {
			w.st.Feature = level
			require.Equal(t, level < chain.NewestFeature, hasKind(w.status().Findings, "upgrade"), "level %d", level)
		}
	}
	require.False(t, canUpgrade(adminapi.Status{}), "the level is unknown until the masters have a leader")
}
