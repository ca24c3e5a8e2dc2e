package datadir

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/cmd/internal/rig/process/loopfs"
)

// loops creates a node with three directories, each on its own file system.
func loops(t *testing.T) (d []string, ls []*loopfs.FS) {
	t.Helper()
	if why := loopfs.MountProblem(); why != "" {
		t.Skip(why)
	}
	dir := t.TempDir()
	for _, name := range []string{"a", "b", "c"} {
		l, err := loopfs.New(t.Context(), dir, name, 16<<20)
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Unmount(context.Background()) }) // t.Context() is canceled by then
		ls = append(ls, l)
		d = append(d, l.Mount)
	}
	formNode(t, d)
	return d, ls
}

// startsWithout checks that a start uses two of three directories and reports the third as lost.
func startsWithout(t *testing.T, d []string, lost, why string) {
	t.Helper()
	s := open(t, d)
	defer s.Close()
	require.NotContains(t, s.Dirs(), lost)
	require.Len(t, s.Dirs(), 2)
	require.Len(t, s.Plan().Lost, 1)
	require.Equal(t, lost, s.Plan().Lost[0].Store.Path)
	require.Contains(t, s.Plan().Lost[0].Reason, why)
}

func TestShutDownFileSystemIsReported(t *testing.T) {
	d, ls := loops(t)
	require.NoError(t, ls[0].PowerCut())
	startsWithout(t, d, d[0], "the device fails")
}

func TestMissingDeviceIsReported(t *testing.T) {
	d, ls := loops(t)
	require.NoError(t, ls[2].TruncateBacking())
	startsWithout(t, d, d[2], "")
}

func TestReadOnlyFileSystemIsReported(t *testing.T) {
	d, _ := loops(t)
	require.NoError(t, exec.Command("mount", "-o", "remount,ro", d[1]).Run())
	startsWithout(t, d, d[1], "cannot be written: read-only file system")
	_, err := Open(Config{Dirs: d[1:2]})
	require.ErrorContains(t, err, "read-only")
}

// A server starts without a recorded directory, whatever its contents. A directory that never had
// a store is an error in the command line.
func TestReadOnlyDirectoryWithoutAStore(t *testing.T) {
	d, ls := loops(t)
	require.NoError(t, os.Remove(filepath.Join(d[1], FileName)))
	require.NoError(t, os.Remove(filepath.Join(d[1], LockName)))
	require.NoError(t, exec.Command("mount", "-o", "remount,ro", ls[1].Mount).Run())
	startsWithout(t, d, d[1], "cannot be written: read-only file system")
	never := filepath.Join(ls[1].Mount, "lost+found")
	_, err := Open(Config{Dirs: []string{d[0], never, d[2]}})
	require.ErrorContains(t, err, never+" is not writable (read-only file system)")
	_, err = Open(Config{Dirs: []string{never}})
	require.ErrorContains(t, err, never+" is not writable (read-only file system)")
}

// TestMountPointIsNoReplacement unmounts one of three file systems. A start uses its empty mount
// point only if the operator allows it.
func TestMountPointIsNoReplacement(t *testing.T) {
	d, ls := loops(t)
	require.NoError(t, ls[1].Unmount(t.Context()))
	startsWithout(t, d, d[1], "its file system is not mounted at "+d[1])
	left, err := os.ReadDir(d[1])
	require.NoError(t, err)
	require.Empty(t, left)

	require.NoError(t, ls[1].Remount(t.Context()))
	s := open(t, d)
	require.Equal(t, d, s.Dirs(), "it is back")
	require.Empty(t, s.Plan().Lost)
	s.Close()

	require.NoError(t, ls[1].Unmount(t.Context()))
	s, err = Open(Config{Dirs: d, Overrides: Overrides{NewStores: d[1:2]}})
	require.NoError(t, err)
	require.Equal(t, d, s.Dirs())
	require.True(t, s.Plan().Use[1].Create)
	s.Close()
	require.NoError(t, ls[1].Remount(t.Context())) // for the clean-up
}

// TestMountPointsAreNoNewCluster unmounts all file systems. Only the host records show that this
// is not a first start.
func TestMountPointsAreNoNewCluster(t *testing.T) {
	d, ls := loops(t)
	cfg := Config{Dirs: d, StateDir: t.TempDir()}
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, s.WriteHostRecords())
	s.Close()
	for _, l := range ls {
		require.NoError(t, l.Unmount(t.Context()))
	}
	_, err = Open(cfg)
	require.ErrorContains(t, err, "not creating a new cluster while another one may be missing")
	cfg.NewCluster = true
	s, err = Open(cfg)
	require.NoError(t, err)
	require.True(t, s.Plan().Fresh)
	s.Close()
	for _, l := range ls {
		require.NoError(t, l.Remount(t.Context())) // for the clean-up
	}
}

// A disk is mounted after the start has read the mount table, but before it reads the identity.
// If the record then had the root file system, the next start without the disk would mistake its
// mount point for an emptied store and replace it.
func TestMountDuringInspectionIsRecorded(t *testing.T) {
	d, ls := loops(t)
	require.NoError(t, ls[1].Unmount(t.Context()))
	mounted := false
	s, err := Open(Config{Dirs: d, FS: &hookFS{hook: func(_, path string) {
		if !mounted && path == filepath.Join(d[1], FileName) {
			mounted = true
			require.NoError(t, ls[1].Remount(t.Context()))
		}
	}}})
	require.NoError(t, err)
	require.Equal(t, d, s.Dirs())
	r := s.Record()
	require.Equal(t, d[1], r.Stores[1].Mount.Point)
	s.Close()

	require.NoError(t, ls[1].Unmount(t.Context()))
	startsWithout(t, d, d[1], "its file system is not mounted at "+d[1])
	require.NoError(t, ls[1].Remount(t.Context())) // for the clean-up
}

// TestPowerCutAfterAFirstStart checks that the changes of Open and Form survive a power cut of all
// three disks.
func TestPowerCutAfterAFirstStart(t *testing.T) {
	d, ls := loops(t)
	s := open(t, d)
	before := s.Record()
	s.Close()
	for _, l := range ls {
		require.NoError(t, l.PowerCycle(t.Context()))
	}
	s = open(t, d)
	require.Equal(t, before, s.Record())
	require.False(t, s.Plan().Fresh)
	require.NotContains(t, strings.Join(s.Plan().Notes, " "), "missing")
	s.Close()
}

// Regression: a tmpfs in the place of a lost disk got a copy of all objects, and a vote.
func TestMemoryIsNoReplacement(t *testing.T) {
	d, ls := loops(t)
	require.NoError(t, ls[1].Unmount(t.Context()))
	require.NoError(t, unix.Mount("tmpfs", d[1], "tmpfs", 0, ""))
	t.Cleanup(func() { _ = unix.Unmount(d[1], unix.MNT_DETACH) })
	startsWithout(t, d, d[1], "keeps its files only in memory")
}

func TestARefusedFirstStartWritesNothing(t *testing.T) {
	if why := loopfs.MountProblem(); why != "" {
		t.Skip(why)
	}
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "mounted"), filepath.Join(root, "bare"), filepath.Join(root, "missing", "data")}
	require.NoError(t, os.Mkdir(dirs[1], 0o700))
	l, err := loopfs.NewAt(t.Context(), filepath.Join(t.TempDir(), "image"), dirs[0], 16<<20)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Unmount(context.Background()) }) // t.Context() is canceled by then
	cfg := Config{Dirs: dirs, StateDir: filepath.Join(root, "state")}
	_, err = Open(cfg)
	require.ErrorContains(t, err, dirs[1]+" is not mounted")
	require.ErrorContains(t, err, dirs[2]+" is not mounted")
	for pattern, want := range map[string][]string{"*": {dirs[1], dirs[0]}, "*/*": {filepath.Join(dirs[0], "lost+found")}} {
		got, err := filepath.Glob(filepath.Join(root, pattern))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}

	cfg.NewStores = dirs[1:]
	for range 2 {
		s, err := Open(cfg)
		require.NoError(t, err)
		require.NoError(t, s.Form())
		require.Equal(t, dirs, s.Dirs())
		s.Close()
		cfg.NewStores = nil
	}
}
