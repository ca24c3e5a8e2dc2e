package e2e

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// corruptCopies changes the first byte of each intact copy of some content at the beginning of a directory's segments. It
// returns their number.
func corruptCopies(t *testing.T, dir string, content []byte) (n int) {
	names, err := filepath.Glob(filepath.Join(dir, "store", "seg", "*.seg"))
	require.NoError(t, err)
	for _, name := range names {
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		if os.IsNotExist(err) { // freed meanwhile
			continue
		}
		require.NoError(t, err)
		b := make([]byte, 4*mib)
		got, _ := f.ReadAt(b, 0) // the file may be shorter
		if at := bytes.Index(b[:got], content); at >= 0 {
			_, err = f.WriteAt([]byte{^content[0]}, int64(at))
			require.NoError(t, err)
			n++
		}
		require.NoError(t, f.Close())
	}
	return n
}

// The request goes to a gateway, so it must cross the network.
func TestScrubOfARealCluster(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	a := newNode(t, root, "server", "a")
	a.opts.Dirs = []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	g := newNode(t, root, "s3api", "g").start("--join", a.start().invite())
	c, content := clientOf(t, a.Server), make([]byte, mib+123)
	_, _ = rand.Read(content)
	require.NoError(t, c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	_, err := c.PutObject(t.Context(), "bucket", "k", bytes.NewReader(content), int64(len(content)), minio.PutObjectOptions{})
	require.NoError(t, err)

	require.Equal(t, 1, corruptCopies(t, a.Dirs[1], content))
	out, err := operate(t, g.Server, "scrub", "--wait")
	t.Log(out)
	require.NoError(t, err)
	require.Contains(t, out, "repaired all damage (1 found)")
	require.Contains(t, g.statusText(), "scrub: 3 of 3 stores verified since")

	for _, dir := range a.Dirs {
		require.Equal(t, 1, corruptCopies(t, dir, content))
	}
	out, err = operate(t, g.Server, "scrub", "--wait", "--repair-timeout", "0")
	t.Log(out, g.statusText())
	require.Error(t, err)
	require.Contains(t, out, "damaged chunks: 1")
}
