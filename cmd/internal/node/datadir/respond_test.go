package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A start once hung until every disk had responded.
func TestHangingDiskIsLeftOut(t *testing.T) {
	d := dirs(t, 3)
	r := formNode(t, d)
	require.NoError(t, os.WriteFile(filepath.Join(d[1], LockName), []byte("1\n"), 0o600))
	before := tree(t, d[1])
	s, err := Open(Config{
		Dirs: d,
		Probe: func(dir string) error {
			if dir == d[1] {
				return errors.New("no response")
			}
			return nil
		},
		FS: &hookFS{hook: func(op, path string) {
			require.False(t, strings.HasPrefix(path, d[1]), "%s %s would hang", op, path)
		}},
	})
	require.NoError(t, err)
	defer s.Close()
	require.Equal(t, []string{d[0], d[2]}, s.Dirs())
	require.Equal(t, before, tree(t, d[1]))
	require.Len(t, s.Plan().Lost, 1)
	require.Equal(t, r.Stores[1].ID, s.Plan().Lost[0].Store.ID)
	require.Contains(t, strings.Join(s.Plan().Notes, "\n"), "the device fails: no response")
}

func TestTouchKeepsTheModificationTime(t *testing.T) {
	dir := t.TempDir()
	before, err := os.Stat(dir)
	require.NoError(t, err)
	require.NoError(t, Touch(dir))
	after, err := os.Stat(dir)
	require.NoError(t, err)
	require.Equal(t, before.ModTime(), after.ModTime())
}

// A start waited forever for a disk that only hung when it was read, and did not name it.
func TestTouchReadsTheIdentity(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, FileName), 0o600))
	done := make(chan error, 1)
	go func() { done <- Touch(dir) }()
	w, err := os.OpenFile(filepath.Join(dir, FileName), os.O_WRONLY, 0) // waits for a reader
	require.NoError(t, err)
	require.Empty(t, done)
	require.NoError(t, w.Close())
	require.NoError(t, <-done)
}

// The LOCK file once had the pid of an earlier process until the new one had inspected all DIRs.
func TestLockNamesItsHolderAtOnce(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, LockName), []byte("1           \n"), 0o600))
	l, err := acquire(dir)
	require.NoError(t, err)
	defer l.release(false)
	_, err = acquire(dir)
	var busy *busyError
	require.ErrorAs(t, err, &busy)
	require.Equal(t, strconv.Itoa(os.Getpid()), busy.pid)
}
