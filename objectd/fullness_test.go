package objectd

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/bubbletest"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// A store becomes full at once, but counts as having space only after several checks,
// because writers use freed space immediately.
func TestFullnessDoesNotFlap(t *testing.T) {
	var f fullness
	require.False(t, f.update(1, true, 0))
	require.True(t, f.update(0, false, 5))
	for range 5 { // a little space is freed repeatedly
		require.False(t, f.update(-1, false, 6))
		for range minFreeChecks - 1 {
			require.False(t, f.update(1, true, 7))
		}
	}
	require.False(t, f.update(0, false, 8))
	require.True(t, f.full)
	require.EqualValues(t, 5, f.since)
	for range 2 * minFreeChecks { // room, but not for a segment
		require.False(t, f.update(1, false, 8))
	}
	for i := range minFreeChecks {
		require.Equal(t, i == minFreeChecks-1, f.update(1, true, 9))
	}
	require.False(t, f.full)
}

// Nearly full stores refused each upload of 4 MB, but only counted as full while one was in progress. So an alert missed
// them.
func TestAStoreThatRefusesEachUploadStaysFull(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		waitForDataChain(t, n, on(0))
		for i, m := range h.mems {
			m.SetCapacity(1 << 30)
			time.Sleep(time.Second)
			m.SetCapacity(1<<30 - n.disks()[disk1(i)].st.Free() + h.segmentSize*3/2)
		}
		time.Sleep(20 * time.Second)
		isFull := func() bool { return h.master.info(disk1(1)).Full }
		require.False(t, isFull())
		id := chain.ChunkID{Blob: chain.BlobID{1}}
		require.NoError(t, n.OpenChunk(t.Context(), dataChain, on(0), chain.Epoch{N: 1}, data.Header{ID: id, Size: 1000}))
		time.Sleep(300 * time.Millisecond)
		require.LessOrEqual(t, n.disks()[disk1(1)].st.Free(), int64(0), "the chunk has taken a segment")
		n.AbortChunk(t.Context(), dataChain, on(0), id)
		time.Sleep(time.Minute)
		require.Positive(t, n.disks()[disk1(1)].st.Free())
		require.True(t, isFull())
		for _, m := range h.mems {
			m.SetCapacity(1 << 30)
		}
		time.Sleep((minFreeChecks + 2) * time.Second)
		require.False(t, isFull())
		h.stop()
		synctest.Wait()
	})
}

func TestFullStoreIsLogged(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		var out lines
		h.log = slog.New(slog.NewTextHandler(&out, nil))
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		count := func(what string) int {
			synctest.Wait()
			out.mu.Lock()
			defer out.mu.Unlock()
			return strings.Count(out.buf.String(), what)
		}
		time.Sleep(2 * time.Second)
		require.Zero(t, count("store full"))
		h.mems[1].SetCapacity(1)
		time.Sleep(2 * time.Second)
		require.True(t, h.master.info(disk1(1)).Full)
		time.Sleep(time.Minute)
		require.Equal(t, 1, count(`level=WARN msg="store full`))
		require.Equal(t, 1, count("other_bytes="), "other files may have filled the disk")
		require.Equal(t, 1, count("reserved_bytes="), "unfinished uploads may have reserved it")
		h.mems[1].SetCapacity(1 << 30)
		time.Sleep((minFreeChecks + 2) * time.Second)
		require.False(t, h.master.info(disk1(1)).Full)
		require.Equal(t, 1, count(`level=INFO msg="store has room again`))
		require.Equal(t, 1, count("store full"))
		h.stop()
		synctest.Wait()
	})
}

// The server ends uploads on the fullest store of a chain that refuses a request.
func TestStoresOfAChainAreOrderedByFreeSpace(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		require.Empty(t, n.StoresOf(99))
		for _, fullest := range []int{1, 2, 0} {
			for i, m := range h.mems {
				m.SetCapacity(int64(1+i) << 30)
			}
			h.mems[fullest].SetCapacity(1)
			time.Sleep(2 * time.Second)
			stores := n.StoresOf(indexChain)
			require.Len(t, stores, 3)
			require.Equal(t, disk1(fullest), stores[0])
		}
		h.stop()
		synctest.Wait()
	})
}

// Regression: a disk without free inodes was not reported as full, and its store left its chains with
// "no space for its log".
func TestMissingInodesAreReported(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		var out lines
		h.log = slog.New(slog.NewTextHandler(&out, nil))
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		fillLog(t, n, 1, func() { h.mems[1].SetInodes(352, 0) })
		waitFor(t, 2*time.Second, func() bool { return h.master.info(disk1(1)).Full })
		out.mu.Lock()
		require.Contains(t, out.buf.String(), "store full: its file system has too few free inodes")
		out.mu.Unlock()
		waitFor(t, 20*time.Second, func() bool { return h.master.starvedReason(disk1(1)) != "" })
		require.Equal(t, "no free inodes for its log for 15 s", h.master.starvedReason(disk1(1)))
		h.stop()
		synctest.Wait()
	})
}

// If all disks are full, the error of Start says what to do.
func TestStartOnFullDisks(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 2)
		h.start()
		h.stop()
		for _, d := range h.disks {
			d.Fail(vfs.OpMutating, nil, 0, true, vfs.ErrNoSpace)
		}
		_, err := Start(h.config())
		require.ErrorContains(t, err, "free some space on each and restart")
		synctest.Wait()
	})
}
