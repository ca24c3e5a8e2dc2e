package store

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"runtime/pprof"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// Regression: only a store that freed segments wrote images. After a rebuild of the rows, a store that
// had only grown loaded all its entries into memory, with their payloads.
func TestRebuildOfAGrowingStoreHasFewPendingEntries(t *testing.T) {
	const size, entries = 60 << 10, 100
	mem := vfs.NewMem()
	cfg := testConfig(mem)
	cfg.ReplayBytes = 1 << 20
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created()))
	for seq := uint64(1); seq <= entries; seq++ {
		key := fmt.Sprint("key", seq)
		commit(t, s, ix, entryOf(seq, bodyRow(key), make([]byte, size)))
		if seq%(entries/2) == 0 { // the first flush sets the floor in later segments
			require.NoError(t, s.Maintain())
		}
	}
	rows, f := rebuiltRows(t, mem)
	require.EqualValues(t, entries, int(f.Applied.Seq)+len(f.Entries))
	require.LessOrEqual(t, int64(len(f.Entries)*size), cfg.ReplayBytes)
	require.Len(t, rows, int(f.Applied.Seq))
	require.NoError(t, s.Close())
}

// A store that often restarts writes images too, as does one whose log has none from an earlier release.
func TestFirstRecordAfterAStartCausesImages(t *testing.T) {
	mem, s := begin(t)
	require.NoError(t, s.maintenance.round(duty{})) // the next images would follow after ReplayBytes
	require.NoError(t, keepRows(t, s, 1, 50))
	require.NoError(t, s.Close())
	_, f := rebuiltRows(t, mem)
	require.Len(t, f.Entries, 50)

	s = open(t, mem)
	require.NoError(t, appendAll(s, mark(1)))
	require.NoError(t, s.Maintain())
	_, f = rebuiltRows(t, mem)
	require.EqualValues(t, 50, f.Applied.Seq)
	require.Empty(t, f.Entries)
	require.NoError(t, s.Close())
}

// Regression: a rebuild lowers the replay position, because the entries above the newest image are
// pending again. If the process ended before they were applied, the next start considered the rows out
// of date and rebuilt them once more.
func TestRebuiltRowsAreNotRebuiltAgain(t *testing.T) {
	mem, s := begin(t)
	require.NoError(t, s.maintenance.round(duty{})) // the next images follow after ReplayBytes
	require.NoError(t, keepRows(t, s, 1, 50))
	fill(t, s)
	fill(t, s) // the header of the newest segment has the position of the flushed rows
	floor := s.segs.Floor()
	mem = mem.CrashClone(0, 1)
	require.NoError(t, mem.RemoveAll("d/rows"))
	for _, rebuilds := range []int{1, 0, 0} {
		var log bytes.Buffer
		cfg := testConfig(mem)
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		restarted, err := Open(cfg)
		require.NoError(t, err)
		require.Less(t, restarted.Stats().Replay, floor)
		mem = mem.CrashClone(0, 1)
		require.NoError(t, restarted.Close())
		require.Equal(t, rebuilds, bytes.Count(log.Bytes(), []byte("rows rebuilt")))
	}
	require.NoError(t, s.Close())
}

// Regression: an image could follow the record that dropped its replica. When that record had been freed, a rebuild of
// the rows restored an empty replica.
func TestALateImageDoesNotRestoreADroppedReplica(t *testing.T) {
	mem, s := begin(t)
	late := newImage(s.replicas.get(ix)) // maintenance writes it later
	require.NoError(t, appendAll(s, DropReplica(ix, chain.KindIndex)))
	dropped := s.segs.ByKind(segment.Record)[0].UseNum
	fill(t, s)
	require.NoError(t, s.appender.putCopies([]Record{late}))
	require.NoError(t, s.Maintain())
	require.Greater(t, oldestUse(s), dropped, "the drop record is freed")
	mem = mem.CrashClone(0, 1)
	require.NoError(t, s.Close())
	require.NoError(t, mem.RemoveAll("d/rows"))
	s = open(t, mem)
	var found []Key
	for _, f := range s.Replicas() {
		found = append(found, f.Key)
	}
	require.Equal(t, []Key{dt}, found)
	require.NoError(t, s.Close())
}

// Found by TestCrashSequences: an image overtook the create record of its replica, which a crash then lost. Recovery
// ignored the image, but a later rebuild of the rows made a replica of it.
func TestNoImagePrecedesTheCreateRecord(t *testing.T) {
	_, s := begin(t)
	create := CreateReplica(Key{Chain: 9, Incarnation: 9}, chain.KindData)
	require.NoError(t, s.replicas.admit(&create, wal.MaxRecord(s.cfg.SegmentSize))) // the record is not in the log yet
	require.NoError(t, s.maintenance.writeImages(math.MaxUint64))
	var images []Key
	require.NoError(t, newRebuilder(s.rows, s.cfg.DecodeRows, s.log.First(), s.log.Replay).eachRecord(func(r *Record) error {
		if r.content.kind() == recImage {
			images = append(images, r.key)
		}
		return nil
	}))
	require.Subset(t, images, []Key{ix, dt})
	require.NotContains(t, images, create.key)
	s.replicas.withdraw(&create)
	require.NoError(t, s.Close())
}

// Found by TestCrashSequences: a scan saw that an Apply had replaced a row, but the image still had the position before it.
// The old row was freed, so the rows that were rebuilt for that position lacked it.
func TestImagesIncludeEveryVisibleApply(t *testing.T) {
	_, s := begin(t)
	rep, done := s.replicas.get(ix), make(chan error, 1)
	s.maintenance.mu.Lock() // no round writes the image instead
	b := s.rows.NewBatch()
	require.NoError(t, s.rows.Commit(b, func() {
		go func() { done <- s.maintenance.writeImages(0) }()
		for len(done) == 0 && !isRunning("AwaitCallbacks") {
			runtime.Gosched()
		}
		rep.mu.Lock()
		defer rep.mu.Unlock()
		rep.applied.Seq = 1
	}))
	require.NoError(t, <-done)
	require.EqualValues(t, 1, rep.imageSeq)
	s.maintenance.mu.Unlock()
	require.NoError(t, b.Close())
	require.NoError(t, s.Close())
}

// isRunning reports whether a function is on the stack of any goroutine.
func isRunning(function string) bool {
	var stacks bytes.Buffer
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // a Buffer has no errors
	return bytes.Contains(stacks.Bytes(), []byte(function))
}
