package e2e

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// TestMostDirectoriesAreOlder restores one of three directories from a copy and starts without the only one
// that has the newest objects. The server must not serve as if these had never been written. If the operator
// accepts that, the newest directory cannot contradict the others when it returns.
func TestMostDirectoriesAreOlder(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, log := t.TempDir(), &tail{}
	newest, away, restored := filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")
	o := &goneObjects{t: t}
	var srv *harness.Server
	start := func(args []string, dirs ...string) (err error) {
		srv, err = harness.Start(t.Context(), harness.Options{Binary: bin, Log: log, StateDir: filepath.Join(root, "state"), Dirs: dirs, Args: args})
		if err == nil {
			o.c = clientOf(t, srv)
		}
		return err
	}
	stop := func() { require.NoError(t, srv.Stop(30*time.Second), "%s", log) }
	require.NoError(t, start(nil, newest, away, restored))
	require.NoError(t, o.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	require.NoError(t, o.put())
	stop()

	backup, older := filepath.Join(root, "backup"), filepath.Join(root, "older")
	require.NoError(t, os.CopyFS(older, os.DirFS(away)))
	require.NoError(t, os.CopyFS(backup, os.DirFS(restored)))
	require.NoError(t, start(nil, newest, restored))
	for range 10 {
		require.NoError(t, o.put())
	}
	stop()
	require.NoError(t, os.RemoveAll(restored))
	require.NoError(t, os.Rename(backup, restored))

	require.ErrorIs(t, start(nil, away, restored), harness.ErrEnded)
	require.Contains(t, log.String(), "the last start of this cluster used "+newest)
	require.NoError(t, start(nil, newest, away, restored), "%s", log)
	require.Contains(t, log.String(), "directory "+restored+" is not used, because it has an older copy")
	o.readAll()
	require.NoError(t, o.put())
	stop()
	require.NoError(t, os.RemoveAll(away))
	require.NoError(t, os.CopyFS(away, os.DirFS(older)))
	require.ErrorIs(t, start(nil, away, restored), harness.ErrEnded)
	require.NoError(t, start([]string{"--older-state"}, away, restored), "%s", log)
	o.kept = nil
	for range 20 {
		require.NoError(t, o.put())
	}
	stop()
	require.NoError(t, start(nil, newest, away, restored), "%s", log)
	require.Contains(t, log.String(), "directory "+newest+" is not used, because the others went on from an older state")
	o.readAll()
	stop()
	require.NoError(t, os.RemoveAll(newest))
	require.NoError(t, os.Mkdir(newest, 0o700))
	require.NoError(t, start(nil, newest, away, restored), "%s", log)
	require.NoError(t, srv.WaitMetric(t.Context(), "catena_master_chains_below_factor", 0))
	o.readAll()
	stop()
}
