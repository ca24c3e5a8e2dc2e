package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// Regression: while nobody read the server's log, a disk failed and no write was answered any more. When the reader
// ended, so did the server.
func TestServerWithoutALogReader(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer w.Close()
	defer r.Close()
	srv, err := harness.Start(t.Context(), harness.Options{Binary: bin, Log: w, Dirs: threeDirs(t)})
	require.NoError(t, err)
	defer srv.Kill()
	go func() { _, _ = w.Write(make([]byte, mib)) }() // fills the pipe, and waits until its reader ends
	c, n := clientOf(t, srv), 0
	put := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n++
		_, err := c.PutObject(ctx, "bucket", fmt.Sprint(n), bytes.NewReader(make([]byte, 1000)), 1000, minio.PutObjectOptions{})
		return err
	}
	require.NoError(t, c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	require.NoError(t, put())

	require.NoError(t, os.Rename(srv.Dirs[0], srv.Dirs[0]+".lost"))
	require.Eventually(t, func() bool {
		failed, err := srv.Metric(t.Context(), "catena_store_failed")
		return err == nil && failed == 1
	}, time.Minute, 100*time.Millisecond)
	require.Eventually(t, func() bool { return put() == nil }, 3*time.Minute, 100*time.Millisecond)

	require.NoError(t, r.Close())
	require.Eventually(t, func() bool {
		lost, err := srv.Metric(t.Context(), "catena_node_log_lines_dropped_total")
		return err == nil && lost > 0
	}, time.Minute, 100*time.Millisecond)
	require.NoError(t, put())
	require.NoError(t, srv.Stop(30*time.Second))
}
