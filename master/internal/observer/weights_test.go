package observer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/master/state"
)

// Regression: writes during a change caused another move at its end, which no estimate had included.
func TestWeightsStayWhileChainsAreCopied(t *testing.T) {
	type sizes = map[chain.ChainID]int64
	data := &state.Chain{Config: chain.Config{Chain: 2, Kind: chain.KindData}}
	st := &state.State{Chains: []*state.Chain{{Config: chain.Config{Chain: 1, Kind: chain.KindIndex}}, data}}
	var w weights
	now := chain.Instant(1)
	after := func(d time.Duration, size int64) sizes {
		now += chain.Instant(d)
		return w.update(st, sizes{1: size, 2: size}, now)
	}
	require.Equal(t, sizes{1: 90, 2: 90}, after(0, 90))
	require.Equal(t, sizes{1: 100, 2: 100}, after(time.Second, 100))

	data.Config.Syncing = []chain.ReplicaID{{Store: chain.StoreID{1}}}
	require.Equal(t, sizes{1: 110, 2: 100}, after(time.Second, 110), "tablets split, so their sizes are never held")
	require.Equal(t, sizes{1: 125, 2: 100}, after(time.Hour, 125))
	require.Equal(t, sizes{1: 126, 2: 126}, after(time.Second, 126), "the weights were outdated")

	data.Config.Syncing = nil
	require.Equal(t, sizes{1: 120, 2: 126}, after(weightsHold-1, 120))
	require.Equal(t, sizes{1: 120, 2: 120}, after(1, 120))
}
