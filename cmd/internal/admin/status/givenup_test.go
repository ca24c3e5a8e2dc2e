package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

func TestNoStoreIsNeededForShardsThatWereGivenUp(t *testing.T) {
	dead := master.StoreStatus{OnlyCopy: 3, NeededShards: 2}
	dead.ID = chain.StoreID{1}
	st := &master.Status{Stores: []master.StoreStatus{dead}}
	for _, id := range []chain.ChainID{10, 20} {
		var c master.ChainStatus
		c.Config = chain.Config{Chain: id, Kind: chain.KindCoded, Serving: []chain.ReplicaID{{Store: dead.ID}}}
		st.Below = append(st.Below, c)
	}
	check := func(needed int, losses ...chain.Loss) {
		t.Helper()
		st.Losses = losses
		s := WithoutGivenUpShards(st).Stores[0]
		require.Equal(t, needed, s.NeededShards)
		require.Equal(t, 1, OnlyChains(&s), "the only copy of a chain still counts")
		require.Equal(t, dead, st.Stores[0])
	}
	first, second := chain.Loss{Chain: 10, Positions: []chain.ChainID{10}}, chain.Loss{Chain: 20, Positions: []chain.ChainID{20}}
	check(2)
	check(1, first)
	check(0, first, second)
	check(1, first, chain.Loss{Chain: 20}) // the position has been complete since, so it has new shards
}

func TestAddSaysWhatTheReplacedStoreHad(t *testing.T) {
	st, added := codedStatus(3), adminapi.AddStoreResponse{Replaced: chain.StoreID{1}}
	require.Contains(t, AddedText(st, added), "parts of erasure-coded files")
	require.NotContains(t, AddedText(st, added), "stay unavailable")
	st.Stores[0].OnlyCopy, st.Stores[0].NeededShards = 0, 0
	st.Forced = []adminapi.Forced{{Chain: 10, GivenUp: true, Kept: true}}
	require.Contains(t, AddedText(st, added), "brings back none of the objects")
}

func TestALossLeadsTheStatusUntilItsRelease(t *testing.T) {
	st := codedStatus(0)
	st.Forced = []adminapi.Forced{{Chain: 10, GivenUp: true, Kept: true}}
	require.Regexp(t, "(?s)^Data was lost.*\nlost: 1 chain", verboseText(t, st))
	st.Forced[0].Kept = false
	require.Regexp(t, "(?s)^All files.*An earlier recovery gave up data.*\nlost: 1 chain", verboseText(t, st))
}
