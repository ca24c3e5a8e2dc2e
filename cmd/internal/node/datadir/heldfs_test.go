package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/dirfile"
)

// Keys and certificates are written by name, long after the directories were locked.
func TestSmallFilesAreWrittenOnlyToTheLockedDirectory(t *testing.T) {
	kind := dirfile.Kind{Name: "sample", Version: 1}
	d := dirs(t, 2)
	formNode(t, d)
	var duringWrite func()
	s, err := Open(Config{Dirs: d, FS: &hookFS{hook: func(op, _ string) {
		if op == "write" && duringWrite != nil {
			duringWrite()
		}
	}}})
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, dirfile.Write(s.FS(), d[0], "sample", kind, []byte("old"), 0o600))
	_, body, err := dirfile.Read(s.FS(), d[0], "sample", kind)
	require.NoError(t, err)
	require.Equal(t, "old", string(body))

	duringWrite = func() { // another disk is mounted
		require.NoError(t, os.Rename(d[0], d[0]+".hidden"))
		require.NoError(t, os.Mkdir(d[0], 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(d[0], "sample"), []byte("another store's"), 0o600))
	}
	require.ErrorIs(t, dirfile.Write(s.FS(), d[0], "sample", kind, []byte("new"), 0o600), errMoved)
	got, err := os.ReadFile(filepath.Join(d[0], "sample"))
	require.NoError(t, err)
	require.Equal(t, "another store's", string(got))

	_, err = s.FS().ReadFile(filepath.Join(d[0], "sample"), 100)
	require.ErrorIs(t, err, errMoved)
	require.ErrorIs(t, s.FS().Remove(filepath.Join(d[0], "sample")), errMoved)
	require.ErrorIs(t, s.FS().SyncDir(d[0]), errMoved)
	require.Error(t, s.FS().Remove(filepath.Join(t.TempDir(), "x")), "not a directory of this process")
}

// A disk that is mounted over the directory may have a LOCK file that another process has locked.
func TestReleaseLeavesTheLockOfAnotherDirectory(t *testing.T) {
	d := dirs(t, 1)
	require.NoError(t, os.Mkdir(d[0], 0o700))
	l, err := acquire(d[0])
	require.NoError(t, err)
	require.True(t, l.created)
	require.NoError(t, os.Rename(d[0], d[0]+".hidden"))
	require.NoError(t, os.Mkdir(d[0], 0o700))
	other := filepath.Join(d[0], LockName)
	require.NoError(t, os.WriteFile(other, nil, 0o600))
	l.release(true)
	require.FileExists(t, other)
	require.NoFileExists(t, filepath.Join(d[0]+".hidden", LockName))
}

// Regression: `rm -r DIR/*` takes long for a large store. Meanwhile the server wrote identity and keys again, and the next
// start did not find an empty directory.
func TestADirectoryThatIsBeingEmptiedIsNotIntact(t *testing.T) {
	dir := t.TempDir()
	l, err := acquire(dir)
	require.NoError(t, err)
	defer l.release(false)
	for _, name := range []string{"raft", "store"} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, name), 0o700))
	}
	require.NoError(t, os.Remove(filepath.Join(dir, LockName)))
	require.NoError(t, l.intact())
	_, err = acquire(dir)
	require.ErrorAs(t, err, new(*busyError))
	require.NoError(t, os.Remove(filepath.Join(dir, "raft")))
	require.ErrorIs(t, l.intact(), errMoved)
}
