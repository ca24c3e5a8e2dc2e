package e2e

import (
	"bytes"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// editManifests changes the manifest rows in a stopped store. Their checksums stay valid.
func editManifests(t *testing.T, dir string, edit func([]byte) []byte) {
	fs, dir := vfs.NewOS(), filepath.Join(dir, "store")
	id, _, err := store.Identity(fs, dir)
	require.NoError(t, err)
	st, err := store.Open(store.Config{FS: fs, Dir: dir, StoreID: id, DecodeRows: tablet.DecodeRows})
	require.NoError(t, err)
	edited := 0
	for _, r := range st.Replicas() {
		if r.Kind != chain.KindIndex {
			continue
		}
		page, err := st.ReadPage(r.Key, nil, 1000, 1<<20)
		require.NoError(t, err)
		for _, row := range page.Rows {
			if tablet.RowKindName(row.Key) == "manifest row" {
				done := make(chan error, 1)
				st.InstallPage(r.Key, index.Page{Rows: []index.Row{{Key: row.Key, Value: edit(row.Value)}}}, func(err error) { done <- err })
				require.NoError(t, <-done)
				edited++
			}
		}
	}
	require.NoError(t, st.Close())
	require.Positive(t, edited)
}

func TestMalformedRowIsReported(t *testing.T) {
	needGate(t)
	t.Parallel()
	n, ctx := newNode(t, t.TempDir(), "server", "a").start("--release-grace", "1s"), t.Context()
	client := func() *minio.Client {
		c, err := minio.New(n.S3, &minio.Options{Creds: credentials.NewStaticV4(n.AccessKey, n.SecretKey, ""), Region: "us-east-1", MaxRetries: 1})
		require.NoError(t, err)
		return c
	}
	restart := func(edit func([]byte) []byte) {
		require.NoError(t, n.Stop(time.Minute))
		editManifests(t, n.Dirs[0], edit)
		n.start("--release-grace", "1s")
	}
	read := func(part int) ([]byte, error) {
		o, err := client().GetObject(ctx, "photos", "film", minio.GetObjectOptions{PartNumber: part})
		require.NoError(t, err)
		defer o.Close()
		return io.ReadAll(o)
	}
	piece := bytes.Repeat([]byte("01234"), 1<<20)
	require.NoError(t, client().MakeBucket(ctx, "photos", minio.MakeBucketOptions{}))
	_, err := client().PutObject(ctx, "photos", "piece", bytes.NewReader(piece), int64(len(piece)), minio.PutObjectOptions{})
	require.NoError(t, err)
	sources := make([]minio.CopySrcOptions, tablet.MaxRowParts+1)
	for i := range sources {
		sources[i] = minio.CopySrcOptions{Bucket: "photos", Object: "piece"}
	}
	_, err = client().ComposeObject(ctx, minio.CopyDestOptions{Bucket: "photos", Object: "film"}, sources...)
	require.NoError(t, err)

	const named = `cannot be decoded(.*\n)+  photos "film": malformed manifest row`
	var intact []byte
	restart(func(b []byte) []byte { intact = bytes.Clone(b); return b[:len(b)-1] })
	out, err := operate(t, n.Server, "scrub", "--wait", "--repair-timeout", "1s")
	require.Error(t, err, out)
	require.Contains(t, out, "rows that cannot be decoded: 1")
	out, _ = operate(t, n.Server, "status", "--verbose")
	require.Regexp(t, named, out, "the scrub finds the row before any client does")
	require.NoError(t, n.WaitMetric(ctx, "catena_node_malformed_rows", 1))

	restart(func([]byte) []byte { return intact })
	got, err := read(tablet.MaxRowParts + 1)
	require.NoError(t, err)
	require.True(t, bytes.Equal(piece, got), "the data was kept")
	out, err = operate(t, n.Server, "scrub", "--wait")
	require.NoError(t, err, out)

	restart(func(b []byte) []byte { return b[:len(b)-1] })
	for _, part := range []int{0, 1} {
		_, err := read(part)
		require.Equal(t, "InternalError", minio.ToErrorResponse(err).Code, "part %d: %v", part, err)
	}
	out, _ = operate(t, n.Server, "status", "--verbose")
	require.Regexp(t, named, out, "a read is enough")
	out, err = operate(t, n.Server, "status", "--wait", "1s")
	require.Error(t, err, out)

	require.NoError(t, client().RemoveObject(ctx, "photos", "film", minio.RemoveObjectOptions{}))
	require.Eventually(t, func() bool { return len(status(t, n.Server).MalformedRows) == 0 }, 3*time.Minute, time.Second)
}
