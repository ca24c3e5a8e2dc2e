package tablet_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	. "catena/chain/tablet"
)

func TestOnlyAnIdleUploadIsAborted(t *testing.T) {
	w := newWorld(t)
	abort := func() Status {
		a, _ := w.propose(w.cmd("k", &AbortIdle{Upload: id(1), IdleMs: day}))
		return a.Status
	}
	w.upload("k", 1)
	w.WallMs += day - 1
	require.Equal(t, NotDue, abort(), "it began within the day")
	for _, number := range []int{1, MaxParts, 2} {
		w.mustOK(w.cmd("k", part(1, number, 10+number, 1)))
		w.WallMs += day - 1
		require.Equal(t, NotDue, abort(), "part %d is committed", number)
	}
	w.WallMs++
	w.mustOK(w.cmd("", &Empty{}))
	w.propose(w.cmd("k", part(1, 3, 13, 1)))
	require.Equal(t, NotDue, abort(), "a part is pending")
	require.NoError(t, w.Commit(w.Last()))
	w.WallMs += day
	require.Equal(t, StatusOK, abort())
	require.NoError(t, w.Commit(w.Last()))
	require.Len(t, w.drain(), 4)
	require.Zero(t, w.rows(kindUpload)+w.rows(kindPart))
}

func TestIdleAbortAfterACompletionRemovesNothing(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	w.mustOK(w.cmd("k", part(1, 1, 11, 6)))
	w.WallMs += 2 * day
	w.mustOK(w.cmd("", &Empty{}))
	w.propose(w.cmd("k", complete(1, 6<<20, 1, 11)))
	a, _ := w.propose(w.cmd("k", &AbortIdle{Upload: id(1), IdleMs: day}))
	require.Equal(t, NoSuchUpload, a.Status)
	require.NoError(t, w.Commit(w.Last()))
	require.Empty(t, w.drain())
	require.Len(t, w.ask("k", AskObject{Bytes: true}).Object.Resolved, 1)
}

func TestUnfinishedUploadsAreMeasuredInPagesOfAnySize(t *testing.T) {
	w := newWorld(t)
	for upload, key := range []string{"a", "a", "b", "c"} {
		w.upload(key, upload+1)
		for number := range upload {
			w.mustOK(w.cmd(key, part(upload+1, number+1, 10*upload+number, 2)))
		}
		w.WallMs += 1000
	}
	for steps := range 12 {
		var sizes, idle []int64
		key, ask := "", AskUnfinished{MaxSteps: steps}
		for more := true; more; {
			page := w.ask(key, ask).Unfinished
			for _, u := range page.Uploads {
				sizes, idle = append(sizes, u.Bytes>>20), append(idle, u.IdleMs)
				key, ask.After = u.Key, u.ID
			}
			more = page.More
		}
		require.Equal(t, []int64{0, 2, 4, 6}, sizes)
		require.Equal(t, []int64{4000, 3000, 2000, 1000}, idle)
	}
}
