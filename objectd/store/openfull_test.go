package store

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// Regression: if the disk was full, Open waited forever for a flush of Pebble that had died,
// and the node could not start. Open must return an error, whichever file of the rows the flush
// could not write.
func TestOpenOnAFullDiskReturnsAnError(t *testing.T) {
	for nth := range 40 {
		mem := vfs.NewMem()
		s, err := Open(testConfig(mem))
		require.NoError(t, err)
		require.NoError(t, appendAll(s, created(), mark(1)))
		require.NoError(t, appendAll(s, Entry(ix, entryOf(1, bodyRow("a"), []byte("x")))))
		require.NoError(t, s.Close())

		var n, full atomic.Int64
		cfg := testConfig(&vfs.Hook{FS: mem, Before: func(o vfs.Op) error {
			if o.Kind&vfs.OpMutating == 0 || !strings.Contains(o.Name, rowsDir+"/") {
				return nil
			}
			if n.Add(1) > int64(nth) {
				full.Store(1)
				return vfs.ErrNoSpace
			}
			return nil
		}})
		err = openAndClose(t, cfg)
		if full.Load() == 0 {
			require.NoError(t, err)
			return // all changes are covered
		}
		if err != nil {
			require.True(t, vfs.IsNoSpace(err), "change %d: %v", nth, err)
		}
	}
}

// openAndClose opens and closes a store. The test fails if that hangs.
func openAndClose(t *testing.T, cfg Config) error {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		s, err := Open(cfg)
		if err == nil {
			err = s.Close()
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-time.After(time.Minute):
		t.Fatal("Open hangs")
		return nil
	}
}

// Regression: if damaged rows had to be rebuilt on a full disk, Open waited for space, and the server did not
// start. Open must return an error, remove the new rows, which may fill the disk, and keep the old ones.
func TestRebuildOnAFullDiskReturnsAnError(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	require.NoError(t, keepRows(t, s, 1, 50))
	require.NoError(t, s.Close())
	require.NoError(t, vfs.WriteFile(mem, "d", damagedRowsFile, nil))
	disk := vfs.NewFault(mem)
	disk.Fail(vfs.OpWrite, func(o vfs.Op) bool { return strings.HasSuffix(o.Name, ".sst") }, 0, true, vfs.ErrNoSpace)
	err := openAndClose(t, testConfig(disk))
	require.ErrorIs(t, err, ErrFull)
	require.True(t, vfs.IsNoSpace(err))
	names, err := mem.List("d")
	require.NoError(t, err)
	require.Contains(t, names, rowsDir)
	require.NotContains(t, names, rowsDir+".tmp")
	require.NoError(t, openAndClose(t, testConfig(mem)), "the disk has space again")
}

// A store did not open on a full disk although it had free segments.
func TestOpenOnAFullDiskUsesAFreeSegment(t *testing.T) {
	mem := vfs.NewMem()
	s, err := Open(testConfig(mem))
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created(), mark(1)))
	require.NoError(t, s.segs.AddFree())
	require.NoError(t, s.Close())
	mem.SetCapacity(mem.Used())
	s, err = Open(testConfig(mem))
	require.NoError(t, err)
	require.NoError(t, s.Close())
}
