package state

import (
	"bytes"
	"os"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// trustHistory returns a cluster of two nodes, and one command of each kind.
func trustHistory() (*State, []Command) {
	a, b := chain.NodeID{1}, chain.NodeID{2}
	var cmds []Command
	for i, c := range []ChangeTrust{
		{Kind: SetCredentials, Node: a, Credentials: chain.NodeCredentials{Key: chain.ID128{3}, Generation: 2, NextKey: chain.ID128{4}, JoinSecret: chain.ID128{5}, Serial: 1}},
		{Kind: RevokeTokens}, {Kind: RevokeCA}, {Kind: RevokeGossipKey}, {Kind: RevokeJoinSecrets, Digest: chain.ID128{6}},
		{Kind: ReplaceNodeKey, Node: a}, {Kind: UnlockNode, Node: b}, {Kind: LockNode, Node: b},
		{Kind: SetCA, Number: 2, Digest: chain.ID128{7}},
		{Kind: SetGossipKey, Gossip: chain.GossipKey{Number: 2, Key: bytes.Repeat([]byte{8}, gossipKeySize)}},
		{Kind: SetKeys, From: "one", To: "two"},
	} {
		cmds = append(cmds, Command{Op: chain.OpID{byte(i + 1)}, Trust: &c})
	}
	return &State{Cluster: chain.ClusterID{1}, Feature: chain.FeatureSecrets, Nodes: []chain.Node{{ID: a}, {ID: b}}, Keys: "one"}, cmds
}

func goldenTrust(t *testing.T) *State {
	snapshot, err := os.ReadFile("testdata/state-trust.golden")
	require.NoError(t, err)
	st, err := DecodeSnapshot(snapshot)
	require.NoError(t, err)
	return st
}

func TestGoldenTrust(t *testing.T) {
	st, cmds := trustHistory()
	entry, err := os.ReadFile("testdata/entry-trust.golden")
	require.NoError(t, err)
	decoded, err := Decode(entry)
	require.NoError(t, err)
	require.Equal(t, cmds, decoded)
	older := st.Clone()
	older.Feature--
	for _, cmd := range cmds {
		require.NoError(t, st.execute(cmd), cmd)
		require.ErrorIs(t, older.execute(cmd), ErrNeedsUpgrade, cmd)
	}
	require.Equal(t, goldenTrust(t), st)
}

func TestLateCommandsBringNoSecretBack(t *testing.T) {
	st, a, b := goldenTrust(t), chain.NodeID{1}, chain.NodeID{2}
	for _, c := range []ChangeTrust{
		{Kind: SetCA, Number: 1, Digest: chain.ID128{9}}, {Kind: SetCA, Number: 2, Digest: chain.ID128{9}},
		{Kind: SetGossipKey, Gossip: chain.GossipKey{Number: 2, Key: make([]byte, gossipKeySize)}},
		{Kind: SetCredentials, Node: a, Credentials: chain.NodeCredentials{Key: chain.ID128{9}, Generation: 2}},
		{Kind: SetCredentials, Node: b, Credentials: chain.NodeCredentials{Key: chain.ID128{9}}},
		{Kind: RevokeJoinSecrets, Digest: chain.ID128{5}},
		{Kind: SetKeys, From: "one", To: "three"},
	} {
		require.Error(t, st.trust().change(&c), c)
	}
	require.NoError(t, st.trust().change(&ChangeTrust{Kind: LockNode, Node: b}))
	require.Equal(t, goldenTrust(t), st)
	require.NoError(t, st.setNode(&chain.Node{ID: b, Feature: st.Feature}))
	require.True(t, st.Map().ShutsOut(b))
}

func TestARestoreKeepsTheNewestRevocations(t *testing.T) {
	backup, _ := trustHistory()
	newer := goldenTrust(t).Map()
	newer.Version++
	st, err := Collect(backup, []Survey{{Map: newer}}).Adopt(1, chain.Node{})
	require.NoError(t, err)
	require.Equal(t, []any{newer.Trust, newer.Keys, newer.Nodes}, []any{st.Trust, st.Keys, st.Nodes})
}
