package bench

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCalibrate(t *testing.T) {
	dir := t.TempDir()
	rs, err := Calibrate(t.Context(), dir, time.Millisecond)
	require.NoError(t, err)
	measured := map[string]bool{}
	for _, r := range rs {
		measured[r.Op] = true
		require.Positive(t, r.OpsPerSec, r.Op)
		require.Positive(t, r.Bytes, r.Op)
		require.NotNil(t, r.Server, r.Op)
	}
	// Some file systems have no direct writes.
	for _, op := range []string{"md5", "md5 of 8 streams", "crc32c", "crc64nvme", "copy", "round trip", "receive", "send", "read", "write", "sync", "buffered append"} {
		require.True(t, measured[op], op)
	}
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)

	_, err = Calibrate(t.Context(), filepath.Join(dir, "missing"), time.Millisecond)
	require.ErrorIs(t, err, os.ErrNotExist)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = Calibrate(ctx, dir, time.Minute)
	require.ErrorIs(t, err, context.Canceled)
}
