package store

import (
	"errors"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// byPath are the calls that fail if a path is inaccessible.
const byPath = vfs.OpCreate | vfs.OpOpen | vfs.OpRemove | vfs.OpRename | vfs.OpList | vfs.OpMkdir | vfs.OpStat | vfs.OpSyncDir | vfs.OpLock | vfs.OpUsage

// Regression: the first new file of the log or the rows failed the store while its directory was inaccessible.
func TestWritesThatNeedNewFilesOutlastALossOfPermissions(t *testing.T) {
	f := vfs.NewFault(vfs.NewMem())
	var clock secondsClock
	cfg := testConfig(f)
	cfg.Now = clock.now
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created()))
	require.NoError(t, s.Inaccessible())

	f.Fail(byPath, nil, 0, true, syscall.EACCES)
	clock.Add(1)
	s.Free()
	require.ErrorIs(t, s.Inaccessible(), syscall.EACCES)
	commit(t, s, ix, entryOf(1, bodyRow("k"), chunkBytes(1, 1000))) // fits in the open files
	written := make(chan error, 1)
	go func() {
		var errs []error
		for seq := uint64(2); seq < 50; seq++ { // four segments
			e := entryOf(seq, bodyRow("k"), chunkBytes(int(seq), 20_000))
			errs = append(errs, appendAll(s, Entry(ix, e)), applyOne(s, ix, e, after(e), bodyRow("k")))
		}
		written <- errors.Join(append(errs, s.Maintain())...)
	}()
	for !s.dir.IsAwaited() {
		select {
		case err := <-written:
			require.FailNow(t, "the writes need no file", "%v", err)
		case <-s.status.Done():
			require.NoError(t, s.Failed())
		default:
		}
	}
	f.Fail(0, nil, 0, false, nil)
	require.NoError(t, <-written)
	clock.Add(1)
	s.Free()
	require.NoError(t, s.Inaccessible())
	require.NoError(t, s.Close())
}

// An inaccessible file prevents the start, which must say so instead of waiting.
func TestOpenDoesNotWaitForPermissions(t *testing.T) {
	f := vfs.NewFault(vfs.NewMem())
	require.NoError(t, open(t, f).Close())
	f.Fail(vfs.OpList, nil, 0, true, syscall.EACCES)
	_, err := Open(testConfig(f))
	require.ErrorIs(t, err, syscall.EACCES)
}
