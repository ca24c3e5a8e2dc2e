package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"
	"catena/objectd/vfs"
)

// takeLastBlock acts as another program that fills a disk.
func takeLastBlock(t *testing.T, mount string) {
	t.Helper()
	f, err := os.CreateTemp(mount, "other")
	if vfs.IsNoSpace(err) {
		return
	}
	require.NoError(t, err)
	defer f.Close()
	var size int64
	for step := int64(64 << 20); step >= vfs.BlockSize; step /= 2 {
		require.NoError(t, unix.Syncfs(int(f.Fd()))) // some file systems free blocks only then
		for err = nil; err == nil; {
			if err = unix.Fallocate(int(f.Fd()), 0, size, step); err == nil {
				size += step
			}
		}
		require.True(t, vfs.IsNoSpace(err), "%v", err)
	}
}

// writeFew writes small and large objects to a new bucket.
func writeFew(t *testing.T, srv *harness.Server) *goneObjects {
	t.Helper()
	o := &goneObjects{t: t, c: clientOf(t, srv)}
	require.NoError(t, o.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	for range 12 {
		require.NoError(t, o.put())
	}
	return o
}

// readAndDelete reads all objects through a server, and then deletes a small and a large one.
func (o *goneObjects) readAndDelete(srv *harness.Server) {
	o.t.Helper()
	o.c = clientOf(o.t, srv)
	o.readAll()
	for _, v := range o.kept[:2] {
		require.NoError(o.t, o.c.RemoveObject(o.t.Context(), "bucket", fmt.Sprint(v.Seed), minio.RemoveObjectOptions{}))
		_, err := o.c.StatObject(o.t.Context(), "bucket", fmt.Sprint(v.Seed), minio.StatObjectOptions{})
		require.Equal(o.t, "NoSuchKey", codeOrText(err))
	}
	o.kept = o.kept[2:]
}

// Each host has its directory and its state directory on one disk, of which another program takes the last block.
func TestThreeHostsRestartOnFullDisks(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	var hosts []*clusterNode
	for _, name := range []string{"h1", "h2", "h3"} {
		mountDisk(t, root, name, 1<<30)
		n := newNode(t, root, "server", name)
		if len(hosts) == 0 {
			n.start()
		} else {
			n.start("--join", hosts[0].invite())
		}
		hosts = append(hosts, n)
	}
	hosts[0].await(isHealthy)
	objects := writeFew(t, hosts[0].Server)
	for range 2 {
		for _, n := range hosts {
			n.Kill()
			takeLastBlock(t, filepath.Join(root, n.host))
		}
		for _, n := range hosts {
			n.launch()
		}
		for _, n := range hosts {
			require.NoError(t, n.WaitReady(t.Context()))
		}
		for _, n := range hosts {
			objects.readAndDelete(n.Server)
		}
	}
}

func TestAServerRestartsOnAFullBtrfs(t *testing.T) {
	longtest.Skip(t)
	needMounts(t)
	if _, err := exec.LookPath("mkfs.btrfs"); err != nil {
		t.Skip("needs mkfs.btrfs")
	}
	root := t.TempDir()
	disk, err := loopfs.NewBtrfs(t.Context(), root, "disk", 1<<30)
	if err != nil {
		t.Skip("cannot mount btrfs: ", err)
	}
	t.Cleanup(func() { require.NoError(t, disk.Unmount(context.Background())) }) // t.Context() is canceled by then
	opts := harness.Options{Dirs: []string{filepath.Join(disk.Mount, "data")}, StateDir: filepath.Join(root, "state")}
	srv, _, _ := serveIn(t, opts)
	objects := writeFew(t, srv)
	for range 3 {
		srv.Kill()
		takeLastBlock(t, disk.Mount)
		srv, _, _ = serveIn(t, opts)
		objects.readAndDelete(srv)
	}
}

// Of five disks with three copies of everything else, any two have the users.
func TestTheSystemTabletIsOnFiveDisks(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	opts := harness.Options{StateDir: filepath.Join(root, "state"), Args: []string{"--tablets", "2", "--data-chains", "3"}}
	for i := range 5 {
		opts.Dirs = append(opts.Dirs, filepath.Join(mountDisk(t, root, fmt.Sprint("disk", i), 2<<30), "data"))
	}
	srv, _, _ := serveIn(t, opts)
	console{t, srv}.run("user add alice")
	(&clusterNode{t: t, Server: srv}).await(func(st adminapi.Status) bool {
		replicas := 0
		for _, s := range st.Stores {
			replicas += s.Replicas
		}
		const positions = 8 * 5 // the default code has eight groups of 3+2, and each position is a chain with one replica
		return st.Below == 0 && st.Above == 0 && replicas == 3*(st.Chains-positions-1)+5+positions
	})
	console{t, srv}.run("plan wait")
	srv.Kill()
	for _, dir := range opts.Dirs[:3] {
		require.NoError(t, os.RemoveAll(dir))
	}
	opts.Dirs = opts.Dirs[3:]
	out, err := operate(t, srv, append([]string{"recover", "--yes", "--i-accept-data-loss", "--tablets", "2", "--data-chains", "3"}, opts.Dirs...)...)
	require.NoError(t, err, out)
	require.NotContains(t, out, "system tablet")
	srv, _, _ = serveIn(t, opts)
	require.Contains(t, console{t, srv}.run("user list"), "alice")
}
