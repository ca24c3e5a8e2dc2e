package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/master/state"
)

func TestAMapShowsOnlyTheOrderThatHasChangedIt(t *testing.T) {
	node := chain.NodeID{1}
	newMap := func() *chain.Map {
		m := &chain.Map{Trust: chain.Trust{CANumber: 2}, Nodes: []chain.Node{{ID: node}}}
		m.Nodes[0].Trust.Generation = 3
		return m
	}
	effects := []struct {
		kind  state.TrustKind
		apply func(*chain.Map)
	}{
		{state.RevokeCA, func(m *chain.Map) { m.Trust.CANumber++ }},
		{state.LockNode, func(m *chain.Map) { m.Nodes[0].Trust.Locked = true }},
		{state.ReplaceNodeKey, func(m *chain.Map) { m.Nodes[0].Trust.ReplaceKey = true }},
		{state.ReplaceNodeKey, func(m *chain.Map) { m.Nodes[0].Trust.Generation++ }},
	}
	for _, effect := range effects {
		after := newMap()
		effect.apply(after)
		for _, other := range effects {
			order := state.ChangeTrust{Kind: other.kind, Node: node}
			require.Equal(t, other.kind == effect.kind, showsOrder(newMap(), after, order), "%s after %s", other.kind, effect.kind)
			require.False(t, showsOrder(newMap(), nil, order))
		}
	}
}
