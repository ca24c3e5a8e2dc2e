package e2e

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// serveOnDisk starts a server with three directories on one disk of the given size, and creates the
// bucket "bucket". The client does not retry.
func serveOnDisk(t *testing.T, size int64, args ...string) (*harness.Server, *minio.Client, *tail) {
	t.Helper()
	disk := mountDisk(t, t.TempDir(), "disk", size)
	opts := harness.Options{Args: args}
	for _, name := range []string{"a", "b", "c"} {
		dir := filepath.Join(disk, name)
		require.NoError(t, os.Mkdir(dir, 0o700))
		opts.Dirs = append(opts.Dirs, dir)
	}
	srv, c, log := serveIn(t, opts)
	require.NoError(t, c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	return srv, c, log
}

// mountDisk mounts a new disk of the given size in a folder, and returns its mount point.
func mountDisk(t *testing.T, in, name string, size int64) string {
	t.Helper()
	needMounts(t)
	disk, err := loopfs.New(t.Context(), in, name, size)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, disk.Unmount(context.Background())) }) // t.Context() is canceled by then
	return disk.Mount
}

// serveIn starts a server in the directories of opts. The client does not retry.
func serveIn(t *testing.T, opts harness.Options) (*harness.Server, *minio.Client, *tail) {
	t.Helper()
	bin, err := binary()
	require.NoError(t, err)
	log := &tail{}
	opts.Binary, opts.Log = bin, log
	srv, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	t.Cleanup(srv.Kill)
	c, err := minio.New(srv.S3, &minio.Options{
		Creds: credentials.NewStaticV4(srv.AccessKey, srv.SecretKey, ""), Region: "us-east-1", MaxRetries: 1,
	})
	require.NoError(t, err)
	return srv, c, log
}
