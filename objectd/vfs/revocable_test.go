package vfs

import (
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"syscall"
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

// Each kind of call hangs in turn, and ends after Revoke.
func TestRevocableEndsWithItsLastCall(t *testing.T) {
	for kind, call := range map[OpKind]func(FS, File){
		OpCreate:  func(r FS, _ File) { _, _ = r.Create("/new") },
		OpLock:    func(r FS, _ File) { _, _ = r.Lock("/lock") },
		OpRename:  func(r FS, _ File) { _ = r.Rename("/file", "/new") },
		OpRemove:  func(r FS, _ File) { _ = r.Remove("/file") },
		OpStat:    func(r FS, _ File) { _, _ = r.Stat("/file") },
		OpSyncDir: func(r FS, _ File) { _ = r.SyncDir("/") },
		OpUsage:   func(r FS, _ File) { _, _ = r.Usage("/") },
		OpRead:    func(_ FS, f File) { _, _ = f.ReadAt(make([]byte, 1), 0) },
		OpWrite:   func(_ FS, f File) { _, _ = f.WriteAt(make([]byte, 1), 0) },
		OpSync:    func(_ FS, f File) { _ = f.Sync() },
		OpClose:   func(_ FS, f File) { _ = f.Close() },
	} {
		for _, want := range []error{nil, ErrIO, ErrNoSpace} {
			synctest.Test(t, func(t *testing.T) {
				hook, result := &Hook{FS: NewMem()}, make(chan error)
				r := NewRevocable(hook)
				f, err := r.Create("/file")
				require.NoError(t, err)
				hook.Before = func(op Op) error {
					if op.Kind == kind {
						return <-result
					}
					return nil
				}
				go call(r, f)
				synctest.Wait()
				r.Revoke()
				ended, _ := r.Ended()
				require.False(t, ended, kind)
				result <- want
				synctest.Wait()
				call(r, f) // it would hang if it reached the disk
				ended, ioErr := r.Ended()
				require.True(t, ended, kind)
				require.ErrorIs(t, ioErr, want, kind)
			})
		}
	}
}

func TestRevocableRemembersEarlierIOErrorsOnly(t *testing.T) {
	for cause, want := range map[error]error{ErrIO: ErrIO, ErrNoSpace: nil, syscall.EMFILE: nil, syscall.ENOENT: nil} {
		r := NewRevocable(&Hook{FS: NewMem(), Before: func(Op) error { return cause }})
		_, err := r.Create("/file")
		require.ErrorIs(t, err, cause)
		_, ioErr := r.Ended()
		require.ErrorIs(t, ioErr, want, cause)
	}
}
