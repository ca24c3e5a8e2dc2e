package e2e

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// onDisks returns a server with one disk for each name. The disks are mounted, but the server is not started.
func onDisks(t *testing.T, names ...string) *mounted {
	t.Helper()
	needMounts(t)
	bin, err := binary()
	require.NoError(t, err)
	root := t.TempDir()
	m := &mounted{t: t, opts: harness.Options{Binary: bin, StateDir: filepath.Join(root, "state")}, objs: &goneObjects{t: t}}
	for _, name := range names {
		l, err := loopfs.New(t.Context(), root, name, 512<<20)
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Unmount(context.Background()) }) // t.Context() is canceled by then
		m.disks, m.opts.Dirs = append(m.disks, l), append(m.opts.Dirs, l.Mount)
	}
	t.Cleanup(func() {
		if m.srv != nil {
			m.srv.Kill()
		}
	})
	return m
}

func (m *mounted) mount(disks []*loopfs.FS) {
	m.t.Helper()
	for _, d := range disks {
		require.NoError(m.t, d.Remount(m.t.Context()))
	}
}

func (m *mounted) unmount(disks []*loopfs.FS) {
	m.t.Helper()
	for _, d := range disks {
		require.NoError(m.t, d.Unmount(m.t.Context()))
	}
}

// TestNewDisksAreMountedTooLate adds directories whose disks are not mounted, although the server warns. When the
// empty disks are mounted over the new stores, the advice in status must bring back every object.
func TestNewDisksAreMountedTooLate(t *testing.T) {
	longtest.Skip(t)
	m := onDisks(t, "d1", "d2", "d3", "d4", "d5", "d6")
	dirs, late := m.opts.Dirs, m.disks[3:]
	m.opts.Dirs = dirs[:3]
	m.start()
	require.NoError(t, m.objs.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	for range 60 {
		require.NoError(t, m.objs.put())
	}
	m.stop()

	m.unmount(late)
	m.opts.Dirs = dirs
	m.start()
	st := status(t, m.srv)
	require.Len(t, st.Stores, 3)
	require.Len(t, st.Ignored, 3)
	require.Contains(t, st.Ignored[0].Reason, "its disk is probably not mounted")
	m.stop()
	m.checkEmpty(late[0])

	m.opts.Args = []string{"--new-store", dirs[3], "--new-store", dirs[4], "--new-store", dirs[5]}
	m.start()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) { // until the new stores have replicas
		st := status(t, m.srv)
		if len(st.Stores) == 6 && st.Stores[3].Replicas > 10 && st.Stores[4].Replicas > 10 && st.Stores[5].Replicas > 10 {
			break
		}
		require.Less(t, time.Since(began), 60*time.Second, "%+v\n%s", st, m.log)
	}
	m.stop()

	m.opts.Args = nil
	m.mount(late)
	m.start()
	for _, s := range status(t, m.srv).Stores[3:] {
		require.Equal(t, "absent", s.State)
		require.Contains(t, s.Next, "To bring it back, stop the server, unmount the disk at "+s.Path+", and restart")
	}
	m.stop()
	m.unmount(late)
	m.start()
	require.Len(t, status(t, m.srv).Stores, 6, "no store was replaced")
	m.objs.readAll()
	m.stop()
}

// TestClusterBelowTheDisks creates a cluster while no disk is mounted. The disks hide it later, so the server must
// name it, and its advice must bring it back.
func TestClusterBelowTheDisks(t *testing.T) {
	longtest.Skip(t)
	m := onDisks(t, "d1", "d2", "d3")
	m.start()
	m.stop()
	m.unmount(m.disks)
	m.checkStartFails()
	require.Contains(t, m.log.String(), "start once with --new-cluster")

	m.opts.Args = []string{"--new-cluster"}
	m.start()
	require.NoError(t, m.objs.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	for range 20 {
		require.NoError(t, m.objs.put())
	}
	m.stop()
	m.opts.Args = nil
	m.mount(m.disks)
	m.start()
	const last = "which was last started at 20"
	require.Contains(t, m.log.String(), last)
	out, err := operate(t, m.srv, "status", "--verbose")
	require.NoError(t, err)
	require.Contains(t, out, last)
	require.Contains(t, out, "unmount the disks, and start once with --new-cluster")
	m.stop()

	m.unmount(m.disks)
	m.checkStartFails()
	require.NotContains(t, m.log.String(), "older")
	require.Contains(t, strings.ReplaceAll(m.log.String(), "\n", " "), "keep it, because it may have the only copies of some objects")
	m.opts.Args = []string{"--new-cluster"}
	m.start()
	m.objs.readAll()
	m.opts.Args = nil
	m.stop()
	m.start()
	m.objs.readAll()
	m.stop()
}
