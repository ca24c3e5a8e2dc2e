package e2e

import (
	"bytes"
	"path/filepath"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// TestQuarantineOfARealServer deletes an object while a directory is away. When the directory is
// back, its copy goes into quarantine, and an operator lists and drops it.
func TestQuarantineOfARealServer(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, log := t.TempDir(), &tail{}
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	opts := harness.Options{Binary: bin, Log: log, Dirs: dirs, Args: []string{"--release-grace", "1s"}}
	start := func(dirs ...string) *harness.Server {
		opts.Dirs = dirs
		srv, err := harness.Start(t.Context(), opts)
		require.NoError(t, err, "%s", log)
		t.Cleanup(srv.Kill)
		return srv
	}
	stop := func(srv *harness.Server) { require.NoError(t, srv.Stop(40*time.Second), "%s", log) }
	srv := start(dirs...)
	c := clientOf(t, srv)
	require.NoError(t, c.MakeBucket(t.Context(), "aside", minio.MakeBucketOptions{}))
	_, err = c.PutObject(t.Context(), "aside", "k", bytes.NewReader(make([]byte, mib)), mib, minio.PutObjectOptions{})
	require.NoError(t, err)
	stop(srv)

	srv = start(dirs[:2]...)
	require.NoError(t, clientOf(t, srv).RemoveObject(t.Context(), "aside", "k", minio.RemoveObjectOptions{}))
	require.Eventually(t, func() bool {
		n, err := srv.Metric(t.Context(), "catena_store_chunks")
		return err == nil && n == 0
	}, time.Minute, 100*time.Millisecond)
	stop(srv)

	srv = start(dirs...)
	var st adminapi.Status
	require.Eventually(t, func() bool {
		st = status(t, srv)
		return st.Below == 0 && st.Stores[2].Space != nil
	}, time.Minute, 100*time.Millisecond)
	require.Equal(t, 1, st.Stores[2].Space.Quarantined)
	require.EqualValues(t, mib, st.Stores[2].Space.QuarantinedBytes)
	bytes, err := srv.Metric(t.Context(), "catena_store_quarantined_bytes")
	require.NoError(t, err)
	require.EqualValues(t, mib, bytes)
	out, err := operate(t, srv, "status", "--verbose")
	require.NoError(t, err, out)
	require.NotContains(t, out, "damaged")
	out, err = operate(t, srv, "quarantine", "list", "--store", dirs[2])
	require.NoError(t, err, out)
	require.Contains(t, out, "chunk is missing or different on the source")
	require.Contains(t, out, "1 copy of 1.0MiB")
	out, err = operate(t, srv, "quarantine", "drop", "--all")
	require.NoError(t, err, out)
	require.Contains(t, out, "dropped 1 copy of 1.0MiB")
	out, err = operate(t, srv, "quarantine", "list")
	require.NoError(t, err, out)
	require.Contains(t, out, "quarantine is empty")
	stop(srv)
}
