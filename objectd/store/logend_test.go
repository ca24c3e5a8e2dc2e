package store

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/logend"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Regression: the loss of any number of records that the rows did not reflect looked like a torn write.
func TestALostEndOfTheLogIsReported(t *testing.T) {
	for _, isClean := range []bool{false, true} {
		t.Run(fmt.Sprint("clean stop ", isClean), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := storeWithLostEnd(t, isClean)
				s, err := Open(testConfig(mem))
				if err == nil {
					defer s.Close()
				}
				require.ErrorIs(t, err, ErrDamaged)
				report, err := Check(testConfig(mem))
				require.NoError(t, err)
				require.NotEmpty(t, report.Findings)
				require.NoError(t, sweepRebuild(testConfig(mem)))
				s, found := openApplied(t, mem)
				require.NoError(t, s.Close())
				require.True(t, found[ix].Salvaged)
			})
		})
	}
}

// storeWithLostEnd returns a store with an old copy of its log. After a clean stop, the rows are lost too.
func storeWithLostEnd(t *testing.T, isClean bool) *vfs.Mem {
	mem, s := beginWithoutCompaction(t)
	overwriteRows(t, s, 1, 2)
	require.NoError(t, s.Maintain())
	time.Sleep(saveLogEndEvery + time.Second)
	name, old := readOldest(t, s, segment.Record)
	overwriteRows(t, s, 3, 7)
	if isClean {
		require.NoError(t, s.Close())
		loseRows(t, mem, s)
		mem = mem.CrashClone(100, 1)
	} else {
		time.Sleep(saveLogEndEvery)
		mem = mem.CrashClone(0, 1)
		require.NoError(t, s.Close())
	}
	require.NoError(t, vfs.WriteFile(mem, ".", name, old))
	return mem
}

func TestADamagedPayloadInTheLastWriteIsNotATornWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, s := beginWithoutCompaction(t)
		require.NoError(t, appendAll(s, Entry(ix, entryOf(1, bodyRow("a"), verifiedPayload))))
		require.NoError(t, s.Close())
		damagePayload(t, mem, verifiedPayload)
		s = open(t, mem)
		defer s.Close()
		require.Equal(t, []uint64{1}, s.Replicas()[0].DamagedEntries)
	})
}

func TestTheEndOfTheLogIsSavedOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFault(vfs.NewMem())
		s := open(t, disk)
		defer s.Close()
		isSaved := func(r Record) bool {
			require.NoError(t, appendAll(s, r))
			time.Sleep(2*saveLogEndEvery + time.Second)
			end, err := s.dir.LogEnd()
			require.NoError(t, err)
			return end == s.positions.completed.Load()
		}
		isMarker := func(op vfs.Op) bool { return strings.Contains(op.Name, logend.MarkerPrefix) }
		require.True(t, isSaved(created()))
		disk.Fail(vfs.OpCreate|vfs.OpWrite, isMarker, 0, true, vfs.ErrNoSpace)
		require.True(t, isSaved(mark(1)))
		disk.Fail(vfs.OpRename, isMarker, 0, true, vfs.ErrNoSpace) // a copy-on-write file system needs space for that too
		require.False(t, isSaved(mark(2)))
		require.NoError(t, s.Close())
	})
}
