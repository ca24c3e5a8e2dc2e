package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// TestReplacedDiskWithTheOnlyCopies replaces a disk that has the only copies of some chains. Status must
// say how to use the old disk again, and doing so must bring back every object.
func TestReplacedDiskWithTheOnlyCopies(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, log := t.TempDir(), &tail{}
	opts := harness.Options{Binary: bin, Log: log, Dirs: []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}}
	srv, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	defer func() { srv.Kill() }()
	c := clientOf(t, srv)
	require.NoError(t, c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	o := &goneObjects{t: t, c: c}
	for range 60 {
		require.NoError(t, o.put())
	}
	out, err := operate(t, srv, "factor", "1", "--i-accept-data-loss", "--wait", "1m")
	require.NoError(t, err, out)
	require.NoError(t, srv.Stop(30*time.Second))

	old := filepath.Join(root, "old")
	require.NoError(t, os.Rename(opts.Dirs[2], old))
	require.NoError(t, os.Mkdir(opts.Dirs[2], 0o700))
	srv, err = harness.Launch(opts)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		out, _ = operate(t, srv, "status")
		return strings.Contains(out, "--replaced-store")
	}, time.Minute, 200*time.Millisecond, "%s", log)
	require.NotContains(t, out, "chain")
	require.NoError(t, srv.Stop(30*time.Second))

	opts.Dirs = append(opts.Dirs, old)
	opts.Args = []string{"--replaced-store", old}
	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	o.c = clientOf(t, srv)
	o.readAll()
	require.NoError(t, srv.WaitMetric(t.Context(), "catena_master_chains_below_factor", 0), "%s", log)
	out, err = operate(t, srv, "factor", "3", "--wait", "1m")
	require.NoError(t, err, out)
	require.NoError(t, srv.Stop(30*time.Second))
	opts.Args = nil
	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	o.c = clientOf(t, srv)
	o.readAll()
}

// Regression: a disk that was removed while it was away was erased on its return, although chains were down.
func TestRemovedDiskIsKeptWhileChainsAreDown(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, log := t.TempDir(), &tail{}
	opts := harness.Options{Binary: bin, Log: log, StateDir: filepath.Join(root, "state"), Args: []string{"--coded", "off", "--tablets", "3", "--data-chains", "3"}}
	for _, name := range []string{"d1", "d2", "d3", "d4"} {
		opts.Dirs = append(opts.Dirs, filepath.Join(root, name))
	}
	all, removed := opts.Dirs, opts.Dirs[3]
	var srv *harness.Server
	restart := func(dirs ...string) {
		if srv != nil {
			require.NoError(t, srv.Stop(30*time.Second))
		}
		log = &tail{}
		opts.Dirs, opts.Log = dirs, log
		srv, err = harness.Launch(opts)
		require.NoError(t, err)
		t.Cleanup(srv.Kill)
	}
	run := func(args ...string) {
		require.NoError(t, srv.WaitReady(t.Context()), "%s", log)
		out, err := operate(t, srv, args...)
		require.NoError(t, err, out)
	}
	restart(all...)
	run("plan", "wait")
	restart(all[:3]...)
	run("store", "remove", removed, "--wait")
	run("factor", "1", "--i-accept-data-loss", "--wait", "1m")

	restart(all[0], all[1], removed)
	require.Eventually(t, func() bool { return strings.Contains(log.String(), "last ones may be among these files") }, time.Minute, 100*time.Millisecond, "%s", log)
	require.DirExists(t, filepath.Join(removed, "store"))
	text, _ := operate(t, srv, "status")
	require.Contains(t, text, "unmount or copy it before you use `catena recover`")
	restart(all...)
	require.Eventually(t, func() bool { left, _ := os.ReadDir(removed); return len(left) == 0 }, time.Minute, 100*time.Millisecond, "%s", log)

	require.NoError(t, srv.Stop(30*time.Second))
	opts.Args = append(opts.Args, "--replaced-store", removed)
	_, err = harness.Start(t.Context(), opts)
	require.Error(t, err)
	require.Contains(t, log.String(), "--replaced-store cannot use it again")
}
