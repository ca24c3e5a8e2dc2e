package tablet_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	. "catena/chain/tablet"
)

// commitOwn commits a command that the head sends to itself, and reports whether it had an entry.
func (w *world) commitOwn(cmd index.Command) bool {
	e := w.Machine.Evaluate(cmd, nil, index.Position{Seq: w.Last() + 1, WallMs: w.WallMs}).Entry
	if e == nil {
		return false
	}
	e.Seq = w.Last() + 1
	require.NoError(w.t, w.Machine.Append(e))
	require.NoError(w.t, w.Rows.Apply(e.Body, nil))
	w.Applied = index.Applied{Seq: e.Seq, Rev: e.Rev, Time: e.Time}
	w.Machine.Commit(e.Seq)
	return true
}

// burst commits a command each millisecond.
func (w *world) burst(n int) (sent []Command) {
	for i := range n {
		w.WallMs++
		sent = append(sent, w.cmd("", &Empty{}))
		w.mustOK(sent[i])
	}
	return sent
}

func TestExpireOpsNeverLetsARetryRunTwice(t *testing.T) {
	w := newWorld(t)
	sent := w.burst(2200)
	w.WallMs = t0 + Window
	require.False(t, w.commitOwn(ExpireOps{}))
	w.WallMs += day
	for _, want := range []bool{true, true, false} {
		require.Equal(t, want, w.commitOwn(ExpireOps{}))
	}
	require.Equal(t, t0+Window+2000, w.Applied.Time)
	for i, c := range sent {
		if a := w.do(c); i < 1999 { // the bucket has the first op row
			require.Equal(t, RefusedObservedTime, a.Status)
		} else {
			require.True(t, a.Recorded)
		}
	}
}

func TestExpireOpsWaitsForTheEndOfASplit(t *testing.T) {
	w := newWorld(t)
	w.burst(1000)
	w.WallMs += day
	require.True(t, w.Machine.NeedsExpireOps(w.WallMs))
	child := chain.Tablet{ID: 8, Chain: 80, Generation: 4, Start: chain.OwnerKey(bucket, "m")}
	m := &chain.Map{Tablets: []chain.Tablet{whole}, Splits: map[chain.ChainID]chain.Tablet{whole.Chain: child}}
	require.True(t, w.commitOwn(w.Machine.Range().NextCommand(m)))
	require.False(t, w.commitOwn(ExpireOps{}))
}
