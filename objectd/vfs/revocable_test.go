package vfs

import (
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestRevokeReleasesLocks(t *testing.T) {
	r, name := NewRevocable(NewOS()), filepath.Join(t.TempDir(), "LOCK")
	_, err := r.Lock(name)
	require.NoError(t, err)
	_, err = NewOS().Lock(name)
	require.ErrorIs(t, err, ErrLocked)
	r.Revoke()
	l, err := NewOS().Lock(name)
	require.NoError(t, err)
	require.NoError(t, l.Close())
	_, err = r.Open(name)
	require.ErrorIs(t, err, errRevoked)
	require.ErrorIs(t, r.Remove(name), errRevoked)
}

func TestRevokeClosesAFileAfterItsLastCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var closes atomic.Int32
		hang := make(chan struct{})
		r := NewRevocable(&Hook{FS: NewMem(), Before: func(op Op) error {
			switch op.Kind {
			case OpSync:
				<-hang
			case OpClose:
				closes.Add(1)
			}
			return nil
		}})
		idle, err := r.Create("/idle")
		require.NoError(t, err)
		busy, err := r.Create("/busy")
		require.NoError(t, err)
		go busy.Sync() //nolint:errcheck // only its end matters
		synctest.Wait()
		r.Revoke()
		require.EqualValues(t, 1, closes.Load())
		require.ErrorIs(t, busy.Truncate(0), errRevoked)
		close(hang)
		synctest.Wait()
		require.ErrorIs(t, idle.Close(), fs.ErrClosed)
		require.EqualValues(t, 2, closes.Load())
	})
}
