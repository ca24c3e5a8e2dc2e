package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestARemovedNodeKeepsItsFilesWhileAChainIsDown(t *testing.T) {
	a, b := chain.StoreID{1}, chain.StoreID{2}
	m := &chain.Map{
		Stores: []chain.Store{{ID: a, State: chain.StoreLive}, {ID: b, State: chain.StoreFailed}},
		Chains: map[chain.ChainID]chain.Config{1: {Serving: []chain.ReplicaID{{Store: b}, {Store: a}}}},
	}
	require.Equal(t, errNodeRemoved, removalCause(m))
	m.Chains[2] = chain.Config{Serving: []chain.ReplicaID{{Store: b}}}
	require.Equal(t, errRemovedButKept, removalCause(m))
}
