package torture

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/replicas"
)

// chunkRange returns a range of chunks with 10 bytes each.
func chunkRange(least, most int64) replicas.Range {
	return replicas.Range{Least: replicas.Amount{Chunks: least, Bytes: 10 * least}, Most: replicas.Amount{Chunks: most, Bytes: 10 * most}}
}

// afterLoss returns the truth after store 9 was lost, and a status that agrees with it.
func afterLoss() (*truth, *admin.Status) {
	t := &truth{m: mapWith(1, 2, 9), lost: []string{chain.StoreID{9}.String()}, Bounds: replicas.Bounds{
		Uncopied: []replicas.Range{chunkRange(7, 8), chunkRange(3, 4)}, Stores: map[chain.StoreID]replicas.Range{{1}: chunkRange(20, 22)},
	}}
	return t, &admin.Status{Factor: 3, MapVersion: 7, Below: 1, ChunksBelow: 10, BytesBelow: 100, Stores: []admin.Store{
		{ID: chain.StoreID{1}.String(), State: "live", Alive: true, Space: &admin.Space{Chunks: 20}}, {ID: t.lost[0], State: "absent"},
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
		truth, st := afterLoss()
		truth.isLossRecent = true // that excuses nothing once the status shows the loss
		st.ChunksBelow, st.BytesBelow, st.Uncounted, st.Stores[0].Space.Chunks = c.chunks, c.bytes, c.uncounted, c.stored
		lags, err := truth.judge(st)
		require.False(t, lags)
		require.Equal(t, c.ok, err == nil, "%+v: %v", c, err)
	}
}

func TestAStatusMayOverlookOnlyARecentLoss(t *testing.T) {
	truth, st := afterLoss()
	st.Below, st.ChunksBelow, st.BytesBelow, st.Stores[1].State, st.Stores[1].Alive = 0, 0, 0, "live", true
	_, err := truth.judge(st)
	require.ErrorIs(t, err, errStatus)

	truth.isLossRecent = true
	lags, err := truth.judge(st)
	require.NoError(t, err)
	require.True(t, lags)

	st.Below, st.ChunksBelow = 1, 13
	_, err = truth.judge(st)
	require.ErrorIs(t, err, errStatus)
}

func TestAStatusWithoutMastersIsJudgedByItsChunks(t *testing.T) {
	truth, st := afterLoss()
	st.Factor, st.Below = 0, 0
	_, err := truth.judge(st)
	require.NoError(t, err)
	st.ChunksBelow = 9
	_, err = truth.judge(st)
	require.ErrorIs(t, err, errStatus)
}
