package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

func TestTrustNamesWhatAReplacementWaitsFor(t *testing.T) {
	for want, test := range map[string]struct {
		change             func(*chain.Map)
		isAbsent, isActive bool
	}{
		"":                      {change: func(m *chain.Map) { m.Nodes[1].Trust = chain.NodeTrust{Locked: true} }},
		"the CA is revoked":     {change: func(m *chain.Map) { m.Trust.CA = chain.ID128{} }, isActive: true},
		"next gossip key":       {change: func(m *chain.Map) { m.RemovedNodes = []chain.NodeID{{9}} }, isActive: true},
		"secrets replace ca":    {change: func(m *chain.Map) { m.Nodes[0].Trust.Serial = 0 }, isAbsent: true, isActive: true},
		"has not replaced":      {change: func(m *chain.Map) { m.Nodes[1].Trust.ReplaceKey = true }, isActive: true},
		"STILL VALID":           {change: func(m *chain.Map) { m.Nodes[1].Trust.ReplaceKey = true }, isAbsent: true},
		"accepts the old":       {change: func(m *chain.Map) { m.Nodes[1].Trust.Serial = 0 }, isAbsent: true},
		"with a new token":      {change: func(m *chain.Map) { m.Nodes[1].Trust = chain.NodeTrust{} }, isAbsent: true},
		"a revoked join secret": {change: func(m *chain.Map) { m.Trust.RevokedSecrets = []chain.ID128{{2}} }},
	} {
		done := chain.NodeTrust{NodeCredentials: chain.NodeCredentials{Key: chain.ID128{1}, JoinSecret: chain.ID128{2}, Serial: 1}}
		m := &chain.Map{
			Feature: chain.FeatureSecrets, Trust: chain.Trust{Serial: 1, CANumber: 1, CA: chain.ID128{3}},
			Nodes: []chain.Node{{ID: chain.NodeID{1}, Voter: true, Trust: done}, {ID: chain.NodeID{2}, Voter: true, Trust: done}},
		}
		test.change(m)
		got := trustOf(m, []master.NodeStatus{{Node: m.Nodes[0], Alive: true}, {Node: m.Nodes[1], Alive: !test.isAbsent}})
		require.Contains(t, UnfinishedTrust(got), want)
		require.Equal(t, want == "", UnfinishedTrust(got) == "")
		require.Equal(t, test.isActive, len(got.Pending) > 0, want)
	}
}

func TestProblemsShowAnUnfinishedReplacementAndALockedNode(t *testing.T) {
	st := adminapi.Status{Leader: "l", Trust: &adminapi.Trust{Blocked: []string{"a node is absent"}}, Nodes: []adminapi.Node{{ID: "0123456789", Locked: true}}}
	st.Chains = 1
	got := OverviewOf(st).Problems
	require.Len(t, got, 2)
	require.Contains(t, got[0].Title, "is locked out")
	require.Equal(t, Finding{Kind: "secrets_unfinished", Level: Warning, Title: "A replacement of secrets is not finished.", Lines: []string{"A node is absent."}}, got[1])
	require.Equal(t, "locked out", NodeState(st.Nodes[0]))
}
