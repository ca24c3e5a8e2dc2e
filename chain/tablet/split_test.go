package tablet_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	. "catena/chain/tablet"
)

// beginSplit commits the first entry of a split at "m".
func (w *world) beginSplit() {
	w.t.Helper()
	require.NoError(w.t, w.BeginSplit(chain.OwnerKey(bucket, "m"), w.Tablet.ID+1))
	require.NoError(w.t, w.Commit(w.Last()))
}

func TestReplicasDeriveTheSameChildAtAnyPosition(t *testing.T) {
	w := newWorld(t)
	w.mustOK(w.cmd("z", inline(1, "z")))
	w.beginSplit()
	first, err := w.Child()
	require.NoError(t, err)
	for _, step := range []func(){
		func() { w.mustOK(w.cmd("a", inline(2, "in the millisecond of the split"))) },
		func() { w.do(w.cmd("z", &DeleteObject{})) },
		func() { w.mustOK(w.cmd("a", &DeleteMany{Keys: []DeleteKey{{Key: "a"}, {Key: "z"}}})) },
		func() { require.NoError(t, w.Restart()) },
		func() { w.do(w.cmd("", setBucket(2, false))) },
		func() { w.advance(2 * Window) },
	} {
		step()
		later, err := w.Child()
		require.NoError(t, err)
		require.Equal(t, first.Rows, later.Rows)
		require.Equal(t, first.Applied, later.Applied)
	}
}

func TestParentServesItsOwnKeysDuringASplit(t *testing.T) {
	w := newWorld(t)
	w.beginSplit()
	byOldMap := w.cmd("a", inline(2, "b"))
	require.Equal(t, chain.OwnerKey(bucket, "m"), w.mustOK(w.cmd("a", inline(1, "a"))).End)
	require.Equal(t, StatusOK, w.ask("a", AskObject{}).Status)
	require.Equal(t, RefusedTablet, w.ask("m", AskObject{}).Status)
	require.Equal(t, RefusedTablet, w.ask("m", AskUnreferenced{}).Status)
	require.NoError(t, w.EndSplit())
	w.mustOK(byOldMap)
	w.mustOK(w.cmd("", setBucket(2, false)))
}

func TestTruncationUndoesASplit(t *testing.T) {
	w := newWorld(t)
	require.NoError(t, w.BeginSplit(chain.OwnerKey(bucket, "m"), 2))
	a, _ := w.propose(w.cmd("z", inline(1, "z")))
	require.Equal(t, RefusedTablet, a.Status, "the entry of the split is only pending")
	w.Machine.Truncate(w.Applied.Seq)
	w.Forget(w.Applied.Seq)
	w.mustOK(w.cmd("z", inline(1, "z")))
}

func TestRangeFollowsOnlyNewerMaps(t *testing.T) {
	whole := chain.Tablet{ID: 2, Chain: 2, Generation: 1}
	child := whole.Child(9, chain.OwnerKey(bucket, "m"))
	halves := []chain.Tablet{whole.AfterSplit(&child), child}
	maps := []*chain.Map{
		{Tablets: []chain.Tablet{whole}},
		{Tablets: []chain.Tablet{whole}, Splits: map[chain.ChainID]chain.Tablet{2: child}},
		{Tablets: halves},
		{Tablets: halves, Started: map[chain.ChainID]bool{9: true}},
	}
	since := index.Applied{Seq: 5}
	for keys, due := range map[*Range][]int{
		{Tablet: whole}: {1, 2, 3},
		{Tablet: halves[0], Since: since, Child: &child}: {3},
		{Tablet: halves[0], Since: since}:                nil,
		{Tablet: halves[0]}:                              {2, 3}, // from the map, after a forced start
	} {
		for i, m := range maps {
			require.Equal(t, slices.Contains(due, i), keys.NextCommand(m) != nil, "%+v with map %d", keys, i)
		}
	}
}

func TestMiddleOfASample(t *testing.T) {
	for want, keys := range map[string][]string{
		"logs/2": {"logs/3x", "logs/0x", "logs/2x", "logs/1x"},
		"ö":      {"ä1", "ö1"},
		"b":      {"a", "a", "a", "a", "b", "c"},
		"":       {"a", "hot", "hot", "hot", "hot", "z"},
	} {
		var s Sample
		for _, key := range keys {
			s = append(s, chain.OwnerKey(bucket, key))
		}
		_, got := chain.ParseOwnerKey(s.Middle())
		require.Equal(t, want, got)
	}
	require.Nil(t, Sample{}.Middle())
}

// An answer that covered the child would acknowledge a row that the child never gets, as in B1 and B2.
func TestBucketRowsWaitForTheEndOfASplit(t *testing.T) {
	w := newWorld(t)
	w.beginSplit()
	for _, closed := range []bool{false, true} {
		require.Equal(t, RefusedTablet, w.do(w.cmd("", setBucket(2, closed))).Status)
	}
	unchanged := w.mustOK(w.cmd("", setBucket(1, false)))
	require.Equal(t, w.Tablet.End, unchanged.End)
	require.Zero(t, unchanged.Time, "the parent's time is invalid for the child")
	probe, err := w.Query(Query{Tablet: w.Tablet.ID, Generation: 1, Bucket: w.cmd("", nil).Bucket, Ask: AskBucket{}})
	require.NoError(t, err)
	require.Equal(t, RefusedTablet, probe.Status, "gateways must not begin a change")
}
