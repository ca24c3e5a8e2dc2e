package chain

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestRetiredIsTheSetOfItsRanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var retired Retired
		var last ChainID
		want := map[ChainID]bool{}
		for range rapid.IntRange(0, 8).Draw(t, "ranges") {
			first := ChainID(rapid.IntRange(1, 50).Draw(t, "first"))
			r := ChainRange{first, first + ChainID(rapid.IntRange(0, 6).Draw(t, "more"))}
			retired, last = retired.With(r), max(last, r.Last)
			for id := r.First; id <= r.Last; id++ {
				want[id] = true
			}
		}
		runs := 0
		for id := range ChainID(60) {
			require.Equal(t, want[id], retired.Has(id), "%d in %v", id, retired)
			if want[id] && !want[id+1] {
				runs++
			}
		}
		require.Len(t, retired, runs)
		require.Equal(t, last, retired.Last())
	})
}

func TestAStoreWithAnOldMapCannotRuleOutAFence(t *testing.T) {
	m := &Map{Chains: map[ChainID]Config{
		1: {Kind: KindData, Epoch: Epoch{N: 1}},
		2: {Kind: KindCoded, Epoch: Epoch{N: 1}, Shard: Shard{Code: DefaultCode}},
	}}
	require.NoError(t, m.CheckFence(2, Epoch{N: 1}))
	require.Error(t, m.CheckFence(2, Epoch{N: 2}))
	require.Error(t, m.CheckFence(3, Epoch{N: 1}))
	require.NoError(t, m.CheckFence(1, Epoch{N: 2}), "a data chain has no fence")
}
