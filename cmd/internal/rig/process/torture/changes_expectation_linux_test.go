package torture

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/replicas"
)

// chunkRange returns a range of chunks with 10 bytes each.
func chunkRange(least, most int64) replicas.Range {
	return replicas.Range{Min: replicas.Amount{Chunks: least, Bytes: 10 * least}, Max: replicas.Amount{Chunks: most, Bytes: 10 * most}}
}

// afterLoss returns the expectation after store 9 was lost, and a status that agrees with it.
func afterLoss() (*expectation, *adminapi.Status) {
	t := &expectation{before: mapWith(1, 2, 9), after: mapWith(1, 2, 9), lost: []string{chain.StoreID{9}.String()}, Bounds: replicas.Bounds{
		Uncopied: []replicas.Range{chunkRange(7, 8), chunkRange(3, 4)}, Stores: map[chain.StoreID]replicas.Range{{1}: chunkRange(20, 22)},
	}}
	return t, &adminapi.Status{Factor: 3, MapVersion: 7, Below: 1, ChunksBelow: 10, BytesBelow: 100, Stores: []adminapi.Store{
		{ID: chain.StoreID{1}.String(), State: "live", Alive: true, Space: &adminapi.Space{Chunks: 20}}, {ID: t.lost[0], State: "absent"},
	}}
}

func TestAStatusIsJudgedFromBothSides(t *testing.T) {
	for _, c := range []struct {
		chunks, bytes     int64
		uncounted, stored int
		ok                bool
	}{
		{10, 100, 0, 20, true}, {12, 120, 0, 22 + maxClonesInFlight, true},
		{9, 100, 0, 20, false}, {13, 100, 0, 20, false}, {10, 99, 0, 20, false}, {10, 121, 0, 20, false},
		{10, 100, 0, 19, false}, {10, 100, 0, 23 + maxClonesInFlight, false},
		{3, 30, 1, 20, true}, {2, 30, 1, 20, false}, {0, 0, 3, 20, true}, {13, 100, 3, 20, false},
	} {
		want, st := afterLoss()
		want.isLossRecent = true // that excuses nothing once the status shows the loss
		st.ChunksBelow, st.BytesBelow, st.Uncounted, st.Stores[0].Space.Chunks = c.chunks, c.bytes, c.uncounted, c.stored
		lags, err := want.judge(st)
		require.False(t, lags)
		require.Equal(t, c.ok, err == nil, "%+v: %v", c, err)
	}
}

func TestAStatusMayOverlookOnlyARecentLoss(t *testing.T) {
	want, st := afterLoss()
	st.Below, st.ChunksBelow, st.BytesBelow, st.Stores[1].State, st.Stores[1].Alive = 0, 0, 0, "live", true
	_, err := want.judge(st)
	require.ErrorIs(t, err, errStatus)

	want.isLossRecent = true
	lags, err := want.judge(st)
	require.NoError(t, err)
	require.True(t, lags)

	st.Below, st.ChunksBelow = 1, 13
	_, err = want.judge(st)
	require.ErrorIs(t, err, errStatus)
}

func TestAStatusWithoutMastersIsJudgedByItsChunks(t *testing.T) {
	want, st := afterLoss()
	st.Factor, st.Below = 0, 0
	_, err := want.judge(st)
	require.NoError(t, err)
	st.ChunksBelow = 9
	_, err = want.judge(st)
	require.ErrorIs(t, err, errStatus)
}

func TestChainsAndTabletsAreJudgedFromBothSides(t *testing.T) {
	tabletWith := func(stores ...byte) *chain.Map {
		m := mapWith(stores...)
		cfg := m.Chains[1]
		cfg.Kind = chain.KindIndex
		m.Chains[1] = cfg
		return m
	}
	for _, c := range []struct {
		before, after   *chain.Map
		chains, tablets int
		ok              bool
	}{
		{tabletWith(1, 2, 9), tabletWith(1, 2), 1, 1, true},
		{tabletWith(1, 2, 9), tabletWith(1, 2), 0, 1, false}, {tabletWith(1, 2, 9), tabletWith(1, 2), 1, 0, false},
		{tabletWith(1, 2, 9), tabletWith(1, 2), 2, 1, false}, {mapWith(1, 2), mapWith(1, 2), 1, 1, false},
		{tabletWith(1, 2), tabletWith(1, 2, 3), 0, 0, true}, {tabletWith(1, 2), tabletWith(1, 2, 3), 1, 1, true},
		{tabletWith(1, 2, 3), tabletWith(1, 2, 3), 1, 0, false},
	} {
		want, st := afterLoss()
		want.before, want.after, st.Below, st.TabletsBelow, st.ChunksBelow = c.before, c.after, c.chains, c.tablets, 0
		require.Equal(t, c.ok, want.checkChains(st, false) == nil, "%+v", c)
	}
}

func TestAStatusMustShowAnIntactStoreAsWorking(t *testing.T) {
	want, st := afterLoss()
	st.Leader = st.Stores[0].ID
	require.NoError(t, want.checkStores(st))
	st.Stores[0].State = "absent"
	require.ErrorIs(t, want.checkStores(st), errStatus)
	st.Stores = st.Stores[1:]
	require.ErrorIs(t, want.checkStores(st), errStatus)
}

func TestAStatusMayBeIncompleteOnlyBriefly(t *testing.T) {
	var o observer
	complete, incomplete, now := &adminapi.Status{Leader: "a"}, &adminapi.Status{Leader: "a", Uncounted: 1}, time.Unix(1, 0)
	require.NoError(t, o.limitIncomplete(incomplete, now))
	require.NoError(t, o.limitIncomplete(complete, now.Add(lossLag)))
	require.NoError(t, o.limitIncomplete(incomplete, now.Add(2*lossLag)))
	require.NoError(t, o.limitIncomplete(incomplete, now.Add(3*lossLag)))
	require.ErrorIs(t, o.limitIncomplete(incomplete, now.Add(4*lossLag)), errStatus)
}
