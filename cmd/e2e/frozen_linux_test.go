package e2e

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"

	"github.com/stretchr/testify/require"
)

// threeLoops returns three file systems that exist until the test ends.
func threeLoops(t *testing.T) []*loopfs.FS { return loops(t, "a", "b", "c") }

func loops(t *testing.T, names ...string) (disks []*loopfs.FS) {
	t.Helper()
	root := t.TempDir()
	for _, name := range names {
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
	defer time.AfterFunc(2*time.Minute, thaw).Stop()
	require.NoError(t, disks[1].Freeze(t.Context()))

	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	require.Contains(t, log.String(), "the device fails: no response within 35s")
	out, err := operate(t, srv, "status", "--verbose")
	require.NoError(t, err)
	require.Contains(t, out, "no response within 35s")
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
	require.Contains(t, out, "The server needs no restart")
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

// One of four disks with the default code is frozen under load, and another during a start. Each must return by itself, with its
// voter. In the end, these two alone must have every acknowledged write.
func TestFrozenDisksReturnByThemselves(t *testing.T) {
	longtest.Skip(t)
	needMounts(t)
	bin, err := binary()
	require.NoError(t, err)
	log, disks := &tail{}, loops(t, "a", "b", "c", "d")
	s3, err := harness.FreeAddr()
	require.NoError(t, err)
	opts := harness.Options{Binary: bin, Log: log, S3: s3, Dirs: mounts(disks), StateDir: t.TempDir()}
	srv, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	defer func() { srv.Kill() }()
	thaw := func() { // a process that hangs on a disk ends only then
		for _, d := range disks {
			_ = d.Thaw(context.Background())
		}
	}
	defer thaw()
	await := func(what string, met func(adminapi.Status) bool) {
		t.Helper()
		require.NoError(t, srv.Poll(t.Context(), what, 3*time.Minute, func(context.Context) error {
			if !met(status(t, srv)) {
				return errors.New("not yet")
			}
			return nil
		}), "%s", log)
	}
	isWhole := func(st adminapi.Status) bool {
		return st.Below == 0 && st.VotersReady == 3 && st.Coding != nil && st.Coding.Degraded == 0 &&
			!slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return !s.Serves() || s.Hung != nil })
	}
	l, sdk := newWriters(t, srv, func(ctx context.Context) error { return srv.WaitIdle(ctx) })
	await("the first start", isWhole)
	thawUnderLoad := func(freeze func(), frozen *loopfs.FS) {
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		writers.Go(func() { l.Run(ctx, sdk) })
		defer func() { stop(); writers.Wait() }()
		time.Sleep(time.Second)
		freeze()
		await("the promise of a return", func(st adminapi.Status) bool {
			return slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool {
				return s.Path == frozen.Mount && s.Hung != nil && *s.Hung == adminapi.Hung{}
			})
		})
		time.Sleep(2 * time.Second)         // the disk misses writes
		out, _ := operate(t, srv, "status") // its exit code shows the problem
		require.Contains(t, out, "returns by itself when it responds")
		thaw()
		await("the return", func(st adminapi.Status) bool {
			return !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return !s.Serves() })
		})
		time.Sleep(time.Second)
	}

	thawUnderLoad(func() { require.NoError(t, disks[0].Freeze(t.Context())) }, disks[0])
	await("the repair", isWhole)
	require.NoError(t, srv.Stop(time.Minute))

	require.NoError(t, disks[1].Freeze(t.Context()))
	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	thawUnderLoad(func() {}, disks[1])
	await("the repair", isWhole)
	require.NoError(t, l.Check(t.Context(), sdk), "%s", log)
	require.NoError(t, srv.Stop(time.Minute))

	opts.Dirs = opts.Dirs[:2]
	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	require.NoError(t, l.Check(t.Context(), sdk), "%s", log)
}

// Regression: if the voter on a host's only disk was killed first, the store was never given up, and writes waited for the disk.
func TestClusterGoesOnWithoutAFrozenHostAndTakesItBack(t *testing.T) {
	longtest.Skip(t)
	needMounts(t)
	root, objects, disks := t.TempDir(), &goneObjects{t: t}, loops(t, "b")
	a, b, c := newNode(t, root, "server", "a"), newNode(t, root, "server", "b"), newNode(t, root, "server", "c")
	defer disks[0].Thaw(context.Background()) //nolint:errcheck // it fails unless the test did
	b.opts.Dirs = mounts(disks)
	join := a.start().invite()
	b.start("--join", join)
	c.start("--join", join)
	objects.writeSome(a)
	a.await(isHealthy)

	require.NoError(t, disks[0].Freeze(t.Context()))
	_ = objects.put() // it waits for the disk, and may time out
	a.await(func(st adminapi.Status) bool {
		return slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Hung != nil && !s.Serves() })
	})
	objects.writeSome(a)
	require.NoError(t, disks[0].Thaw(t.Context()))
	a.await(isHealthy)
	a.Kill()
	objects.writeSome(b)
	objects.readThrough(b)
}
