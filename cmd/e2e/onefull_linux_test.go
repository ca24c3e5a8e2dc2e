package e2e

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// TestUploadsSurviveWhileAnotherDiskIsFull has three disks and factor 2. A client that sent a byte every second to the
// full disk ended all large uploads to the others.
func TestUploadsSurviveWhileAnotherDiskIsFull(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	opts := harness.Options{StateDir: filepath.Join(root, "state")}
	for _, name := range []string{"a", "b", "c"} {
		opts.Dirs = append(opts.Dirs, filepath.Join(mountDisk(t, root, name, 1<<30), "data"))
	}
	srv, c, log := serveIn(t, opts)
	out, err := operate(t, srv, "factor", "2", "--wait", "1m")
	require.NoError(t, err, out)
	put := func(bucket string, body io.Reader, size int64) error {
		_, err := c.PutObject(t.Context(), bucket, "key", body, size, minio.PutObjectOptions{DisableMultipart: true})
		return err
	}
	// The chains must stay on the disk that becomes full.
	out, err = operate(t, srv, "plan", "stop")
	require.NoError(t, err, out)
	fillDisk(t, srv, 1, 200<<20)
	fillDisk(t, srv, 2, 200<<20)
	const known = 2 * time.Second // the stores report their space every second
	time.Sleep(known)
	var buckets []string
	for i := range 40 {
		buckets = append(buckets, fmt.Sprintf("bucket%d", i))
		require.NoError(t, c.MakeBucket(t.Context(), buckets[i], minio.MakeBucketOptions{}))
	}
	fillDisk(t, srv, 0, 0)
	time.Sleep(known)
	// The head of a quiet chain learns from the acknowledgement of its next write that another member is full. So the
	// first write may succeed although the bucket is on the full disk.
	for _, b := range buckets {
		_ = put(b, bytes.NewReader([]byte("x")), 1)
	}
	full, free := "", ""
	for _, b := range buckets {
		if put(b, bytes.NewReader([]byte("x")), 1) != nil {
			full = b
		} else {
			free = b
		}
	}
	require.NotEmpty(t, full, "%s", log)
	require.NotEmpty(t, free, "%s", log)

	const size = 12 << 20
	var uploads []*io.PipeWriter
	done := make(chan error, 3)
	for range cap(done) {
		r, w := io.Pipe()
		go func() { done <- put(free, r, size) }()
		_, err := w.Write(make([]byte, size-1))
		require.NoError(t, err)
		uploads = append(uploads, w)
	}
	for range 4 {
		err := put(full, bytes.NewReader([]byte("x")), 1)
		require.Equal(t, 507, minio.ToErrorResponse(err).StatusCode, "%v", err)
		time.Sleep(time.Second)
	}
	for _, w := range uploads {
		go func() {
			_, _ = w.Write([]byte("x"))
			_ = w.Close()
		}()
	}
	for range uploads {
		require.NoError(t, <-done, "%s", log)
	}
}

// fillDisk creates a file on the disk of a store, so that little space is left for objects. It waits until the server
// knows that.
func fillDisk(t *testing.T, srv *harness.Server, store int, left int64) {
	t.Helper()
	free := func() int64 {
		for _, s := range status(t, srv).Stores {
			if s.Path == srv.Dirs[store] {
				return s.Space.Free
			}
		}
		t.Fatalf("no store %s", srv.Dirs[store])
		return 0
	}
	f, err := os.Create(filepath.Join(filepath.Dir(srv.Dirs[store]), "other"))
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, unix.Fallocate(int(f.Fd()), 0, 0, free()-left))
	for began := time.Now(); free() > left+1<<20; time.Sleep(100 * time.Millisecond) {
		require.Less(t, time.Since(began), time.Minute)
	}
}
