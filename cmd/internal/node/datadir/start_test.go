package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// A list with commas, or a list in quotes, became a single directory, whose name was the list.
func TestListIsNotADirectory(t *testing.T) {
	root := t.TempDir()
	for _, list := range []string{"m1,m2,m3", "m1,m2/m3", filepath.Join(root, "m1") + "," + filepath.Join(root, "m2"), "m1 m2 m3", "m1 " + filepath.Join(root, "m2")} {
		_, err := Open(Config{Dirs: []string{filepath.Join(root, list)}})
		require.ErrorContains(t, err, "its name has a comma or a space", list)
		left, err := os.ReadDir(root)
		require.NoError(t, err)
		require.Empty(t, left)
	}
	named := filepath.Join(root, "a,b")
	require.NoError(t, os.Mkdir(named, 0o700))
	s, err := Open(Config{Dirs: []string{filepath.Join(named, "d1")}})
	require.NoError(t, err, "a comma in an existing directory is part of its name")
	s.Close()
}

// hookFS calls hook before it reads or writes a file.
type hookFS struct {
	dirfile.OS
	hook func(op, path string)
}

func (f *hookFS) ReadFile(path string, limit int64) ([]byte, error) {
	f.hook("read", path)
	return f.OS.ReadFile(path, limit)
}

func (f *hookFS) WriteSync(path string, data []byte, perm fs.FileMode) error {
	f.hook("write", path)
	return f.OS.WriteSync(path, data, perm)
}

// folders creates a formed node whose DIRs are subdirectories of disks that are not mounted. It
// imitates mounts with renames; mount mounts the n-th disk.
func folders(t *testing.T, n int) (d []string, r Record, mount func(n int)) {
	t.Helper()
	points := dirs(t, n)
	for _, p := range points {
		d = append(d, filepath.Join(p, "catena"))
	}
	r = formNode(t, d)
	for _, p := range points {
		require.NoError(t, os.WriteFile(filepath.Join(p, "catena", "keys"), []byte("keys"), 0o600))
		require.NoError(t, os.Rename(p, p+".disk"))
		require.NoError(t, os.Mkdir(p, 0o700))
	}
	return d, r, func(n int) {
		require.NoError(t, os.Rename(points[n], points[n]+".hidden"))
		require.NoError(t, os.Rename(points[n]+".disk", points[n]))
	}
}

// All disks seem to be new, so the start plans a new cluster. Then a disk is mounted.
func TestDiskMountedDuringTheStartKeepsItsIdentity(t *testing.T) {
	t.Run("before its directory is created", func(t *testing.T) {
		d, old, mount := folders(t, 1)
		before := tree(t, filepath.Dir(d[0])+".disk")
		mounted := false
		s, err := Open(Config{Dirs: d, NewID: func() chain.ID128 {
			if !mounted { // during Decide, before anything is written
				mounted = true
				mount(0)
			}
			return randomID()
		}})
		require.NoError(t, err)
		defer s.Close()
		require.Equal(t, old, s.Record())
		require.Len(t, tree(t, d[0]), len(before))
	})
	t.Run("before its replacement is recorded", func(t *testing.T) {
		d, old, mount := folders(t, 3)
		mount(0)
		mount(2)
		require.NoError(t, os.Mkdir(d[1], 0o700)) // looks like an emptied store
		s, err := Open(Config{Dirs: d, NewID: func() chain.ID128 { mount(1); return randomID() }})
		require.NoError(t, err)
		defer s.Close()
		require.Equal(t, old, s.Record())
	})
	for name, last := range map[string]int{"before its new identity is written": 1, "after its new identity was written": 2} {
		t.Run(name, func(t *testing.T) {
			d, old, mount := folders(t, 3)
			mounted := false
			f := &hookFS{hook: func(op, path string) {
				if op == "write" && !mounted && strings.HasPrefix(path, d[last]) {
					mounted = true
					mount(1)
				}
			}}
			_, err := Open(Config{Dirs: d, FS: f})
			require.ErrorContains(t, err, "only 1 of the 3 recorded voters are present")
			require.Equal(t, old, DirState{Path: d[1]}.readIdentity(dirfile.OS{}).File.Record)
			require.NoDirExists(t, d[0], "nothing of the new cluster remains in the mount points")
			require.NoDirExists(t, d[2])
			require.NoFileExists(t, filepath.Join(filepath.Dir(d[1])+".hidden", "catena", FileName))
			mount(0)
			mount(2)
			require.Equal(t, old, open(t, d).Record())
		})
	}
}

// The directory is replaced between each inspection and the lock.
func TestStartFailsIfDirectoriesKeepChanging(t *testing.T) {
	d := dirs(t, 1)
	require.NoError(t, os.Mkdir(d[0], 0o700))
	looks := 0
	_, err := Open(Config{Dirs: d, FS: &hookFS{hook: func(op, path string) {
		if _, err := os.Stat(filepath.Join(d[0], LockName)); err == nil { // the inspection under the lock
			looks++
			require.NoError(t, os.RemoveAll(d[0]))
			require.NoError(t, os.Mkdir(d[0], 0o700))
		}
	}}})
	require.ErrorIs(t, err, errMoved)
	require.ErrorContains(t, err, "wait until all disks are mounted")
	require.Equal(t, maxLooks, looks)
}

func TestFailedFirstStartLeavesNoDirectories(t *testing.T) {
	root := t.TempDir()
	long := filepath.Join(root, strings.Repeat("x", 300)) // too long for any file system
	_, err := Open(Config{Dirs: []string{filepath.Join(root, "a", "b"), filepath.Join(root, "a", "c"), long}})
	require.ErrorContains(t, err, "file name too long")
	left, err := os.ReadDir(root)
	require.NoError(t, err)
	require.Empty(t, left)
}

// A start used to mistake a symbolic link for a directory that keeps changing.
func TestDirectoryMayBeASymbolicLink(t *testing.T) {
	root := t.TempDir()
	disk, link := filepath.Join(root, "disk"), filepath.Join(root, "link")
	require.NoError(t, os.Mkdir(disk, 0o700))
	require.NoError(t, os.Symlink(disk, link))
	r := formNode(t, []string{link})
	s := open(t, []string{link})
	require.Equal(t, r, s.Record())

	other := filepath.Join(root, "other")
	require.NoError(t, os.Mkdir(other, 0o700))
	require.NoError(t, os.Remove(link))
	require.NoError(t, os.Symlink(other, link))
	require.ErrorIs(t, s.Intact(r.Stores[0].ID), errMoved)
}

// A start replaced a lost store, and then failed because another master's log was damaged. The lost disk had an intact
// master, but was refused when it came back.
func TestNoStoreIsReplacedWithoutMasters(t *testing.T) {
	d := dirs(t, 3)
	formNode(t, d)
	checked, refused := 0, errors.New("too few masters")
	cfg := Config{Dirs: d, CheckPlan: func(p Plan, intact func(string) error) error {
		checked++
		require.NoError(t, intact(d[0]))
		return refused
	}}
	starts := func(want int) {
		t.Helper()
		s, err := Open(cfg)
		require.NoError(t, err)
		s.Close()
		require.Equal(t, want, checked)
	}
	starts(0)
	old := d[1] + ".old"
	require.NoError(t, os.Rename(d[1], old))
	cfg.Dirs = []string{d[0], d[2]}
	starts(0) // a missing store can return

	cfg.Dirs = d
	require.NoError(t, os.Mkdir(d[1], 0o700))
	before := tree(t, filepath.Dir(d[0]))
	_, err := Open(cfg)
	require.ErrorIs(t, err, refused)
	require.Equal(t, before, tree(t, filepath.Dir(d[0])))

	require.NoError(t, os.Remove(d[1]))
	require.NoError(t, os.Rename(old, d[1]))
	starts(1)
	cfg.OlderState = true // may give up a store
	_, err = Open(cfg)
	require.ErrorIs(t, err, refused)
}
