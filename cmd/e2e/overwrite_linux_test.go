package e2e

import (
	"bytes"
	"io"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/load"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// TestOverwritingOneObjectFillsNoDisk writes several times the size of a small disk to one
// key. After the first few PUTs, all got 507 until --release-grace was over.
func TestOverwritingOneObjectFillsNoDisk(t *testing.T) {
	longtest.Skip(t)
	_, c, log := serveOnDisk(t, 1<<30)
	body := load.Content{Seed: 1, Size: 24 * mib}.Bytes()
	put := func(key string) error {
		_, err := c.PutObject(t.Context(), "bucket", key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{DisableMultipart: true})
		return err
	}
	require.NoError(t, put("read"))
	slow, err := c.GetObject(t.Context(), "bucket", "read", minio.GetObjectOptions{})
	require.NoError(t, err)
	defer slow.Close()
	got := make([]byte, mib, len(body))
	_, err = io.ReadFull(slow, got)
	require.NoError(t, err)
	require.NoError(t, c.RemoveObject(t.Context(), "bucket", "read", minio.RemoveObjectOptions{}))

	refused := 0
	for i := range 25 {
		until := time.Now().Add(time.Minute)
		for err := put("key"); err != nil; err = put("key") {
			require.Equal(t, 507, minio.ToErrorResponse(err).StatusCode, "%v", err)
			require.True(t, time.Now().Before(until), "PUT %d finds no room\n%s", i, log)
			refused++
			time.Sleep(200 * time.Millisecond)
		}
	}
	t.Logf("%d PUTs were refused", refused)
	rest, err := io.ReadAll(slow)
	require.NoError(t, err, "a reader from before keeps its object")
	require.True(t, bytes.Equal(body, append(got, rest...)))
}

// Regression: with URLs to write and to read one key, a client began to read each version that it had written. The disk
// stayed full for a minute at a time, and all PUTs got 507.
func TestReadersOfReplacedObjectsFillNoDisk(t *testing.T) {
	longtest.Skip(t)
	_, c, log := serveOnDisk(t, 1<<30)
	body := load.Content{Seed: 1, Size: 24 * mib}.Bytes()
	for i := range 20 {
		_, err := c.PutObject(t.Context(), "bucket", "key", bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{DisableMultipart: true})
		require.NoError(t, err, "PUT %d\n%s", i, log)
		stalled, err := c.GetObject(t.Context(), "bucket", "key", minio.GetObjectOptions{})
		require.NoError(t, err)
		defer stalled.Close()
		_, err = io.ReadFull(stalled, make([]byte, 1))
		require.NoError(t, err)
	}
}
