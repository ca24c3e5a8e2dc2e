package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// mounted is a server whose directories are separate file systems.
type mounted struct {
	t     *testing.T
	log   *tail
	opts  harness.Options
	disks []*loopfs.FS
	srv   *harness.Server
	objs  *goneObjects
}

func (m *mounted) start() {
	m.t.Helper()
	m.log = &tail{}
	m.opts.Log = m.log
	srv, err := harness.Start(m.t.Context(), m.opts)
	require.NoError(m.t, err, "%s", m.log)
	m.srv = srv
	m.objs.c = clientOf(m.t, m.srv)
}

func (m *mounted) stop() { require.NoError(m.t, m.srv.Stop(30*time.Second), "%s", m.log) }

// checkStartFails checks that the server does not start.
func (m *mounted) checkStartFails() {
	m.t.Helper()
	m.log = &tail{}
	m.opts.Log = m.log
	srv, err := harness.Start(m.t.Context(), m.opts)
	if err == nil {
		srv.Kill()
	}
	require.ErrorIs(m.t, err, harness.ErrEnded, "%s", m.log)
}

// checkEmpty checks that a mount point is empty.
func (m *mounted) checkEmpty(d *loopfs.FS) {
	m.t.Helper()
	left, err := os.ReadDir(d.Mount)
	require.NoError(m.t, err)
	require.Empty(m.t, left)
}

// checkServesWithout checks that the server has all objects although a store is absent.
func (m *mounted) checkServesWithout(d *loopfs.FS, reason string) {
	m.t.Helper()
	st := status(m.t, m.srv)
	i := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.Path == d.Mount })
	require.GreaterOrEqual(m.t, i, 0)
	require.Equal(m.t, "absent", st.Stores[i].State)
	require.Contains(m.t, st.Stores[i].Reason, reason)
	require.Contains(m.t, m.log.String(), reason)
	require.Len(m.t, st.Stores, 3, "no store was created in its place")
	m.objs.readAll()
	require.NoError(m.t, m.objs.put())
}

// waitReplicated waits until all chains have all their members and all voters are ready.
func (m *mounted) waitReplicated() {
	m.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		st := status(m.t, m.srv)
		if st.Chains > 0 && st.Below == 0 && st.VotersReady == st.VotersWanted {
			require.Len(m.t, st.Stores, 3)
			break
		}
		require.Less(m.t, time.Since(began), 60*time.Second, "%+v\n%s", st, m.log)
	}
	m.objs.readAll()
}

// needMounts skips the test if loop mounts are not possible. For root, required turns the skip into a failure.
func needMounts(t testing.TB) {
	t.Helper()
	why := loopfs.MountProblem()
	if why == "" {
		return
	}
	if required && os.Geteuid() == 0 {
		t.Fatal(why)
	}
	t.Skip(why)
}

// stoppedOnThreeDisks returns a stopped server that has stored objects on three file systems.
func stoppedOnThreeDisks(t *testing.T) *mounted {
	m := onDisks(t, "d1", "d2", "d3")
	m.start()
	require.NoError(t, m.objs.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	for range 10 {
		require.NoError(t, m.objs.put())
	}
	m.waitReplicated()
	m.stop()
	return m
}

// TestUnmountedDisks starts a server without any mounted disk, and without one of them. The server must
// not mistake a mount point for an empty disk.
func TestUnmountedDisks(t *testing.T) {
	longtest.Skip(t)
	m := stoppedOnThreeDisks(t)
	for _, d := range m.disks {
		require.NoError(t, d.Unmount(t.Context()))
	}
	m.checkStartFails()
	for _, d := range m.disks {
		m.checkEmpty(d)
		require.Contains(t, m.log.String(), "its file system is not mounted at "+d.Mount)
	}
	require.Contains(t, m.log.String(), "--new-cluster")

	require.NoError(t, m.disks[0].Remount(t.Context()))
	require.NoError(t, m.disks[2].Remount(t.Context()))
	m.start()
	m.checkServesWithout(m.disks[1], "its file system is not mounted at "+m.disks[1].Mount)
	m.stop()
	m.checkEmpty(m.disks[1])

	require.NoError(t, m.disks[1].Remount(t.Context()))
	m.start()
	m.waitReplicated()
	m.stop()
}

// Regression: a read-only disk prevented the start, although two good ones were there.
func TestStartWithAReadOnlyDisk(t *testing.T) {
	longtest.Skip(t)
	m := stoppedOnThreeDisks(t)
	require.NoError(t, exec.Command("mount", "-o", "remount,ro", m.disks[2].Mount).Run())
	m.start()
	m.checkServesWithout(m.disks[2], "cannot be written: read-only file system")
	m.stop()

	// Without its identity, the disk is recognized by the record on the others.
	require.NoError(t, exec.Command("mount", "-o", "remount,rw", m.disks[2].Mount).Run())
	require.NoError(t, os.Remove(filepath.Join(m.disks[2].Mount, "identity")))
	require.NoError(t, exec.Command("mount", "-o", "remount,ro", m.disks[2].Mount).Run())
	m.start()
	m.checkServesWithout(m.disks[2], "cannot be written: read-only file system")
}
