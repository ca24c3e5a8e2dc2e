package store

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// lossy returns a file system that handles a failed write-back like Linux: the sync reports the
// error once, and later syncs succeed without writing the lost data. fails chooses the syncs
// that fail.
func lossy(mem *vfs.Mem, fails func(vfs.Op) bool) vfs.FS {
	return &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		if op.Kind&(vfs.OpSync|vfs.OpSyncData) == 0 || !fails(op) {
			return nil
		}
		if err := mem.FailWriteBack(op.Name); err != nil {
			return err
		}
		return vfs.ErrIO
	}}
}

// The pool syncs a segment because it has to close a file, and the sync fails. A chunk in that
// segment must not be acknowledged, even while the pool is still busy with other files.
func TestChunkIsNotAcknowledgedAfterThePoolsSyncFailed(t *testing.T) {
	const size = 200_000 // a segment has room for one
	var bad, other string
	var during func()
	failed := false
	mem := vfs.NewMem()
	cfg := testConfig(lossy(mem, func(op vfs.Op) bool {
		switch name := filepath.Base(op.Name); {
		case filepath.Ext(name) != ".seg": // other files are synced in the background
		case name == bad && !failed:
			failed = true
			return true
		case name == other && failed && during != nil:
			run := during
			during = nil
			run()
		}
		return false
	}))
	cfg.openSegments = 2
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 0, size))
	require.NoError(t, s.Maintain()) // so that no later round opens the log
	seal, first := writeUnsealed(t, s, 1, size)
	_, second := writeUnsealed(t, s, 2, size)
	var answer, known error
	during = func() { known, answer = s.Failed(), wait(seal) }
	bad, other = first, second
	_, _ = readChunk(s, dt, chunkID(0), 0, size)
	require.Nil(t, during, "the pool synced the other segment too")
	require.ErrorIs(t, known, ErrFailed, "the store fails before the pool continues")
	require.ErrorIs(t, answer, ErrFailed)
	require.ErrorIs(t, s.Close(), ErrFailed)
}

// writeUnsealed writes a chunk. It returns what seals the chunk, and the name of its segment.
func writeUnsealed(t *testing.T, s *Store, n, size int) (seal func(done func(error)), file string) {
	h := headerOf(n, size)
	require.NoError(t, s.Reserve(dt, h))
	sums, err := s.WriteFrame(dt, h.ID, 0, chunkBytes(n, size), keepFrame)
	require.NoError(t, err)
	r, err := s.replicas.find("test", dt, chain.KindData)
	require.NoError(t, err)
	return func(done func(error)) { s.Seal(dt, h, sums, done) }, segment.Name(r.open[h.ID].Extent.FileNum)
}

// A sync of the log fails, and the server restarts without a reboot. The lost entry is still in
// the page cache, so the replay uses it. Entries that are acknowledged after it must survive a
// power cut.
func TestRestartWritesAgainWhatAFailedSyncLost(t *testing.T) {
	mem := vfs.NewMem()
	var failing atomic.Bool
	s := open(t, lossy(mem, func(op vfs.Op) bool { return failing.Load() && filepath.Ext(op.Name) == ".seg" }))
	require.NoError(t, appendAll(s, CreateReplica(ix, chain.KindIndex)))
	commit(t, s, ix, entryOf(1, putRow("a", "1"), nil))
	s.maintenance.mu.Lock() // a sync of maintenance would fail the store before the entry is written
	failing.Store(true)
	err := appendAll(s, Entry(ix, entryOf(2, putRow("b", "2"), nil)))
	s.maintenance.mu.Unlock()
	require.ErrorIs(t, err, ErrFailed)
	require.ErrorIs(t, s.Close(), ErrFailed)

	running := mem.RestartClone()
	s = open(t, running)
	found := s.Replicas()
	require.Len(t, found, 1)
	require.EqualValues(t, 2, found[0].Entries[len(found[0].Entries)-1].Seq)
	commit(t, s, ix, entryOf(3, putRow("c", "3"), nil))

	s = open(t, running.CrashClone(0, 1))
	found = s.Replicas()
	require.Len(t, found, 1)
	require.EqualValues(t, 3, found[0].Applied.Seq+uint64(len(found[0].Entries)), "the entry is in the log, or in rows that were flushed")
	require.NoError(t, s.Close())
}

// The i-th sync of a workload fails, for every i. The server restarts without a reboot and
// continues until a power cut. Everything that was acknowledged before the failure and after
// the restart must exist. The syncs include those of the log, chunks, segment headers, end
// marks and rows.
func TestPowerCutAfterAFailedSyncAndARestart(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for _, segments := range []int{0, 2} {
		t.Run(fmt.Sprint(segments, " open segments"), func(t *testing.T) {
			syncs := 0
			for i := 0; restartAfterFailedSync(t, segments, i); i++ {
				syncs++
			}
			t.Logf("%d syncs failed", syncs)
			require.Greater(t, syncs, 50)
		})
	}
}

// restartAfterFailedSync returns false if the workload has fewer syncs.
func restartAfterFailedSync(t *testing.T, segments, i int) bool {
	mem := vfs.NewMem()
	var mu sync.Mutex
	var failed string
	seen := 0
	cfg := testConfig(lossy(mem, func(op vfs.Op) bool {
		mu.Lock()
		defer mu.Unlock()
		if strings.HasPrefix(filepath.Base(op.Name), identity.FileName) {
			return false // the store does not exist yet
		}
		if seen++; seen == i+1 {
			failed = op.String()
			return true
		}
		return false
	}))
	cfg.openSegments = segments
	m := newModel()
	s, err := Open(cfg)
	if err == nil {
		_ = workload(s, m)
		_ = s.Close()
	}
	mu.Lock()
	defer mu.Unlock()
	if failed == "" {
		require.NoError(t, err)
		return false
	}
	running := mem.RestartClone()
	s = open(t, running)
	m.verify(t, s)
	for _, r := range m.replicas {
		m.issue(r, &mop{kind: recState, state: "after the restart"})
		require.NoError(t, appendAll(s, State(r.key, r.kind, []byte("after the restart"))), failed)
		r.acked++
		if r.kind == chain.KindData {
			m.issue(r, &mop{kind: recSeal, id: chunkID(100), bytes: chunkBytes(100, 50_000)})
			require.NoError(t, writeChunk(s, dt, 100, 50_000), failed)
			r.acked++
		}
	}
	cut := running.CrashClone([]int{0, 50, 100}[i%3], uint64(i))
	require.NoError(t, s.Close())
	s, err = Open(testConfig(cut))
	require.NoError(t, err, failed)
	m.verify(t, s)
	require.NoError(t, s.Close())
	return true
}

// The sync of a segment header fails because the disk is full, as can happen on copy-on-write
// file systems. The header may be durable nevertheless, so the log must not continue in another
// segment.
func TestFullDiskAtAHeaderSyncDoesNotSplitTheLog(t *testing.T) {
	for i := range 4 {
		mem := vfs.NewMem()
		f := vfs.NewFault(mem)
		s := open(t, f)
		require.NoError(t, appendAll(s, CreateReplica(ix, chain.KindIndex)))
		active := segment.Name(s.segs.ByKind(segment.Record)[0].FileNum)
		f.Fail(vfs.OpSyncData, func(op vfs.Op) bool { return filepath.Base(op.Name) != active }, i, false, vfs.ErrNoSpace)
		acked := 0
		for n := range uint64(12) {
			if appendAll(s, Entry(ix, entryOf(n+1, putRow("a", "1"), chunkBytes(1, 60_000)))) != nil {
				break
			}
			acked++
		}
		after, err := Open(testConfig(mem.CrashClone(100, 1)))
		require.NoError(t, err, "sync %d", i)
		require.GreaterOrEqual(t, len(after.Replicas()[0].Entries), acked)
		require.NoError(t, after.Close())
		_ = s.Close()
	}
}
