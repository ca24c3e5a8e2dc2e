//go:build compat

package compat

import (
	"crypto/tls"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// patience bounds the waits for a server. Only a failing test waits that long.
const patience = 2 * time.Minute

// server has the stores d1, d2 and d3 below dir, and the object bucket/key.
type server struct {
	*harness.Server
	dir string
}

// start starts the tree's server. It listens for other nodes if the release old can.
func (t *tree) start(tb testing.TB, old *tree, useTLS bool) server {
	dir, log := tb.TempDir(), &harness.Log{}
	o := harness.Options{Binary: t.binary, Dirs: harness.Dirs(dir, 3), TLS: useTLS, Log: log, Args: []string{"--tablets", "1", "--data-chains", "1"}}
	o.OmitStateDir = t.commands["catena server --state-dir"] == ""
	if old.commands["catena server --listen"] != "" {
		addr, err := harness.FreeAddr()
		require.NoError(tb, err)
		o.Args = append(o.Args, "--listen", addr)
	}
	s, err := harness.Start(tb.Context(), o)
	require.NoError(tb, err, "server of %s:\n%s", t.name, log)
	tb.Cleanup(s.Kill)
	started := server{s, dir}
	started.fill(tb, "bucket", old.commands["catena bucket clone"] != "")
	return started
}

// startSource starts a server of a release with the object moved/key, and returns its URL.
func startSource(tb testing.TB, old *tree) string {
	s := old.start(tb, old, false)
	s.fill(tb, "moved", true)
	return s.Endpoint()
}

// fill creates a bucket with the object "key".
func (s server) fill(tb testing.TB, bucket string, isVersioned bool) {
	c, err := minio.New(s.S3, &minio.Options{
		Creds: credentials.NewStaticV4(s.AccessKey, s.SecretKey, ""), Region: "us-east-1", Secure: s.TLS,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, // self-signed, on loopback
	})
	require.NoError(tb, err)
	require.NoError(tb, c.MakeBucket(tb.Context(), bucket, minio.MakeBucketOptions{}))
	if isVersioned {
		require.NoError(tb, c.EnableVersioning(tb.Context(), bucket))
	}
	body := strings.Repeat("x", 1<<17)
	_, err = c.PutObject(tb.Context(), bucket, "key", strings.NewReader(body), int64(len(body)), minio.PutObjectOptions{})
	require.NoError(tb, err)
}
