package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/logend"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// storeWithChunk returns a store with a chunk, and a function that makes it check its files.
func storeWithChunk(t *testing.T, mem *vfs.Mem) (s *Store, check func()) {
	s = open(t, mem)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	return s, func() { s.fileChecks.check(false) }
}

func segmentPath(s *Store, kind segment.Kind) string {
	return vfs.Join("d", segDir, segment.Name(s.segs.ByKind(kind)[0].FileNum))
}

func truncateToHeader(mem *vfs.Mem, name string) error {
	f, err := mem.OpenRW(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(segment.HeaderBytes), f.Close())
}

// replaceByCopy does what rsync does.
func replaceByCopy(mem *vfs.Mem, name string) error {
	b, err := vfs.ReadFile(mem, name, 1<<30)
	if err != nil {
		return err
	}
	return vfs.WriteFile(mem, filepath.Dir(name), filepath.Base(name), b)
}

// Regression: a store went on with a segment that was removed, and acknowledged writes that the next start did not find.
func TestAStoreThatLosesASegmentFails(t *testing.T) {
	for name, c := range map[string]struct {
		kind            segment.Kind
		harm            func(*vfs.Mem, string) error
		damage, removed bool
	}{
		"log removed":      {segment.Record, (*vfs.Mem).Remove, true, true},
		"log truncated":    {segment.Record, truncateToHeader, true, false},
		"log replaced":     {segment.Record, replaceByCopy, true, true},
		"chunks removed":   {segment.Chunk, (*vfs.Mem).Remove, false, true},
		"chunks truncated": {segment.Chunk, truncateToHeader, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s, check := storeWithChunk(t, mem)
			check()
			check()
			require.NoError(t, s.Failed())
			path := segmentPath(s, c.kind)
			require.NoError(t, c.harm(mem, path))
			check()
			check()
			require.ErrorContains(t, s.Failed(), path)
			require.Equal(t, c.damage, IsDamage(s.Failed()), "a store opens without chunks, but not without its log")
			require.Equal(t, c.removed, IsRemoved(s.Failed()))
			require.ErrorIs(t, s.Close(), ErrFailed)
		})
	}
}

// Regression: allocating the rest of a thin segment restored its length, so the checks missed that it was truncated.
func TestGrowingASegmentHidesNoTruncation(t *testing.T) {
	mem := vfs.NewMem()
	cfg := testConfig(mem)
	cfg.SegmentSize = DefaultSegmentSize
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	g := s.segs.ByKind(segment.Record)[0]
	require.True(t, g.IsThin())
	require.NoError(t, truncateToHeader(mem, segmentPath(s, segment.Record)))
	require.NoError(t, s.segs.Grow(g, s.segs.SegmentSize()))
	s.CheckFiles()
	require.True(t, IsTruncated(s.Close()))
}

// largeStore returns a store with a chunk. Its round of checks has more segments left than any test checks.
func largeStore(t *testing.T, mem *vfs.Mem) *Store {
	s, check := storeWithChunk(t, mem)
	synctest.Wait()
	check()
	s.fileChecks.fileNums = make([]uint32, 10*checkBatch) // no segment has file number 0
	return s
}

// Regression: a store of a terabyte acknowledged writes to a lost segment for a minute, and Close did not notice the loss.
func TestSegmentsThatAreWrittenAreCheckedEachTime(t *testing.T) {
	for name, c := range map[string]struct {
		kind         segment.Kind
		write, close bool
	}{
		"idle log":         {segment.Record, false, false},
		"log":              {segment.Record, true, false},
		"log, at Close":    {segment.Record, true, true},
		"chunks":           {segment.Chunk, true, false},
		"chunks, at Close": {segment.Chunk, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfs.NewMem()
				s := largeStore(t, mem)
				db := s.rows
				require.NoError(t, mem.Remove(segmentPath(s, c.kind)))
				if c.write {
					require.NoError(t, writeChunk(s, dt, 2, 1000))
				}
				if !c.close {
					s.fileChecks.check(false)
					s.fileChecks.check(false)
					assert.True(t, IsRemoved(s.Failed()), "before Close")
				}
				require.True(t, IsRemoved(s.Close()))
				_ = db.Close() // a failed store leaves Pebble's goroutines behind
			})
		})
	}
}

// Regression: the store opened without its newest records, and the other stores were filled from it.
func TestAStoreOpensOnlyWithItsWholeLog(t *testing.T) {
	mem := vfs.NewMem()
	s, _ := storeWithChunk(t, mem)
	require.NoError(t, s.Close())
	s = open(t, mem) // it begins a second segment
	require.NoError(t, writeChunk(s, dt, 2, 1000))
	all := s.segs.ByKind(segment.Record)
	newest := segment.Name(all[len(all)-1].FileNum)
	content, err := vfs.ReadFile(mem, vfs.Join("d", segDir, newest), 1<<30)
	require.NoError(t, err)
	require.NoError(t, mem.Remove(vfs.Join("d", segDir, newest)))
	require.ErrorIs(t, s.Close(), ErrFailed, "it checks once more")

	mem = mem.CrashClone(100, 0) // the failed store keeps its lock until the process ends
	_, err = Open(testConfig(mem))
	require.ErrorIs(t, err, ErrDamaged)
	require.NoError(t, vfs.WriteFile(mem, vfs.Join("d", segDir), newest, content))
	s = open(t, mem)
	_, err = readChunk(s, dt, chunkID(2), 0, 1000)
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

// Regression: status advised to repair the disk, and the master beside the store was stopped, although a restart was enough.
func TestRemovedRowsAreRebuilt(t *testing.T) {
	mem := vfs.NewMem()
	s, _ := storeWithChunk(t, mem)
	require.NoError(t, mem.RemoveAll(vfs.Join("d", rowsDir)))
	require.ErrorIs(t, s.rows.Flush(), ErrFailed)
	require.True(t, IsRebuilt(s.Failed()), "%v", s.Failed())
	require.ErrorIs(t, s.Close(), ErrFailed)
	s = open(t, mem.CrashClone(100, 0))
	_, err := readChunk(s, dt, chunkID(1), 0, 1000)
	require.NoError(t, err)
	require.Zero(t, s.Stats().DamagedReads)
	require.NoError(t, s.Close())
}

// Regression: writes waited for the check of the files, which takes seconds on a network mount.
func TestWritesDoNotWaitForTheCheckOfTheFiles(t *testing.T) {
	var slow atomic.Bool
	waiting, release := make(chan struct{}), make(chan struct{})
	s := open(t, &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpStat && filepath.Base(op.Name) == identity.FileName && slow.Swap(false) {
			close(waiting)
			<-release
		}
		return nil
	}})
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	slow.Store(true)
	<-waiting
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	close(release)
	require.NoError(t, s.Close())
}

func TestAStoreRestoresItsIdentity(t *testing.T) {
	mem := vfs.NewMem()
	s, check := storeWithChunk(t, mem)
	require.NoError(t, vfs.WriteFile(mem, "d", identity.FileName, nil))
	check()
	check()
	_, ok, err := Identity(mem, "d")
	require.NoError(t, err)
	require.True(t, ok)
	require.NoError(t, mem.Remove(vfs.Join("d", identity.FileName)))
	require.NoError(t, s.Close()) // before the next check
	require.NoError(t, open(t, mem).Close())
}

// Regression: the error for a file with appended garbage was not ErrDamaged, so the advice for a damaged store was missing.
func TestAnOverlongFileIsDamage(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, s.Close())
	for _, name := range []string{identity.FileName, logend.File} {
		require.NoError(t, vfs.WriteFile(mem, "d", name, make([]byte, 1<<20)))
	}
	_, _, err := Identity(mem, "d")
	require.ErrorIs(t, err, ErrDamaged)
	_, err = logend.Read(mem, "d")
	require.ErrorIs(t, err, ErrDamaged)
}

// Regression: after an interrupted copy of a directory, nothing showed that a segment was too short.
func TestChunksOfATruncatedSegmentAreDamaged(t *testing.T) {
	mem := vfs.NewMem()
	s, _ := storeWithChunk(t, mem)
	path := segmentPath(s, segment.Chunk)
	require.NoError(t, s.Close())
	require.NoError(t, truncateToHeader(mem, path))
	s = open(t, mem)
	require.Len(t, s.Damaged(), 1)
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	got, err := readChunk(s, dt, chunkID(1), 0, 1000)
	require.NoError(t, err)
	require.Equal(t, chunkBytes(1, 1000), got)
	require.NoError(t, s.Close())
	s = open(t, mem)
	require.Empty(t, s.Damaged())
	require.NoError(t, s.Close())
}

// Regression: a new segment took the name of a missing one. An operator who put that back overwrote the log.
func TestAMissingSegmentCanBePutBack(t *testing.T) {
	mem := vfs.NewMem()
	s, _ := storeWithChunk(t, mem)
	path := segmentPath(s, segment.Chunk)
	require.NoError(t, s.Close())
	require.NoError(t, mem.Rename(path, "away"))
	s = open(t, mem)
	require.NoError(t, writeChunk(s, dt, 2, 1000))
	require.NoError(t, s.Close())
	require.NoError(t, mem.Rename("away", path))
	s = open(t, mem)
	for n := 1; n <= 2; n++ {
		got, err := readChunk(s, dt, chunkID(n), 0, 1000)
		require.NoError(t, err)
		require.Equal(t, chunkBytes(n, 1000), got)
	}
	require.NoError(t, s.Close())
}

// Regression: rows that were rebuilt from a log without its oldest segment counted as complete. They were then copied to
// other disks, and objects were lost.
func TestALogWithoutItsBeginningIsDamaged(t *testing.T) {
	for _, freed := range []bool{false, true} {
		mem := vfs.NewMem()
		s := open(t, mem)
		require.NoError(t, appendAll(s, created()))
		for i := range 100 {
			key := fmt.Sprint(i)
			if freed && i < 60 {
				key = "overwritten"
			}
			commit(t, s, ix, entryOf(uint64(i+1), bodyRow(key), chunkBytes(i, 20_000)))
		}
		require.NoError(t, s.Maintain())
		require.NoError(t, s.Close())
		s = open(t, mem)
		require.Equal(t, freed, s.log.First() > 1)
		require.Zero(t, s.Stats().DamagedReads, "freed segments are not lost")
		require.NoError(t, s.Close())

		require.NoError(t, mem.Remove(segmentPath(s, segment.Record)))
		s = open(t, mem)
		require.EqualValues(t, 1, s.Stats().DamagedReads)
		require.NoError(t, s.Close())
		require.NoError(t, mem.RemoveAll(vfs.Join("d", rowsDir)))
		_, err := Open(testConfig(mem))
		require.ErrorIs(t, err, ErrDamaged)
		require.ErrorContains(t, err, "oldest segment files")
	}
}

// Regression: a lost segment in the middle of the log went unnoticed. And a new segment got the name of a lost one, so that
// putting the file back destroyed newer writes.
func TestALostSegmentOfTheLogIsReportedAndCanBePutBack(t *testing.T) {
	for lost := range 3 {
		mem := vfs.NewMem()
		s := open(t, mem)
		require.NoError(t, appendAll(s, created()))
		write := func(from, to int) {
			for i := from; i < to; i++ {
				commit(t, s, ix, entryOf(uint64(i+1), bodyRow(fmt.Sprint(i)), chunkBytes(i, 20_000)))
			}
			require.NoError(t, s.Close())
		}
		write(0, 60)
		path := vfs.Join("d", segDir, segment.Name(s.segs.ByKind(segment.Record)[lost].FileNum))
		require.NoError(t, mem.Rename(path, "away"))
		s = open(t, mem)
		require.True(t, s.HadDamage())
		write(60, 120)

		require.NoError(t, mem.Rename("away", path))
		require.NoError(t, mem.RemoveAll(vfs.Join("d", rowsDir))) // a rebuild needs every record
		s = open(t, mem)
		require.False(t, s.segs.HasGap())
		require.EqualValues(t, 1, s.log.First())
		require.NoError(t, s.Close())
	}
}

// Regression: a start took a segment with a header of zeros for an unfinished one, and removed it with all its content.
func TestASegmentWithAHeaderOfZerosIsKept(t *testing.T) {
	mem := vfs.NewMem()
	s, _ := storeWithChunk(t, mem)
	path := segmentPath(s, segment.Chunk)
	require.NoError(t, s.Close())
	f, err := mem.OpenRW(path)
	require.NoError(t, err)
	_, err = f.WriteAt(make([]byte, segment.HeaderBytes), 0)
	require.NoError(t, errors.Join(err, f.Close()))

	_, err = Open(testConfig(mem))
	require.ErrorIs(t, err, ErrDamaged)
	_, err = mem.Stat(path)
	require.NoError(t, err)
}

// Regression: after a crash, a start freed the prepared segment whose header showed that the active one was lost. The
// store then opened without acknowledged records.
func TestALostActiveSegmentIsNoticedAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		cfg := testConfig(mem)
		cfg.MemTableBytes = 16 << 20 // so that the rows are not flushed
		s, err := Open(cfg)
		require.NoError(t, err)
		require.NoError(t, appendAll(s, created()))
		for i := 0; len(s.segs.ByKind(segment.Record)) < 3; i++ {
			commit(t, s, ix, entryOf(uint64(i+1), bodyRow(fmt.Sprint(i)), chunkBytes(i, 20_000)))
			synctest.Wait()
		}
		active, _ := s.log.ActiveFileNum()
		path, acknowledged, crashed := vfs.Join("d", segDir, segment.Name(active)), s.positions.completed.Load(), mem.CrashClone(100, 0)
		require.NoError(t, s.Close())

		require.NoError(t, crashed.Rename(path, "away"))
		if s, err = Open(testConfig(crashed)); err == nil {
			defer s.Close()
		}
		require.ErrorIs(t, err, ErrDamaged)
		require.NoError(t, crashed.Rename("away", path))
		s = open(t, crashed)
		require.Equal(t, acknowledged, s.positions.completed.Load())
		require.NoError(t, s.Close())
	})
}

// Regression: a gap stayed after compaction had passed it. Each start reported damage, and the rows could never be rebuilt.
func TestAGapEndsWhenNoRowRefersToIt(t *testing.T) {
	for _, referenced := range []bool{false, true} {
		mem := vfs.NewMem()
		cfg := testConfig(mem)
		cfg.forwardFrom = 1000 // no row is copied
		seq := 0
		overwrite := func(s *Store) {
			for range 60 {
				seq++
				key := "k"
				if referenced && seq == 1 {
					key = "kept"
				}
				commit(t, s, ix, entryOf(uint64(seq), bodyRow(key), chunkBytes(seq, 20_000)))
			}
		}
		s, err := Open(cfg)
		require.NoError(t, err)
		require.NoError(t, appendAll(s, created()))
		overwrite(s)
		lost := segmentPath(s, segment.Record)
		require.NoError(t, s.Close())
		require.NoError(t, mem.Remove(lost))

		s, err = Open(cfg)
		require.NoError(t, err)
		require.True(t, s.segs.HasGap())
		overwrite(s)
		require.NoError(t, s.Maintain())
		require.Equal(t, referenced, s.segs.HasGap())
		require.NoError(t, s.Close())

		require.NoError(t, mem.RemoveAll(vfs.Join("d", rowsDir)))
		if s, err = Open(cfg); referenced {
			require.ErrorIs(t, err, ErrDamaged)
			continue
		}
		require.NoError(t, err)
		require.Len(t, readRows(t, s, ix), 1)
		require.NoError(t, s.Close())
	}
}
