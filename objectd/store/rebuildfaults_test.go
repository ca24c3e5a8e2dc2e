package store

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/damage"
	"catena/objectd/vfs"
)

// Regression: one failed read made Rebuild discard intact rows, although the log could not replace them.
func TestTransientReadErrorCausesNoSalvage(t *testing.T) {
	disk := vfs.NewFault(storeWithDamagedLog(t, newModel()))
	disk.Fail(vfs.OpRead, func(op vfs.Op) bool { return strings.Contains(op.Name, "MANIFEST") }, 0, false, vfs.ErrIO)
	report, err := Rebuild(testConfig(disk), keepAll)
	require.NoError(t, err)
	require.Equal(t, 1, disk.Hits())
	require.False(t, report.Salvaged)
}

// Regression: after a failed sync, the page cache had both copies of a restored header. So nothing wrote them again.
func TestRestoredHeaderSurvivesAFailedSync(t *testing.T) {
	mem := closedStore(loseHeaders)(t, newModel())
	require.Error(t, sweepRebuild(testConfig(lossy(mem, func(op vfs.Op) bool { return strings.HasSuffix(op.Name, ".seg") }))))
	mem = mem.RestartClone()
	require.NoError(t, sweepRebuild(testConfig(mem)))
	requireNoFindings(t, mem.CrashClone(0, 1))
}

// Regression: if Rebuild could not write or read damage.LogFile, it left the log damaged and reported success.
func TestRebuildDoesNotForgetADamagedLog(t *testing.T) {
	mem := storeWithDamagedLog(t, newModel())
	disk := vfs.NewFault(mem)
	isMarker := func(op vfs.Op) bool { return strings.Contains(op.Name, damage.LogFile) }
	disk.Fail(vfs.OpWrite, isMarker, 0, false, vfs.ErrIO)
	require.ErrorIs(t, sweepRebuild(testConfig(disk)), vfs.ErrIO)
	disk.Fail(vfs.OpRead, isMarker, 0, false, vfs.ErrIO)
	require.NoError(t, sweepRebuild(testConfig(disk)))
	requireNoFindings(t, mem)
}

// Regression: after one failed read of an intact payload, Rebuild copied zeros and freed the original.
func TestRebuildRereadsAPayload(t *testing.T) {
	m := newModel()
	disk := vfs.NewFault(storeWithDamagedLog(t, m))
	disk.Fail(vfs.OpRead, func(op vfs.Op) bool { return strings.HasSuffix(op.Name, ".seg") && op.N == int64(len(verifiedPayload)) }, 0, false, vfs.ErrIO)
	require.NoError(t, sweepRebuild(testConfig(disk)))
	require.Equal(t, 1, disk.Hits())
	s := open(t, disk)
	m.verify(t, s)
	require.NoError(t, s.Close())
}

// Regression: one failed read during the compaction of Rebuild caused a salvage, which used the outdated inspection.
// Pebble's cache decides whether that read reaches the disk, so another call returns its error.
func TestOneFailedRepairCausesNoSalvage(t *testing.T) {
	disk := vfs.NewFault(storeWithDamagedLog(t, newModel()))
	disk.Fail(vfs.OpMkdir, func(op vfs.Op) bool { return op.Name == "d" }, 0, false, ErrDamaged)
	report, err := Rebuild(testConfig(disk), keepAll)
	require.NoError(t, err)
	require.Equal(t, 1, disk.Hits())
	require.False(t, report.Salvaged)
}
