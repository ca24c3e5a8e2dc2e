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

func TestUsageOfAbsurdFigures(t *testing.T) {
	const huge = 1<<64 - 1
	for name, c := range map[string]struct {
		st   syscall.Statfs_t
		want Usage
	}{
		"no blocks":            {syscall.Statfs_t{Bsize: 512}, Usage{Total: assumedSpace, Available: assumedSpace}},
		"no block size":        {syscall.Statfs_t{Blocks: 8}, Usage{Total: assumedSpace, Available: assumedSpace}},
		"overflow":             {syscall.Statfs_t{Bsize: 4096, Blocks: huge, Bavail: huge}, Usage{Total: maxSpace, Available: maxSpace}},
		"more free than total": {syscall.Statfs_t{Bsize: 512, Blocks: 1, Bavail: 2}, Usage{Total: 1024, Available: 1024}},
		"too many for root":    {syscall.Statfs_t{Bsize: 512, Blocks: 3, Bfree: huge, Bavail: 1}, Usage{Total: 1536, Available: 512, Withheld: 1024}},
		"full":                 {syscall.Statfs_t{Bsize: 512, Blocks: 1, Files: 9}, Usage{Total: 512, Inodes: 9}},
		"FUSE without inodes":  {syscall.Statfs_t{Type: unix.FUSE_SUPER_MAGIC, Bsize: 512, Blocks: 1, Files: 9}, Usage{Total: 512}},
	} {
		require.Equal(t, c.want, NewOS().usageOf(&c.st), name)
	}
}

// Regression: on virtiofs, a disk seemed 256 times as large as it was.
func TestBlocksAreCountedInFragments(t *testing.T) {
	require.EqualValues(t, 4096, blockUnit(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096}))
	require.EqualValues(t, 1024, blockUnit(&syscall.Statfs_t{Bsize: 1024}))
}
