package store

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/objectd/vfs"
)

// closeSoon closes a store and fails the test if that blocks.
func closeSoon(t *testing.T, s *Store) error {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- s.Close() }()
	select {
	case err := <-done:
		return err
	case <-time.After(time.Minute):
		require.FailNow(t, "Close blocks")
		return nil
	}
}

// starve appends a group of entries and fills the disk. It appends more until the log waits for space, and then some more.
// dones receives the result of each Append in order.
func starve(t *testing.T, s *Store, mem *vfs.Mem, group int) (dones chan error, sent uint64) {
	t.Helper()
	dones = make(chan error, 1<<16)
	more := func() {
		recs := make([]Record, group)
		for i := range recs {
			sent++
			recs[i] = Entry(ix, entryOf(sent, bodyRow("big"), chunkBytes(3, 5000)))
		}
		s.Append(func(err error) { dones <- err }, recs...)
	}
	more()
	require.Eventually(t, func() bool { return len(dones) > 0 }, time.Minute, time.Millisecond)
	mem.SetCapacity(1) // less than what is in use
	require.Eventually(t, func() bool { more(); return s.WaitingForSpace() }, time.Minute, time.Millisecond)
	for range 20 {
		more()
	}
	return dones, sent
}

// countEntries returns the number of entries that a store found at Open, and checks that there
// are no gaps.
func countEntries(t *testing.T, s *Store) (n uint64) {
	t.Helper()
	for _, r := range s.Replicas() {
		if r.Key != ix {
			continue
		}
		for i, e := range r.Entries {
			require.Equal(t, uint64(i+1), e.Seq)
		}
		n = uint64(len(r.Entries))
	}
	return n
}

// Regression: Close blocked while the log waited for space. It must refuse the unacknowledged
// records in order, without writing them. The acknowledged ones must exist after the next Open.
func TestCloseDoesNotWaitForSpace(t *testing.T) {
	for _, group := range []int{1, 7} {
		mem := vfs.NewMem()
		f := vfs.NewFault(mem)
		s := open(t, f)
		require.NoError(t, appendAll(s, created(), mark(1)))
		require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
		dones, sent := starve(t, s, mem, group)
		bulk := make(chan error, 1)
		s.Append(func(err error) { bulk <- err }, State(dt, chain.KindData, []byte("late")))
		f.Fail(vfs.OpWrite|vfs.OpSyncData, func(op vfs.Op) bool { return strings.Contains(op.Name, segDir) }, -1, false, nil)
		require.NoError(t, closeSoon(t, s))
		require.Zero(t, f.Seen(), "nothing is written to the log, not even a second end mark")
		require.ErrorIs(t, <-bulk, ErrClosed)
		require.Len(t, dones, int(sent)/group, "every Append gets a result")
		acked := 0
		for err := <-dones; err == nil; err = <-dones {
			acked++
		}
		require.Positive(t, acked)
		for len(dones) > 0 {
			require.ErrorIs(t, <-dones, ErrClosed)
		}
		after := make(chan error, 1)
		s.Append(func(err error) { after <- err }, mark(2))
		require.ErrorIs(t, <-after, ErrClosed)

		mem.SetCapacity(1 << 40)
		s = open(t, mem)
		n := int(countEntries(t, s))
		require.Equal(t, acked, n/group, "a refused append is never complete")
		if group == 1 {
			require.Equal(t, acked, n)
		}
		require.NoError(t, appendAll(s, Entry(ix, entryOf(uint64(n)+1, bodyRow("big"), chunkBytes(3, 5000)))), "the log continues")
		require.NoError(t, s.Close())
		s = open(t, mem)
		require.Equal(t, n+1, int(countEntries(t, s)))
		require.NoError(t, s.Close())
	}
}

// The owner of a store waits for its calls before Close, so BeginClose must end those that wait for space.
func TestBeginCloseEndsAWaitingApply(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), mark(1)))
	_, sent := starve(t, s, mem, 1)
	go s.BeginClose()
	e := entryOf(sent, bodyRow("big"), chunkBytes(3, 5000))
	require.ErrorIs(t, applyOne(s, ix, e, index.Applied{Seq: sent}, bodyRow("big")), ErrClosed)
	require.NoError(t, closeSoon(t, s))
}

// After BeginClose the log does not start to wait for space.
func TestLogDoesNotWaitForSpaceAfterBeginClose(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), mark(1)))
	s.BeginClose()
	s.BeginClose()
	require.NoError(t, appendAll(s, mark(2)), "it still accepts records while there is space")
	mem.SetCapacity(1)
	var err error
	n := uint64(0)
	for ; err == nil; n++ {
		err = appendAll(s, Entry(ix, entryOf(n+1, bodyRow("big"), chunkBytes(3, 5000))))
	}
	require.ErrorIs(t, err, ErrClosed)
	mem.SetCapacity(1 << 40)
	require.ErrorIs(t, appendAll(s, mark(3)), ErrClosed, "later records are refused even if there is space")
	require.NoError(t, closeSoon(t, s))
	s = open(t, mem)
	require.Equal(t, n-1, countEntries(t, s))
	require.NoError(t, s.Close())
}

// On a full disk, Close does not flush the rows. The next Open replays the log.
func TestCloseOnAFullDiskSkipsTheFlush(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), mark(1)))
	const n = 10
	for i := uint64(1); i <= n; i++ {
		e := entryOf(i, bodyRow("k"), chunkBytes(int(i), 300))
		require.NoError(t, appendAll(s, Entry(ix, e)))
		require.NoError(t, applyOne(s, ix, e, index.Applied{Seq: i}, bodyRow("k")))
	}
	mem.SetCapacity(1)
	require.NoError(t, closeSoon(t, s))
	mem.SetCapacity(1 << 40)
	s = open(t, mem)
	require.NoError(t, s.Failed())
	last := uint64(0)
	for _, r := range s.Replicas() {
		if last = r.Applied.Seq; len(r.Entries) > 0 {
			last = r.Entries[len(r.Entries)-1].Seq
		}
	}
	require.EqualValues(t, n, last)
	require.NoError(t, s.Close())
}
