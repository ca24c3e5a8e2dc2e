package e2e

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// TestBucketInHostNameOnServer writes duck/x to the bucket jsc with a client that puts the bucket
// into the host name. The server must never write x to the bucket duck.
func TestBucketInHostNameOnServer(t *testing.T) {
	longtest.Skip(t)
	srv := serve(t, false, "--domain", "known.example")
	path := clientOf(t, srv)
	for _, b := range []string{"jsc", "duck"} {
		require.NoError(t, path.MakeBucket(t.Context(), b, minio.MakeBucketOptions{}))
	}
	put := func(c *minio.Client, bucket, key, body string) error {
		_, err := c.PutObject(t.Context(), bucket, key, strings.NewReader(body), int64(len(body)), minio.PutObjectOptions{})
		return err
	}
	require.NoError(t, put(path, "duck", "x", "of duck"))
	for _, domain := range []string{"localhost", "known.example"} {
		require.NoError(t, put(virtualHostClient(t, srv, domain), "jsc", "duck/x", "of jsc"), domain)
		info, err := path.StatObject(t.Context(), "jsc", "duck/x", minio.StatObjectOptions{})
		require.NoError(t, err, domain)
		require.EqualValues(t, len("of jsc"), info.Size)
		require.NoError(t, path.RemoveObject(t.Context(), "jsc", "duck/x", minio.RemoveObjectOptions{}))
	}
	err := put(virtualHostClient(t, srv, "unknown.example"), "jsc", "duck/x", "of jsc")
	require.ErrorContains(t, err, "--domain unknown.example")
	info, err := path.StatObject(t.Context(), "duck", "x", minio.StatObjectOptions{})
	require.NoError(t, err)
	require.EqualValues(t, len("of duck"), info.Size)
}

// virtualHostClient returns a client that puts the bucket into the host name. All names below the
// domain lead to srv.
func virtualHostClient(t *testing.T, srv *harness.Server, domain string) *minio.Client {
	t.Helper()
	_, port, err := net.SplitHostPort(srv.S3)
	require.NoError(t, err)
	transport := &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, srv.S3)
	}}
	t.Cleanup(transport.CloseIdleConnections)
	c, err := minio.New(net.JoinHostPort(domain, port), &minio.Options{
		Creds: credentials.NewStaticV4(srv.AccessKey, srv.SecretKey, ""), Region: "us-east-1",
		BucketLookup: minio.BucketLookupDNS, Transport: transport, MaxRetries: 1,
	})
	require.NoError(t, err)
	return c
}
