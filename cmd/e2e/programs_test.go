package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// TestPrograms lets programs do their main jobs on one server, each in its own buckets.
func TestPrograms(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "aws")
	srv := serve(t, false, "--trusted-proxies", "127.0.0.1/32")
	f := front{name: "http", endpoint: srv.Endpoint(), srv: srv}
	t.Run("JavaScriptV2", f.checkJavaScriptV2)
	t.Run("libcloud", f.checkLibcloud)
	t.Run("Hadoop", f.checkHadoop)
	t.Run("Caddy", func(t *testing.T) { f.checkProxy(t, "caddy", caddyArgs) })
	t.Run("nginx", func(t *testing.T) { f.checkProxy(t, "nginx", nginxArgs) })
}

// oddTree returns a directory with an empty file, names that need escaping, and a file "big" of the given size.
func oddTree(t *testing.T, big int64) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "sub dir"), 0o755))
	for _, name := range []string{"plain", "sub dir/a b+c", "sub dir/grüße 日本", "100%2F%", "a=b&c;d,e", "what?#", `~'"(!)@$<>`} {
		writeText(t, dir, name, "content of "+name)
	}
	writeText(t, dir, "empty", "")
	require.NoError(t, os.Rename(randomFile(t, big), filepath.Join(dir, "big")))
	return dir
}

// holdsTree compares the objects below a prefix with a directory. It reads them with minio-go, so that a program
// cannot hide a wrong key by making the same mistake twice.
func (f front) holdsTree(t *testing.T, bucket, prefix, tree string) {
	t.Helper()
	c, down := clientOf(t, f.srv), t.TempDir()
	for o := range c.ListObjects(t.Context(), bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		require.NoError(t, o.Err)
		if isMarker := o.Key[len(o.Key)-1] == '/'; !isMarker {
			require.NoError(t, c.FGetObject(t.Context(), bucket, o.Key, filepath.Join(down, o.Key), minio.GetObjectOptions{}))
		}
	}
	sameTree(t, tree, filepath.Join(down, prefix))
}
