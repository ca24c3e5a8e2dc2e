package vfs

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestUsageReportsAReadOnlyFileSystem(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Skip("cannot mount a file system:", err)
	}
	defer func() { require.NoError(t, unix.Unmount(dir, 0)) }()
	u, err := NewOS().Usage(dir)
	require.NoError(t, err)
	require.False(t, u.ReadOnly)
	require.NoError(t, unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	u, err = NewOS().Usage(dir)
	require.NoError(t, err)
	require.True(t, u.ReadOnly)
}

// Regression: on virtiofs, a disk seemed 256 times as large as it was.
func TestBlocksAreCountedInFragments(t *testing.T) {
	require.EqualValues(t, 4096, blockUnit(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096}))
	require.EqualValues(t, 1024, blockUnit(&syscall.Statfs_t{Bsize: 1024}))
}
