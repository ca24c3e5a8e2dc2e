package e2e

import (
	"context"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"

	"github.com/stretchr/testify/require"
)

// threeLoops returns three file systems that exist until the test ends.
func threeLoops(t *testing.T) (disks []*loopfs.FS) {
	t.Helper()
	root := t.TempDir()
	for _, name := range []string{"a", "b", "c"} {
		disk, err := loopfs.New(t.Context(), root, name, 1<<30)
		require.NoError(t, err)
		t.Cleanup(func() { _ = disk.Unmount(context.Background()) }) // t.Context() is canceled by then
		disks = append(disks, disk)
	}
	return disks
}

func mounts(disks []*loopfs.FS) (dirs []string) {
	for _, d := range disks {
		dirs = append(dirs, d.Mount)
	}
	return dirs
}

// TestStartWithAFrozenDisk freezes one of three file systems, so that every write to it hangs. The
// server must start without it, and must be able to end.
func TestStartWithAFrozenDisk(t *testing.T) {
	longtest.Skip(t)
	needMounts(t)
	bin, err := binary()
	require.NoError(t, err)
	log, disks := &tail{}, threeLoops(t)
	opts := harness.Options{Binary: bin, Log: log, ReadyWithin: time.Minute, Dirs: mounts(disks)}
	srv, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	require.NoError(t, srv.Stop(time.Minute))

	// A process that hangs on the disk ends only when it is thawed, even if the test waits for it.
	thaw := func() { _ = disks[1].Thaw(context.Background()) }
	t.Cleanup(thaw)
	defer time.AfterFunc(time.Minute, thaw).Stop()
	require.NoError(t, disks[1].Freeze(t.Context()))

	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	require.Contains(t, log.String(), "the device fails: no response within 15s")
	out, err := operate(t, srv, "status", "--verbose")
	require.NoError(t, err)
	require.Contains(t, out, "no response within 15s")
	srv.Kill()

	opts.Dirs = []string{disks[0].Mount, disks[2].Mount}
	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err, "the killed server still holds its locks or ports\n%s", log)
	require.NoError(t, srv.Stop(time.Minute))
	require.NoError(t, disks[1].Thaw(t.Context()), "it was frozen until now")
}

// Regression: if all file systems were frozen for more than 15 seconds, for example for a snapshot, the server
// answered 503 until a restart.
func TestPauseOfAllDisksEndsByItself(t *testing.T) {
	longtest.Skip(t)
	needMounts(t)
	bin, err := binary()
	require.NoError(t, err)
	log, disks := &tail{}, threeLoops(t)
	srv, err := harness.Start(t.Context(), harness.Options{Binary: bin, Log: log, Dirs: mounts(disks)})
	require.NoError(t, err, "%s", log)
	defer srv.Kill()
	l, sdk := newWriters(t, srv, srv.WaitIdle)
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		l.Run(ctx, sdk)
	}()
	defer func() { stop(); <-stopped }()

	// A process that hangs on the disk ends only when it is thawed.
	thaw := func() {
		for _, d := range disks {
			_ = d.Thaw(context.Background())
		}
	}
	defer thaw()
	for _, d := range disks {
		require.NoError(t, d.Freeze(t.Context()))
	}
	time.Sleep(22 * time.Second)
	code, text, err := srv.AdminGet(t.Context(), "/readyz")
	require.NoError(t, err)
	require.Equal(t, 503, code)
	require.Contains(t, text, "they continue by themselves when the disks respond")
	_, metrics, err := srv.AdminGet(t.Context(), "/metrics")
	require.NoError(t, err)
	require.Contains(t, metrics, "\ncatena_node_disks_awaited 1\n", "no alert fired")
	out, err := operate(t, srv, "status", "--verbose")
	require.NoError(t, err)
	require.Contains(t, out, "they continue by themselves when the disks respond")
	thaw()

	ready, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, srv.WaitReady(ready), "%s", log)
	time.Sleep(3 * time.Second)
	stop()
	<-stopped
	require.NoError(t, l.Check(t.Context(), sdk), "%s", log)
	st := status(t, srv)
	require.Equal(t, 3, st.VotersReady, "%s", log)
	require.Zero(t, st.Below, "%s", log)
	require.NotContains(t, log.String(), "store failed")
	require.NoError(t, srv.Stop(time.Minute))
}
