package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// damageRows calls damage for every table of the rows.
func damageRows(t *testing.T, mem *vfs.Mem, damage func(f vfs.File) error) {
	dir := vfs.Join("d", rowsDir)
	names, err := mem.List(dir)
	require.NoError(t, err)
	n := 0
	for _, name := range names {
		if path.Ext(name) != ".sst" {
			continue
		}
		f, err := mem.OpenRW(vfs.Join(dir, name))
		require.NoError(t, err)
		require.NoError(t, damage(f))
		require.NoError(t, f.Close())
		n++
	}
	require.Positive(t, n)
}

// rowDamages returns ways to damage a table. They affect its second half: the first block,
// which contains the replay position, is already cached.
func rowDamages() map[string]func(vfs.File) error {
	return map[string]func(vfs.File) error{
		"flipped": func(f vfs.File) error {
			size, err := f.Size()
			if err != nil {
				return err
			}
			b := make([]byte, 64)
			if _, err := f.ReadAt(b, size/2); err != nil {
				return err
			}
			for i := range b {
				b[i] ^= 0xff
			}
			_, err = f.WriteAt(b, size/2)
			return err
		},
		"cut short": func(f vfs.File) error {
			size, err := f.Size()
			if err != nil {
				return err
			}
			return f.Truncate(size / 2)
		},
	}
}

// endOf waits for the store's failure and returns it.
func endOf(t *testing.T, fails <-chan error) error {
	select {
	case err := <-fails:
		return err
	case <-time.After(time.Minute):
		t.Fatal("the store did not fail")
		return nil
	}
}

// requireEnded checks that all calls to a failed store return ErrFailed, and closes it.
func requireEnded(t *testing.T, s *Store) {
	ended := s.Failed()
	require.ErrorIs(t, ended, ErrFailed)
	require.Contains(t, ended.Error(), "rows")
	h, e := headerOf(7, 10), entryOf(99, putRow("a", "b"), nil)
	calls := map[string]func() error{
		"Append":      func() error { return appendAll(s, State(ix, chain.KindIndex, []byte("x"))) },
		"Apply":       func() error { return applyOne(s, ix, e, after(e), putRow("a", "b")) },
		"Applied":     func() error { _, err := s.Applied(ix); return err },
		"Reader":      func() error { _, err := s.Reader(ix); return err },
		"ReadPage":    func() error { _, err := s.ReadPage(ix, nil, 10, 1000); return err },
		"InstallPage": func() error { return wait(func(done func(error)) { s.InstallPage(ix, index.Page{}, done) }) },
		"EndInstall":  func() error { return s.EndInstall(ix, index.Applied{}) },
		"Reserve":     func() error { return s.Reserve(dt, h) },
		"WriteFrame":  func() error { _, err := s.WriteFrame(dt, h.ID, 0, []byte("x"), keepFrame); return err },
		"Seal":        func() error { return wait(func(done func(error)) { s.Seal(dt, h, data.Sums{}, done) }) },
		"Clone":       func() error { return s.Clone(dt, h, chunkID(1), 0, func(error) {}) },
		"List":        func() error { _, _, err := s.List(dt, chain.ChunkID{}, 10); return err },
		"Chunk":       func() error { _, err := s.Chunk(dt, chunkID(1)); return err },
		"ReadChunk":   func() error { _, err := readChunk(s, dt, chunkID(1), 0, 1); return err },
		"Quarantine": func() error {
			return wait(func(done func(error)) { s.Quarantine(dt, []chain.ChunkID{chunkID(1)}, "test", done) })
		},
		"Quarantined": func() error { _, err := allQuarantined(s); return err },
		"Maintain":    s.Maintain,
	}
	for name, call := range calls {
		require.ErrorIs(t, call(), ErrFailed, name)
	}
	require.ErrorIs(t, s.Close(), ErrFailed)
}

// keepRows commits rows and flushes them to a new table.
func keepRows(t *testing.T, s *Store, from, to uint64) error {
	noise := rand.NewChaCha8([32]byte{1}) // incompressible, so that the table has many blocks
	value := make([]byte, 1000)
	for seq := from; seq <= to; seq++ {
		_, _ = noise.Read(value)
		commit(t, s, ix, entryOf(seq, putRow(fmt.Sprint("key", seq%50), string(value)), nil))
	}
	s.maintenance.mu.Lock()
	defer s.maintenance.mu.Unlock()
	return s.maintenance.flush()
}

// damagedStore returns a running store whose only table of rows was damaged. fails receives its
// failure.
func damagedStore(t *testing.T, mem *vfs.Mem, damage func(vfs.File) error) (s *Store, fails chan error) {
	cfg := testConfig(mem)
	cfg.MemTableBytes = 2 << 20 // so that a flush writes one table
	fails = make(chan error, 10)
	cfg.OnFail = func(err error) { fails <- err }
	s, err := Open(cfg)
	require.NoError(t, err)
	require.Eventually(t, s.sizes.isMeasured, time.Minute, time.Millisecond, "a later scan would cache the intact table")
	require.NoError(t, appendAll(s, created()))
	require.NoError(t, keepRows(t, s, 1, 50))
	damageRows(t, mem, damage)
	return s, fails
}

// requireRest waits until no background work of Pebble is running. Otherwise Pebble would retry
// the failed work forever.
func requireRest(t *testing.T) {
	require.Eventually(t, func() bool {
		stacks := make([]byte, 16<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		for _, work := range []string{"pebble/v2.(*DB).flush", "pebble/v2.(*DB).compact", "pebble/v2.(*DB).collectTableStats"} {
			if bytes.Contains(stacks, []byte(work)) {
				return false
			}
		}
		return true
	}, time.Minute, time.Millisecond)
}

// A failed flush or compaction is not retried, which would use a whole core until the process ends.
func TestFailedFlushIsNotRetried(t *testing.T) {
	f := vfs.NewFault(vfs.NewMem())
	s := open(t, f)
	require.NoError(t, appendAll(s, created()))
	f.Fail(vfs.OpCreate, func(op vfs.Op) bool { return path.Ext(op.Name) == ".sst" }, 0, true, vfs.ErrIO)
	require.ErrorIs(t, keepRows(t, s, 1, 50), ErrFailed)
	requireRest(t)
	require.Equal(t, 1, f.Hits())
	requireEnded(t, s)
}

// Regression: a store that failed while its disk was full retried the flush until the process ended, without
// any delay.
func TestFlushToAFullDiskIsNotRetriedAfterAFailure(t *testing.T) {
	f := vfs.NewFault(vfs.NewMem())
	s := open(t, f)
	require.NoError(t, appendAll(s, created()))
	f.Fail(vfs.OpCreate, func(op vfs.Op) bool { return path.Ext(op.Name) == ".sst" }, 0, true, vfs.ErrNoSpace)
	commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
	flushed := make(chan error, 1)
	go func() { flushed <- s.rows.Flush() }()
	require.Eventually(t, func() bool { return f.Hits() > 0 }, time.Minute, time.Millisecond)
	require.ErrorIs(t, s.Fail(vfs.ErrIO), ErrFailed)
	require.ErrorIs(t, <-flushed, ErrFailed)
	time.Sleep(100 * time.Millisecond)
	require.Less(t, f.Hits(), 10)
	require.ErrorIs(t, s.Close(), ErrFailed)
}

// If a compaction finds damaged rows, the store fails but the process continues, although
// Pebble calls Fatalf.
func TestDamageFoundInACompactionFailsTheStore(t *testing.T) {
	for name, damage := range rowDamages() {
		t.Run(name, func(t *testing.T) {
			s, fails := damagedStore(t, vfs.NewMem(), damage)
			// The second table is merged with the first, possibly before keepRows returns.
			if err := keepRows(t, s, 51, 100); err != nil {
				require.ErrorIs(t, err, ErrFailed)
			}
			end := endOf(t, fails)
			require.Equal(t, s.Failed(), end)
			require.True(t, name == "cut short" || IsDamage(end), "a restart finds the same damage")
			requireEnded(t, s)
			require.Empty(t, fails, "OnFail is called once")
			requireRest(t)
		})
	}
}

// A single changed bit used to end a store for good, although its log has all rows.
func TestDamagedRowsAreRebuiltAtTheNextStart(t *testing.T) {
	for name, damage := range rowDamages() {
		t.Run(name, func(t *testing.T) { testRebuildAfter(t, damage) })
	}
}

func testRebuildAfter(t *testing.T, damage func(vfs.File) error) {
	mem := vfs.NewMem()
	s, fails := damagedStore(t, mem, damage)
	_ = keepRows(t, s, 51, 100) // a compaction finds the damage
	require.True(t, IsRebuilt(endOf(t, fails)))
	require.Eventually(t, func() bool {
		found, err := exists(mem, vfs.Join("d", damagedRowsFile))
		return err == nil && found
	}, time.Minute, time.Millisecond)
	for range 2 { // the second start must not rebuild them again
		mem = mem.CrashClone(100, 0) // the failed store keeps its lock until the process ends
		s = open(t, mem)
		all := s.Replicas()
		require.Len(t, all, 1)
		require.GreaterOrEqual(t, int(all[0].Applied.Seq)+len(all[0].Entries), 50)
		_, err := s.ReadPage(ix, nil, 1000, 1<<30)
		require.NoError(t, err)
		found, err := exists(mem, vfs.Join("d", damagedRowsFile))
		require.NoError(t, err)
		require.False(t, found)
		require.EqualValues(t, 1, s.Stats().DamagedReads, "the disk may have more damage")
		require.NoError(t, s.Close())
	}
}

// If a read finds damaged rows, the store fails, so that it rebuilds them.
// Regression: after a truncation, the masters replaced the replica on the same store dozens of times a second.
func TestDamageFoundInARead(t *testing.T) {
	for name, damage := range rowDamages() {
		t.Run(name, func(t *testing.T) {
			s, fails := damagedStore(t, vfs.NewMem(), damage)
			_, err := s.ReadPage(ix, nil, 1000, 1<<30)
			require.ErrorIs(t, err, ErrDamaged)
			_, err = s.ReadPage(ix, nil, 1000, 1<<30)
			require.ErrorIs(t, err, ErrFailed)
			require.Equal(t, s.Failed(), endOf(t, fails))
			requireEnded(t, s)
		})
	}
}

// Open reads the footers of the tables and the position. It must return an error if they are
// damaged, and no goroutine of Pebble that finds the damage later may end the process.
func TestDamageFoundInOpen(t *testing.T) {
	for name, from := range map[string]int64{"first block": 8, "footer": -40, "magic number": -4} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := open(t, mem)
			require.NoError(t, appendAll(s, created()))
			require.NoError(t, keepRows(t, s, 1, 50))
			require.NoError(t, s.Close())
			damageRows(t, mem, func(f vfs.File) error {
				size, err := f.Size()
				if err != nil {
					return err
				}
				_, err = f.WriteAt([]byte{0xaa, 0x55}, (from+size)%size)
				return err
			})
			_, err := Open(testConfig(mem))
			require.ErrorIs(t, err, ErrDamaged)
			require.ErrorContains(t, err, "open")
			requireRest(t)
		})
	}
}

// If the manifest is damaged, the rows are rebuilt from the log. (errors.Is of the standard
// library does not recognize Pebble's corruption error.)
func TestRowsWithADamagedManifestAreRebuilt(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	require.NoError(t, keepRows(t, s, 1, 50))
	require.NoError(t, s.Close())
	dir := vfs.Join("d", rowsDir)
	names, err := mem.List(dir)
	require.NoError(t, err)
	damaged := 0
	for _, name := range names {
		if !strings.HasPrefix(name, "MANIFEST-") {
			continue
		}
		f, err := mem.OpenRW(vfs.Join(dir, name))
		require.NoError(t, err)
		_, err = f.WriteAt(bytes.Repeat([]byte{0xff}, 40), 0)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		damaged++
	}
	require.Positive(t, damaged)
	s = open(t, mem)
	all := s.Replicas()
	require.Len(t, all, 1)
	// The log does not record which entries were committed, so some may be pending.
	require.EqualValues(t, 50, int(all[0].Applied.Seq)+len(all[0].Entries))
	require.EqualValues(t, 1, s.Stats().DamagedReads, "the disk may have more damage")
	require.NoError(t, s.Close())
}

// Open returns ErrDamaged for damaged rows, even if a goroutine of Pebble finds them first and
// fails the store.
func TestOpenReportsDamageFoundByPebble(t *testing.T) {
	for name, err := range map[string]error{
		"Open":      pebble.ErrCorruption,
		"Pebble":    &Error{Kind: ErrFailed, Op: "read rows", Err: pebble.ErrCorruption},
		"the store": &Error{Kind: ErrDamaged, Op: "read position", Err: pebble.ErrCorruption},
	} {
		err = openError("d", err)
		require.ErrorIs(t, err, ErrDamaged, name)
		require.ErrorIs(t, err, pebble.ErrCorruption, name)
	}
	err := openError("d", &Error{Kind: ErrFailed, Op: "write log", Err: vfs.ErrIO})
	require.ErrorIs(t, err, ErrFailed)
	require.NotErrorIs(t, err, ErrDamaged)
}

// Regression: if the log was recycled and an empty segment preceded the oldest record, a
// rebuild failed because it expected the log to begin at record 1.
func TestRebuildWithAnEmptySegmentBeforeTheOldestRecord(t *testing.T) {
	fs := vfs.NewMem()
	lay(t, fs,
		seglay{useNum: 1, marked: true},
		seglay{useNum: 2, batches: []batchlay{{first: 5, syncedTo: 4, afterMark: true, recs: []Record{created(), mark(1)}}}})
	s := openRebuilt(t, fs)
	require.Equal(t, "state 1", stateOf(t, s))
	require.NoError(t, s.Close())
}

// Chunks that were lost with their segment wrote nothing to the log, however many there were.
func TestDamagedChunksFoundAtTheStartAreLogged(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	require.NoError(t, writeChunk(s, dt, 2, 1000))
	lost := segment.Name(s.segs.ByKind(segment.Chunk)[0].FileNum)
	require.NoError(t, s.Close())
	_, words := openLoggedAndClose(t, mem)
	require.NotContains(t, words, "damaged")
	require.NoError(t, mem.Remove(vfs.Join("d", segDir, lost)))
	n, words := openLoggedAndClose(t, mem)
	require.Equal(t, 2, n)
	require.Contains(t, words, `put it back" chunks=2 file=`+vfs.Join("d", segDir, lost))
}

// openLoggedAndClose returns the number of damaged chunks and the log output of Open.
func openLoggedAndClose(t *testing.T, mem *vfs.Mem) (damaged int, words string) {
	t.Helper()
	s, words := openLogged(t, mem)
	damaged = len(s.Damaged())
	require.NoError(t, s.Close())
	return damaged, words
}
