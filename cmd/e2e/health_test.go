package e2e

import (
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The client signs with Version 2, and stores an object at the path of a probe.
func TestHealthOnTheS3Port(t *testing.T) {
	bin, err := binary()
	require.NoError(t, err)
	srv, err := harness.Start(t.Context(), harness.Options{Binary: bin, Dirs: []string{t.TempDir()}, Args: []string{"--buckets", "minio", "--drain-delay", "1h"}})
	require.NoError(t, err)
	defer srv.Kill()
	status := func(t require.TestingT, path string) int {
		resp, err := http.Get(srv.Endpoint() + path)
		require.NoError(t, err)
		defer resp.Body.Close()
		return resp.StatusCode
	}
	checks := []string{"/_health/ready", "/minio/health/ready", "/minio/health/cluster", "/minio/health/cluster/read"}
	await := func(want int) {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			for _, path := range checks {
				require.Equal(t, want, status(t, path), path)
			}
		}, time.Minute, 50*time.Millisecond)
		require.Equal(t, 200, status(t, "/minio/health/live"))
	}
	await(200)

	c, err := minio.New(srv.S3, &minio.Options{Creds: credentials.NewStaticV2(srv.AccessKey, srv.SecretKey, "")})
	require.NoError(t, err)
	_, err = c.PutObject(t.Context(), "minio", "health/live", strings.NewReader("data"), 4, minio.PutObjectOptions{})
	require.NoError(t, err)
	object, err := c.GetObject(t.Context(), "minio", "health/live", minio.GetObjectOptions{})
	require.NoError(t, err)
	data, err := io.ReadAll(object)
	require.NoError(t, err)
	require.Equal(t, "data", string(data))

	require.NoError(t, syscall.Kill(srv.Pid(), syscall.SIGTERM))
	await(503)
}
