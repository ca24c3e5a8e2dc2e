package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestAWSCLIStorageClass stores coded objects in a cluster whose default is replication.
func TestAWSCLIStorageClass(t *testing.T) {
	needClients(t, "aws")
	srv := serveDirs(t, append(threeDirs(t), threeDirs(t)...), false, "--buckets", "cold")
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
	stored, err := srv.MetricSum(t.Context(), "catena_store_chunk_live_bytes")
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
