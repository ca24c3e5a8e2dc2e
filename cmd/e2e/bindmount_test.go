package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/loopfs"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// volume is a data directory that is a bind mount of a directory on the host, as in a container.
type volume struct{ host, dir string }

// bind mounts one directory at another one until unbind or the end of the test.
func bind(t *testing.T, from, to string) {
	t.Helper()
	for _, dir := range []string{from, to} {
		require.NoError(t, os.MkdirAll(dir, 0o755))
	}
	out, err := exec.Command("mount", "--bind", from, to).CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Cleanup(func() { _ = exec.Command("umount", "-l", to).Run() }) // fails after unbind
}

func unbind(t *testing.T, dir string) {
	t.Helper()
	out, err := exec.Command("umount", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// mount mounts a directory of the disk on the host, and that in the container. Without a disk, the container gets the
// empty mount point.
func (v volume) mount(t *testing.T, disk *loopfs.FS) {
	t.Helper()
	if disk != nil {
		bind(t, filepath.Join(disk.Mount, "@volume"), v.host)
	}
	require.NoError(t, os.MkdirAll(v.host, 0o755))
	bind(t, v.host, v.dir)
}

func (v volume) unmount(t *testing.T, disk *loopfs.FS) {
	t.Helper()
	unbind(t, v.dir)
	if disk != nil {
		unbind(t, v.host)
	}
}

// TestUnmountedDisksBehindBindMounts starts a server as in a container, which sees a mounted directory even if the host
// has not mounted its disk. The server created a new cluster on the host's own disk, or replaced the missing store.
func TestUnmountedDisksBehindBindMounts(t *testing.T) {
	longtest.Skip(t)
	m := onDisks(t, "disk1", "disk2", "disk3", "blank1", "blank2", "blank3")
	disks, blank, root := m.disks[:3], m.disks[3:], filepath.Dir(m.opts.StateDir)
	var volumes []volume
	m.opts.Dirs = nil
	for _, name := range []string{"1", "2", "3"} {
		v := volume{host: filepath.Join(root, "host", name), dir: filepath.Join(root, "container", name)}
		volumes, m.opts.Dirs = append(volumes, v), append(m.opts.Dirs, v.dir)
	}
	// with calls f while the volumes are on the given disks. nil stands for a disk that is not mounted.
	with := func(on []*loopfs.FS, f func()) {
		for i, v := range volumes {
			v.mount(t, on[i])
		}
		f()
		for i, v := range volumes {
			v.unmount(t, on[i])
		}
	}
	with(disks, func() {
		m.start()
		require.NoError(t, m.objs.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
		for range 10 {
			require.NoError(t, m.objs.put())
		}
		m.stop()
	})
	with(make([]*loopfs.FS, 3), func() {
		m.checkStartFails()
		require.Contains(t, m.log.String(), "its file system is not mounted at "+volumes[0].dir)
		require.Contains(t, m.log.String(), "start once with --new-cluster")
	})
	with([]*loopfs.FS{disks[0], nil, disks[2]}, func() {
		m.start()
		missing := &loopfs.FS{Mount: volumes[1].dir}
		m.checkServesWithout(missing, "its file system is not mounted at "+missing.Mount)
		m.stop()
		m.checkEmpty(missing)
	})
	with(blank, func() {
		m.checkStartFails()
		require.Contains(t, m.log.String(), "directory "+volumes[0].dir+" belongs to cluster")
	})
	with(disks, func() {
		m.start()
		m.waitReplicated()
		m.stop()
	})
}
