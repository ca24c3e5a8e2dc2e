package store

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/logend"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// overwriteRows commits a range of entries that cycle through 40 rows.
func overwriteRows(t *testing.T, s *Store, first, last uint64) {
	for seq := first; seq <= last; seq++ {
		commit(t, s, ix, entryOf(seq, putRow(fmt.Sprint(seq%40), fmt.Sprint(seq)), nil))
		if seq%40 == 0 {
			require.NoError(t, s.Maintain())
		}
	}
}

// readOldest returns the name and content of the oldest segment of a kind.
func readOldest(t *testing.T, s *Store, kind segment.Kind) (string, []byte) {
	name := "d/" + segmentFile(s.segs.ByKind(kind)[0].FileNum)
	b, err := vfs.ReadFile(s.dir.FS, name, MaxSegmentSize)
	require.NoError(t, err)
	return name, b
}

// requireLosslessRebuild checks that Rebuild needs no salvage, and that ix then has the wanted rows.
func requireLosslessRebuild(t *testing.T, mem *vfs.Mem, want map[string]string) {
	t.Helper()
	_, err := Rebuild(testConfig(mem), RebuildOptions{})
	require.NoError(t, err)
	s, _ := openApplied(t, mem)
	require.Equal(t, want, readRows(t, s, ix))
	finishRepair(t, s)
	require.NoError(t, s.Close())
	requireNoFindings(t, mem)
}

func TestRowsAreNotRebuiltFromATruncatedLog(t *testing.T) {
	for _, evidence := range []string{"old rows", logend.File} {
		t.Run(evidence, func(t *testing.T) {
			mem, s := beginWithoutCompaction(t)
			overwriteRows(t, s, 1, 2)
			name, old := readOldest(t, s, segment.Record)
			overwriteRows(t, s, 3, 7)
			if evidence == logend.File {
				require.Error(t, s.Fail(pebble.ErrCorruption))
			}
			_ = s.Close() // it may have failed
			mem = mem.CrashClone(100, 1)
			require.NoError(t, vfs.WriteFile(mem, "d", damagedRowsFile, nil))
			require.NoError(t, vfs.WriteFile(mem, ".", name, old))
			for range 2 {
				_, err := Open(testConfig(mem))
				require.ErrorIs(t, err, ErrDamaged)
			}
		})
	}
}

func TestVerifyKeepsDamagedRowsUntilTheLogIsRepaired(t *testing.T) {
	mem, s := beginWithoutCompaction(t)
	commit(t, s, ix, entryOf(1, putRow("a", "victim"), nil))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	require.NoError(t, s.Maintain())
	damagePayload(t, mem, []byte("victim"))
	zeroBytes(t, mem, fileToDamage(t, s, "MANIFEST"), 0, 20)
	s.maintenance.mu.Lock() // compaction is slower than the scrub
	_, err := verifyPass(s)
	s.maintenance.mu.Unlock()
	require.Error(t, err)
	require.NoError(t, s.Failed())
	require.False(t, s.maintenance.isLogRepairAdvancing(time.Now().Add(repairStallTimeout)))

	finishRepair(t, s)
	_, err = verifyPass(s)
	require.ErrorIs(t, err, ErrFailed)
	require.Error(t, s.Close())
	requireLosslessRebuild(t, mem.CrashClone(100, 1), map[string]string{"a": "victim"})
}

func TestRebuildOfACompactedLog(t *testing.T) {
	base, s := beginWithoutCompaction(t)
	overwriteRows(t, s, 1, 5)
	_, stale := readOldest(t, s, segment.Record)
	require.NoError(t, s.Close())
	cfg := testConfig(base)
	cfg.forwardFrom = 1000
	s, err := Open(cfg) // this truncates the segment, so it is removed rather than reused
	require.NoError(t, err)
	s.segs.Avoid(1)
	overwriteRows(t, s, 6, 200)
	fill(t, s)
	require.NoError(t, s.Maintain())
	oldest, content := readOldest(t, s, segment.Record)
	want := readRows(t, s, ix)
	require.NoError(t, s.Close())

	for name, damage := range map[string]func(*testing.T, *vfs.Mem){
		"end mark": func(t *testing.T, mem *vfs.Mem) {
			zeroBytes(t, mem, oldest, int64(bytes.LastIndex(content, []byte("BTCH"))), 1)
		},
		"stale segment": func(t *testing.T, mem *vfs.Mem) {
			require.NoError(t, vfs.WriteFile(mem, "d", segmentFile(1), stale))
		},
		"header of an unused segment": func(t *testing.T, mem *vfs.Mem) {
			require.NoError(t, vfs.WriteFile(mem, "d", segmentFile(99), []byte("garbage")))
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := base.CrashClone(100, 1)
			damage(t, mem)
			require.NoError(t, mem.RemoveAll("d/rows"))
			requireLosslessRebuild(t, mem, want)
		})
	}
}

func TestRebuildKeepsRowsThatTheLogCannotReplace(t *testing.T) {
	mem, s := beginWithoutCompaction(t)
	commit(t, s, ix, entryOf(1, putRow("a", "victim"), nil))
	overwriteRows(t, s, 2, 3)
	want := readRows(t, s, ix)
	require.NoError(t, s.Close())
	damagePayload(t, mem, []byte("victim"))
	require.NoError(t, vfs.WriteFile(mem, "d", damagedRowsFile, nil))
	t.Run("intact", func(t *testing.T) { requireLosslessRebuild(t, mem.CrashClone(100, 1), want) })
	t.Run("damaged", func(t *testing.T) {
		damageRows(t, mem, rowDamages()["cut short"])
		files, err := mem.List("d/rows")
		require.NoError(t, err)
		_, err = Rebuild(testConfig(mem), keepAll)
		require.NoError(t, err)
		kept, err := mem.List("d/rows.1.damaged")
		require.NoError(t, err)
		require.Equal(t, files, kept)
	})
}

func TestBadSectorInTheLog(t *testing.T) {
	mem, s := beginWithoutCompaction(t)
	overwriteRows(t, s, 1, 10)
	want, unflushed := readRows(t, s, ix), mem.CrashClone(0, 1)
	name, _ := readOldest(t, s, segment.Record)
	require.NoError(t, s.Close())
	for part, block := range map[string]int64{"header": 0, "first batch": 2, "later batch": 5, "unused": 40} {
		t.Run(part, func(t *testing.T) {
			s := open(t, withBadSector(mem.CrashClone(100, 1), name, block*vfs.BlockSize))
			require.Equal(t, want, readRows(t, s, ix))
			require.NoError(t, s.Close())
			_, err := Rebuild(testConfig(withBadSector(mem.CrashClone(100, 1), name, block*vfs.BlockSize)), RebuildOptions{})
			require.NoError(t, err)
		})
	}
	t.Run("last batch is not a torn write", func(t *testing.T) {
		b, err := vfs.ReadFile(unflushed, name, MaxSegmentSize)
		require.NoError(t, err)
		cfg := testConfig(withBadSector(unflushed, name, int64(bytes.LastIndex(b, []byte("BTCH")))))
		_, err = Open(cfg)
		require.ErrorIs(t, err, ErrDamaged)
		report, err := Rebuild(cfg, keepAll)
		require.NoError(t, err)
		require.True(t, report.Salvaged)
		require.Contains(t, fmt.Sprint(report.Findings), "log truncated")
	})
}

func TestRebuildRestoresTheHeaderOfAChunkSegment(t *testing.T) {
	for _, hasRows := range []bool{true, false} {
		t.Run(fmt.Sprint("rows=", hasRows), func(t *testing.T) {
			mem, s := beginWithoutCompaction(t)
			require.NoError(t, writeChunk(s, dt, 1, 1000))
			name, _ := readOldest(t, s, segment.Chunk)
			require.NoError(t, s.Close())
			zeroBytes(t, mem, name, 0, segment.HeaderBytes)
			if !hasRows {
				require.NoError(t, mem.RemoveAll("d/rows"))
			}
			requireLosslessRebuild(t, mem, map[string]string{})
			s = open(t, mem)
			requireChunk(t, s, 1, 1000)
			require.NoError(t, s.Close())
		})
	}
}

func TestSalvageKeepsChunksThatMayHaveIntactBlocks(t *testing.T) {
	mem, s := beginWithoutCompaction(t)
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	require.NoError(t, writeChunk(s, dt, 2, 2*format.SumBlock))
	unreadable, partial := s.chunkExtent(t, dt, chunkID(1)), s.chunkExtent(t, dt, chunkID(2))
	require.NoError(t, s.Close())
	zeroBytes(t, mem, "d/"+segmentFile(partial.FileNum), partial.Off, 100)
	require.NoError(t, vfs.WriteFile(mem, "d", salvageFile, nil))
	report, err := Rebuild(testConfig(withBadSector(mem, "d/"+segmentFile(unreadable.FileNum), unreadable.Off)), keepAll)
	require.NoError(t, err)
	require.Len(t, report.Findings, 3, "the marker file and both chunks")
	s = open(t, mem)
	requireChunk(t, s, 1, 1000)
	_, err = readChunk(s, dt, chunkID(2), format.SumBlock, format.SumBlock)
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

func TestCorruptLogMarkerEndsAfterOneRepair(t *testing.T) {
	mem, s := beginWithoutCompaction(t)
	require.NoError(t, s.Close())
	require.NoError(t, vfs.WriteFile(mem, "d", damage.LogFile, []byte("9012")))
	s = open(t, mem)
	finishRepair(t, s)
	require.NoError(t, s.Close())
}

func TestSalvageDropsAChunkWhoseSpaceWasReused(t *testing.T) {
	mem, s := beginWithoutCompaction(t)
	require.NoError(t, writeChunk(s, dt, 1, 2*format.SumBlock))
	old, err := s.rows.chunkAt(chunkRowKey(dt, chunkID(1)))
	require.NoError(t, err)
	reuser := &sealedChunk{header: headerOf(2, 100), extent: old.extent, sums: []uint32{format.Sum(0, make([]byte, 100))}}
	reuser.extent.N = 100
	require.NoError(t, s.rows.Set(chunkRowKey(dt, chunkID(2)), encodeChunkRow(&Record{}, reuser), pebble.NoSync))
	require.NoError(t, s.Close())
	zeroBytes(t, mem, "d/"+segmentFile(old.extent.FileNum), old.extent.Off, 100)
	require.NoError(t, vfs.WriteFile(mem, "d", salvageFile, nil))
	_, err = Rebuild(testConfig(mem), keepAll)
	require.NoError(t, err)
	s = open(t, mem)
	require.Equal(t, 1, s.Stats().Chunks)
	_, err = readChunk(s, dt, chunkID(2), 0, 100)
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

func TestTruncatedChunkOfZerosIsDamaged(t *testing.T) {
	zeros := make([]byte, 100)
	c := &sealedChunk{header: headerOf(1, 100), sums: []uint32{format.Sum(0, zeros)}}
	c.extent.N = 100
	for length, want := range map[int]blockCounts{100: {intact: 1}, 99: {lost: 1}} {
		got, err := c.countBlocksIn(bytes.NewReader(zeros[:length]))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestInterruptedFreeIsNotAFinding(t *testing.T) {
	mem, s := beginWithoutCompaction(t)
	name, content := readOldest(t, s, segment.Record)
	s.damage.RepairLog(s.segs.ByKind(segment.Record)[0].UseNum)
	finishRepair(t, s)
	require.True(t, s.segs.HasBeginning())
	require.NoError(t, s.Close())
	require.NoError(t, vfs.WriteFile(mem, ".", name, content))
	in, err := inspect(testConfig(mem), true)
	require.NoError(t, err)
	require.Len(t, in.obsolete, 1)
	require.Empty(t, in.Findings)
}
