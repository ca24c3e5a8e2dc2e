package e2e

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// TestOldStoresBelowMountPoints moves a cluster from plain directories to disks that are mounted over
// them. The old copies remain below the mount points. A start without some disks must not use them,
// because objects would be missing, and new ones would be lost when the disks are back.
func TestOldStoresBelowMountPoints(t *testing.T) {
	longtest.Skip(t)
	needMounts(t)
	bin, err := binary()
	require.NoError(t, err)
	root := t.TempDir()
	m := &mounted{t: t, opts: harness.Options{Binary: bin}, objs: &goneObjects{t: t}}
	for _, name := range []string{"d1", "d2", "d3"} {
		m.opts.Dirs = append(m.opts.Dirs, filepath.Join(root, name))
	}
	m.start()
	defer func() { m.srv.Kill() }()
	require.NoError(t, m.objs.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	require.NoError(t, m.objs.put())
	m.stop()

	for _, dir := range m.opts.Dirs {
		copied := dir + ".copy"
		require.NoError(t, exec.Command("cp", "-a", dir, copied).Run())
		l, err := loopfs.NewAt(t.Context(), dir+".img", dir, 512<<20)
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Unmount(context.Background()) }) // t.Context() is canceled by then
		require.NoError(t, exec.Command("cp", "-a", copied+"/.", dir).Run())
		m.disks = append(m.disks, l)
	}
	m.start()
	for range 10 {
		require.NoError(t, m.objs.put())
	}
	m.stop()

	for _, d := range m.disks {
		require.NoError(t, d.Unmount(t.Context()))
		require.FileExists(t, filepath.Join(d.Mount, "identity"), "the old store")
	}
	m.checkStartFails()
	require.Contains(t, m.log.String(), "below the mount point is a store that is not used")

	require.NoError(t, m.disks[0].Remount(t.Context()))
	require.NoError(t, m.disks[2].Remount(t.Context()))
	m.start()
	m.checkServesWithout(m.disks[1], "its file system is not mounted at "+m.disks[1].Mount)
	m.stop()
	require.NoError(t, m.disks[1].Remount(t.Context()))
	m.start()
	m.waitReplicated()
}
