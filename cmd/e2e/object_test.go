package e2e

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// replaceInSegments replaces the first occurrence of some bytes in the segments of a directory.
func replaceInSegments(t *testing.T, dir string, old, with []byte) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "store", "seg", "*"))
	require.NoError(t, err)
	b := make([]byte, 4*mib)
	for _, name := range names {
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			continue // renamed meanwhile
		}
		defer f.Close()
		n, _ := f.ReadAt(b, 0)
		if i := bytes.Index(b[:n], old); i >= 0 {
			_, err = f.WriteAt(with, int64(i))
			require.NoError(t, err)
			return
		}
	}
	require.Fail(t, "no segment has the bytes", dir)
}

func TestDamagedObjectIsShownRefusedAndHealed(t *testing.T) {
	longtest.Skip(t)
	srv := serve(t, false)
	c, content := minio.Core{Client: clientOf(t, srv)}, make([]byte, 2*mib)
	rand.Read(content)
	require.NoError(t, c.MakeBucket(t.Context(), "proof", minio.MakeBucketOptions{}))
	put := func(key string, size int64) {
		_, err := c.Client.PutObject(t.Context(), "proof", key, bytes.NewReader(content[:size]), size, minio.PutObjectOptions{})
		require.NoError(t, err)
	}
	run := func(args ...string) string {
		out, err := operate(t, srv, args...)
		require.NoError(t, err, out)
		return out
	}
	verified := func(args ...string) int {
		out := run(append([]string{"object", "--json", "proof"}, args...)...)
		var obj adminapi.Object
		require.NoError(t, json.Unmarshal([]byte(out), &obj))
		require.Len(t, obj.Pieces, 2)
		return strings.Count(out, `"verified"`)
	}
	require.NoError(t, c.EnableVersioning(t.Context(), "proof"))
	put("old", 2*mib)
	require.Zero(t, verified("old"))
	run("scrub", "--wait")
	put("new", 9000)
	run("scrub", "--stop")
	run("scrub", "--follow") // starts no pass
	require.Equal(t, 6, verified("old"))
	require.Zero(t, verified("new"), "it did not exist at the scrub")
	require.Equal(t, 3, verified("new", "--verify"))

	good, bad := content[len(content)-16:], []byte("sixteen bad byte")
	for _, dir := range srv.Dirs {
		replaceInSegments(t, dir, good, bad)
	}
	out, err := operate(t, srv, "object", "proof", "old", "--verify")
	require.Error(t, err)
	require.Equal(t, 3, strings.Count(out, " damaged\n"), out)
	require.Eventually(t, func() bool { return len(status(t, srv).DamagedObjects) == 1 }, time.Minute, 100*time.Millisecond)
	run("status", "--wait", "30s", "--ignore-damaged")
	version, _, _ := strings.Cut(out, ",")
	require.Eventually(t, func() bool { return strings.Contains(run("status", "--verbose"), "proof \"old\", "+version+"\n") }, time.Minute, 100*time.Millisecond)
	_, _, _, err = c.GetObject(t.Context(), "proof", "old", minio.GetObjectOptions{})
	require.Equal(t, "ObjectDamaged", minio.ToErrorResponse(err).Code, "%v", err)

	replaceInSegments(t, srv.Dirs[1], bad, good)
	require.Eventually(t, func() bool {
		_, err := operate(t, srv, "object", "proof", "old", "--verify")
		return err == nil
	}, time.Minute, 200*time.Millisecond)
}
