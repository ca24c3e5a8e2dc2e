package e2e

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// TestAWSCLIStorageClass stores coded objects in a cluster whose default is replication.
func TestAWSCLIStorageClass(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "aws")
	srv := serveDirs(t, append(threeDirs(t), threeDirs(t)...), false, "--coded", "off", "--buckets", "cold")
	f := front{endpoint: srv.Endpoint(), srv: srv}
	for _, args := range [][]string{{"coding", "enable", "4+2"}, {"status", "--wait", "1m"}} {
		out, err := operate(t, srv, args...)
		require.NoError(t, err, out)
	}
	api := func(op, key string, args ...string) string {
		t.Helper()
		return strings.TrimSpace(f.aws(t, append([]string{"s3api", op, "--bucket", "cold", "--key", key, "--output", "text"}, args...)...))
	}

	const size = 18 * mib
	file, back := randomFile(t, size), filepath.Join(t.TempDir(), "back")
	f.aws(t, "s3", "cp", "--storage-class", "STANDARD_IA", file, "s3://cold/parts")
	require.Regexp(t, `^STANDARD_IA\t"[0-9a-f]{32}-3"$`, api("head-object", "parts", "--query", "[StorageClass, ETag]"))
	api("copy-object", "copy", "--copy-source", "cold/parts", "--storage-class", "STANDARD_IA")
	stored, err := srv.Metric(t.Context(), "catena_store_chunk_live_bytes")
	require.NoError(t, err)
	require.InEpsilon(t, 1.5*size, stored, 0.01, "the copy shares the shards")

	require.Equal(t, "STANDARD_IA", api("get-object", "copy", back, "--query", "StorageClass"))
	sameFile(t, file, back)

	const from, to = 6*mib - 100, 8*mib + 100 // crosses the ends of a shard and of a part
	api("get-object", "parts", back, "--range", fmt.Sprintf("bytes=%d-%d", from, to-1))
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	got, err := os.ReadFile(back)
	require.NoError(t, err)
	require.True(t, string(want[from:to]) == string(got))
}

func TestConvertCommandReplicatesACodedObject(t *testing.T) {
	longtest.Skip(t)
	srv := serveDirs(t, threeDirs(t), false, "--coded", "2+1", "--buckets", "cold")
	out, err := operate(t, srv, "status", "--wait", "1m")
	require.NoError(t, err, out)
	s3, want := clientOf(t, srv), make([]byte, mib)
	rand.Read(want)
	_, err = s3.PutObject(t.Context(), "cold", "k", bytes.NewReader(want), mib, minio.PutObjectOptions{})
	require.NoError(t, err)

	out, err = operate(t, srv, "coding", "convert", "cold", "--to", "STANDARD")
	require.NoError(t, err, out)
	require.Contains(t, out, "to STANDARD: 1 version (1.0MiB)")
	require.Eventually(t, func() bool {
		out, _ := operate(t, srv, "coding", "bucket", "cold")
		return strings.Contains(out, "files: 0 coded (0B), 1 in copies (1.0MiB)\n")
	}, time.Minute, 500*time.Millisecond)
	o, err := s3.GetObject(t.Context(), "cold", "k", minio.GetObjectOptions{})
	require.NoError(t, err)
	defer o.Close()
	got, err := io.ReadAll(o)
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, got))
}
