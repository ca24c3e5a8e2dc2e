package e2e

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
)

// useMinIOKeys makes the next start read the root's keys from MinIO's variables.
func (n *clusterNode) useMinIOKeys() *clusterNode {
	n.opts.AccessKey, n.opts.SecretKey = "admin", "change-this-now"
	n.opts.Env = []string{"CATENA_ACCESS_KEY=", "CATENA_SECRET_KEY=", "MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=change-this-now"}
	return n
}

func (n *clusterNode) awaitUploadExpiry(want time.Duration) {
	n.t.Helper()
	n.await(func(st adminapi.Status) bool {
		return st.Uploads != nil && st.Uploads.Partial == "" && st.Uploads.ExpirySeconds == int64(want.Seconds())
	})
}

func TestOnlyAClusterCreatedWithMinIOKeysExpiresUploads(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	a := newNode(t, root, "server", "a").useMinIOKeys().start()
	a.awaitUploadExpiry(24 * time.Hour)
	a.Kill()
	a.start("--upload-expiry", "0").awaitUploadExpiry(0)
	a.Kill()
	a.opts.Env = nil
	a.start().awaitUploadExpiry(24 * time.Hour)

	own := newNode(t, root, "server", "own").start("--upload-expiry", "1h")
	own.awaitUploadExpiry(time.Hour)
	own.Kill()
	own.useMinIOKeys().start().awaitUploadExpiry(0)
}

// The rule comes from a gateway, and another node applies it. A part that takes longer than the rule's time keeps its upload.
func TestIdleUploadExpiresWhileASlowPartArrives(t *testing.T) {
	longtest.Skip(t)
	root, ctx := t.TempDir(), t.Context()
	a := newNode(t, root, "server", "a").start("--debug-lifecycle-day", "10s") // the worker then polls twice a second
	newNode(t, root, "s3api", "g").start("--join", a.invite(), "--upload-expiry", "15s")
	s3 := minio.Core{Client: clientOf(t, a.Server)}
	require.NoError(t, s3.MakeBucket(ctx, "dumps", minio.MakeBucketOptions{}))
	slow, err := s3.NewMultipartUpload(ctx, "dumps", "slow", minio.PutObjectOptions{})
	require.NoError(t, err)
	body, send := io.Pipe()
	defer send.Close()
	var part minio.ObjectPart
	done := make(chan error, 1)
	go func() {
		var err error
		part, err = s3.PutObjectPart(ctx, "dumps", "slow", slow, 1, body, 2<<20, minio.PutObjectPartOptions{DisableContentSha256: true})
		done <- err
	}()
	_, err = send.Write(make([]byte, 1<<20))
	require.NoError(t, err)
	forgotten, err := s3.NewMultipartUpload(ctx, "dumps", "forgotten", minio.PutObjectOptions{})
	require.NoError(t, err)
	_, err = s3.PutObjectPart(ctx, "dumps", "forgotten", forgotten, 1, bytes.NewReader(make([]byte, 3<<20)), 3<<20, minio.PutObjectPartOptions{})
	require.NoError(t, err)

	a.await(func(st adminapi.Status) bool {
		return st.Uploads != nil && st.Uploads.Partial == "" && st.Uploads.Total.Bytes == 0
	})
	out, err := operate(t, a.Server, "bucket", "abort-uploads", "--older-than", "15s")
	require.NoError(t, err, out)
	require.Contains(t, out, "kept 1 unfinished upload with 0B: a part may be arriving")
	_, err = send.Write(make([]byte, 1<<20))
	require.NoError(t, err)
	require.NoError(t, send.Close())
	require.NoError(t, <-done)
	_, err = s3.CompleteMultipartUpload(ctx, "dumps", "slow", slow, []minio.CompletePart{{PartNumber: 1, ETag: part.ETag}}, minio.PutObjectOptions{})
	require.NoError(t, err)
	require.Contains(t, a.statusText(), "uploads: none is unfinished")
}

func TestJoinWithoutEncryptAllIsReported(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	a := newNode(t, root, "server", "a").start("--encrypt-all")
	g := newNode(t, root, "s3api", "g").start("--join", a.invite())
	const difference = "encrypt-all is on for a; off for g"
	for _, n := range []*clusterNode{a, g} {
		n.await(func(st adminapi.Status) bool { return len(st.Settings.Differences) == 1 })
		require.Contains(t, n.statusText(), difference)
		out, err := operate(t, n.Server, "kms", "status")
		require.NoError(t, err, out)
		require.Contains(t, out, difference)
	}
	hasLogged := func() bool { return strings.Contains(g.log.String(), "hosts differ in a setting that protects data") }
	require.Eventually(t, hasLogged, time.Minute, 100*time.Millisecond)

	g.Kill()
	g.start("--encrypt-all")
	st := a.await(func(st adminapi.Status) bool { return len(st.Nodes) == 2 && st.Nodes[0].Error+st.Nodes[1].Error == "" })
	require.Zero(t, st.Settings)
}
