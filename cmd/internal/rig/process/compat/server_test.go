//go:build compat

package compat

import (
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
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
	dir := tb.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	require.NoError(tb, err)
	defer log.Close()
	o := harness.Options{Binary: t.binary, TLS: useTLS, Log: log, ReadyWithin: patience, Args: []string{"--tablets", "1", "--data-chains", "1"}}
	o.OmitStateDir = t.commands["catena server --state-dir"] == ""
	for _, name := range []string{"d1", "d2", "d3"} {
		o.Dirs = append(o.Dirs, filepath.Join(dir, name))
	}
	if old.commands["catena server --listen"] != "" {
		addr, err := harness.FreeAddr()
		require.NoError(tb, err)
		o.Args = append(o.Args, "--listen", addr)
	}
	s, err := harness.Start(tb.Context(), o)
	if err != nil {
		text, _ := os.ReadFile(log.Name()) // only for the message
		tb.Fatalf("server of %s: %v\n%s", t.name, err, text)
	}
	tb.Cleanup(s.Kill)
	c, err := minio.New(s.S3, &minio.Options{
		Creds: credentials.NewStaticV4(s.AccessKey, s.SecretKey, ""), Region: "us-east-1", Secure: useTLS,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, // self-signed, on loopback
	})
	require.NoError(tb, err)
	require.NoError(tb, c.MakeBucket(tb.Context(), "bucket", minio.MakeBucketOptions{}))
	if old.commands["catena bucket clone"] != "" {
		require.NoError(tb, c.EnableVersioning(tb.Context(), "bucket"))
	}
	body := strings.Repeat("x", 1<<17)
	_, err = c.PutObject(tb.Context(), "bucket", "key", strings.NewReader(body), int64(len(body)), minio.PutObjectOptions{})
	require.NoError(tb, err)
	return server{s, dir}
}
