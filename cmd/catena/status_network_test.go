package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin"
)

func textOfStatus(t *testing.T, st admin.Status) string {
	var b strings.Builder
	require.NoError(t, printStatus(&b, st, false))
	return b.String()
}

// Regression: a gateway that could not reach the leader reported an outage of the cluster, and pointed to a restore.
func TestANodeThatIsCutOffDoesNotReportAnOutage(t *testing.T) {
	st := admin.Status{Node: fullID("aa"), Unwritable: 53, Nodes: []admin.Node{
		{ID: fullID("aa"), Host: "gw", Alive: true}, {ID: fullID("bb"), Host: "h0"}, {ID: fullID("cc"), Host: "h1", Alive: true},
	}}
	require.Contains(t, textOfStatus(t, st), "OUTAGE")
	st.Nodes[2].HasLeader = true
	text := textOfStatus(t, st)
	require.Regexp(t, `CUT OFF.*cc000000 \(h1\)`, text)
	require.NotRegexp(t, "OUTAGE|NO LEADER|restore", text)
}

func TestStatusNamesOneWayLinks(t *testing.T) {
	st := twoHosts()
	require.NotContains(t, textOfStatus(t, st), "network:")
	st.Nodes[1].Error = "i/o timeout"
	require.Contains(t, textOfStatus(t, st), "(h2) sends heartbeats, but does not respond")
	st.Nodes[1].Error, st.Nodes[1].Alive, st.Nodes[1].Unheard = "", false, true
	require.Contains(t, textOfStatus(t, st), "(h2) runs, but its heartbeats do not reach the leader")
}
