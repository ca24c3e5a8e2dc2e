package e2e

import (
	"bytes"
	"context"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/loopfs"
	"catena/objectd/vfs"
)

// Regression: on btrfs, a full disk refused to overwrite allocated blocks, which failed stores that
// reused a segment. And the holes of removed chunks freed no space.
func TestPreallocatedSpaceOnBtrfs(t *testing.T) {
	longtest.Skip(t)
	needMounts(t)
	if _, err := exec.LookPath("mkfs.btrfs"); err != nil {
		t.Skip("needs mkfs.btrfs")
	}
	disk, err := loopfs.NewBtrfs(t.Context(), t.TempDir(), "disk", 128<<20)
	if err != nil {
		t.Skip("cannot mount btrfs: ", err)
	}
	t.Cleanup(func() { require.NoError(t, disk.Unmount(context.Background())) }) // t.Context() is canceled by then
	const size, chunk = 16 << 20, 4 << 20
	fs := vfs.NewOS()
	create := func(name string) vfs.File {
		f, err := fs.Create(filepath.Join(disk.Mount, name))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, f.Close()) })
		return f
	}
	segment, data := create("segment"), bytes.Repeat([]byte("catena"), chunk)[:chunk]
	write := func() {
		for off := int64(0); off < size; off += chunk {
			_, err := segment.WriteAt(data, off)
			require.NoError(t, err)
		}
		require.NoError(t, segment.Sync())
	}
	require.NoError(t, segment.Preallocate(size))
	write()

	other := create("other")
	for n := int64(chunk); err == nil; n += chunk {
		err = other.Preallocate(n)
	}
	require.True(t, vfs.IsNoSpace(err), "%v", err)
	write()

	for off := int64(0); off < size-chunk; off += chunk {
		require.NoError(t, segment.PunchHole(off, chunk))
	}
	require.NoError(t, exec.CommandContext(t.Context(), "sync", "--file-system", disk.Mount).Run())
	u, err := fs.Usage(disk.Mount)
	require.NoError(t, err)
	require.Greater(t, u.Available, uint64(size/2))
}
