package pki

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/dirfile"
)

func TestNewestCopyWinsAndOthersAreRewritten(t *testing.T) {
	d := Disks{Dirs: []string{t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()}}
	path := func(i int) string { return filepath.Join(d.Dirs[i], FileName) }
	_, err := Load(d)
	require.ErrorIs(t, err, ErrNoCredentials)

	c := found(t)
	require.NoError(t, c.Keep(d))
	require.NoError(t, c.setCAKey(nil))
	require.NoError(t, c.Keep(Disks{Dirs: d.Dirs[2:3]}))
	require.NoError(t, os.Remove(path(0)))
	require.NoError(t, os.WriteFile(path(3), []byte("damaged"), 0o644))

	loaded, err := Load(d)
	require.NoError(t, err)
	require.False(t, loaded.HasCAKey())
	require.Equal(t, c.Self(), loaded.Self())
	require.NoError(t, loaded.Keep(d))
	for i, dir := range d.Dirs {
		s, err := readState(dirfile.OS{}, dir)
		require.NoError(t, err)
		require.Equal(t, c.current.Load().marshal(), s.marshal())
		info, err := os.Stat(path(i))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
	}
}

func TestLoadErrors(t *testing.T) {
	d, fsys := newDisks("a", "b")
	for _, body := range []string{"{", "{}", `{"key":"AAAA"}`} {
		require.NoError(t, dirfile.Write(fsys, "a", FileName, fileKind(), []byte(body), 0o600))
		_, err := Load(d)
		require.ErrorIs(t, err, dirfile.ErrDamaged)
		require.NotErrorIs(t, err, ErrNoCredentials, "a node with damaged credentials is not a new node")
	}
	require.NoError(t, found(t).Keep(d))
	require.NoError(t, found(t).Keep(Disks{Dirs: []string{"b"}, FS: fsys}))
	_, err := Load(d)
	require.ErrorContains(t, err, "different nodes")

	require.NoError(t, dirfile.Write(fsys, "b", FileName, dirfile.Kind{Name: fileKind().Name, Version: 2}, nil, 0o600))
	_, err = Load(d)
	require.ErrorIs(t, err, dirfile.ErrNewer)
}

func TestHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, fsys := newDisks("a", "b")
		release := make(chan struct{})
		fsys.setFault("a", func() error { <-release; return nil })
		c := found(t)
		require.NoError(t, c.Keep(d))
		_, err := Load(d)
		require.NoError(t, err)

		// The second write must not overtake the one that hangs.
		fsys.setFault("a", nil)
		require.NoError(t, c.setCAKey(nil))
		require.NoError(t, c.save())
		_, err = readState(fsys, "a")
		require.ErrorIs(t, err, os.ErrNotExist)

		close(release)
		synctest.Wait()
		fsys.setFault("b", func() error { return syscall.EIO })
		require.NoError(t, c.save())
		s, err := readState(fsys, "a")
		require.NoError(t, err)
		require.Nil(t, s.ca.key)

		fsys.setFault("a", func() error { return syscall.EIO })
		require.ErrorIs(t, c.save(), syscall.EIO)
	})
}
