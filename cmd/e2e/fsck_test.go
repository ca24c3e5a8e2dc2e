package e2e

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
)

func TestFsck(t *testing.T) {
	longtest.Skip(t)
	// With one copy, no repair can hide the damage. A node of a cluster keeps released chunks even on a nearly full disk.
	t.Parallel()
	n := newNode(t, t.TempDir(), "server", "a").start()
	srv, ctx := n.Server, t.Context()
	s3, err := minio.New(srv.S3, &minio.Options{Creds: credentials.NewStaticV4(srv.AccessKey, srv.SecretKey, ""), Region: "us-east-1"})
	require.NoError(t, err)
	require.NoError(t, s3.MakeBucket(ctx, "photos", minio.MakeBucketOptions{}))
	for key, size := range map[string]int{"i": 1000, "c": 100_000, "p": 5<<20 + 10} {
		_, err := s3.PutObject(ctx, "photos", key, bytes.NewReader(bytes.Repeat([]byte(key), size)), int64(size), minio.PutObjectOptions{PartSize: 5 << 20})
		require.NoError(t, err)
	}
	_, err = s3.CopyObject(ctx, minio.CopyDestOptions{Bucket: "photos", Object: "copy"}, minio.CopySrcOptions{Bucket: "photos", Object: "p"})
	require.NoError(t, err)

	out, err := operate(t, srv, "fsck", "--json")
	require.NoError(t, err, out)
	var report adminapi.Fsck
	require.NoError(t, json.Unmarshal([]byte(out[strings.Index(out, "{"):]), &report)) // progress may come first
	require.Equal(t, adminapi.Usage{Objects: 4, Bytes: 10<<20 + 101_020}, report.Usage)

	zeroByteOf(t, n.Dirs[0], bytes.Repeat([]byte("c"), 1000))
	out, err = operate(t, srv, "fsck")
	require.Error(t, err, out)
	require.Contains(t, out, `damaged_chunk: bucket photos, key "c", chain`)
	require.Contains(t, out, "findings: 1 damaged_chunk")
	require.NotContains(t, out, "already replaced")

	t.Run("a replaced object is not called damaged", func(t *testing.T) {
		awaitStatus := func(want string) (out string) {
			require.Eventually(t, func() bool { out, _ = operate(t, srv, "status", "--verbose"); return strings.Contains(out, want) }, time.Minute, 100*time.Millisecond)
			return out
		}
		require.NotContains(t, awaitStatus("Files are damaged on all disks"), "has damaged data", "the list has all the advice")
		_, err := s3.PutObject(ctx, "photos", "c", strings.NewReader("new"), 3, minio.PutObjectOptions{})
		require.NoError(t, err)
		require.NotContains(t, awaitStatus("no current file needs"), "Files are damaged")
		out, _ := operate(t, srv, "fsck")
		require.Contains(t, out, "already replaced")
	})
}

// zeroByteOf damages the first occurrence of some bytes in the segments of a data directory.
func zeroByteOf(t *testing.T, dir string, content []byte) {
	names, err := filepath.Glob(filepath.Join(dir, "store", "seg", "*.seg"))
	require.NoError(t, err)
	for _, name := range names {
		b, _ := os.ReadFile(name) // a spare segment may be gone
		if at := bytes.Index(b, content); at >= 0 {
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte{0}, int64(at+len(content)/2))
			require.NoError(t, err)
			require.NoError(t, f.Close())
			return
		}
	}
	t.Fatal("no segment has the bytes")
}
