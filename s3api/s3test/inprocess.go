package s3test

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/sigv4"
)

// Credentials and owner of an endpoint started by Serve.
const (
	AccessKey   = "S3TESTACCESSKEY"
	SecretKey   = "s3test/secret+key/of/no/importance"
	OwnerID     = "75aa57f09aa0c8caeab4f8c24e99d10f8e7faeebf76c078efc7c6caea54ba06a"
	DisplayName = "s3test"
)

// NewDirectory returns a directory whose first root has the credentials of Serve. It runs until the test ends. now can be nil.
func NewDirectory(t testing.TB, records objects.Records, now func() time.Time) *iam.Directory {
	root := sigv4.Credential{SecretKey: SecretKey, Principal: sigv4.Principal{AccessKey: AccessKey, ID: OwnerID, DisplayName: DisplayName}}
	d, err := iam.New(iam.Config{
		Records: records, MasterKey: [32]byte{1}, Root: root, Now: now, ReloadInterval: time.Nanosecond,
		KeyOptionsAllowed: func() bool { return true },
		PeopleAllowed:     func() bool { return true },
	})
	require.NoError(t, err)
	go d.Run(t.Context())
	return d
}

// Options configure Serve.
type Options struct {
	Backend objects.Backend
	Region  string
	TLS     *tls.Config
	// API and Edge can change the configurations before they are used.
	API  func(*s3api.Config)
	Edge func(*edge.Config)
}

// Serve runs the S3 API with a Backend on a loopback port until the test ends.
func Serve(t testing.TB, o Options) Target {
	t.Helper()
	cfg := s3api.Config{Backend: o.Backend, Region: o.Region}
	if o.API != nil {
		o.API(&cfg)
	}
	cfg.Directory = NewDirectory(t, o.Backend, cfg.Clock)
	api, err := s3api.New(cfg)
	require.NoError(t, err)
	front := api.Attach(edge.Config{Region: o.Region})
	if o.Edge != nil {
		o.Edge(&front)
	}
	server, err := edge.New(front)
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	scheme, serve := "http://", server.Serve
	if o.TLS != nil {
		scheme, serve = "https://", func(ln net.Listener) error { return server.ServeTLS(ln, o.TLS) }
	}
	done := make(chan error, 1)
	go func() { done <- serve(ln) }()
	stop := sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		server.Shutdown(ctx)
		require.NoError(t, <-done)
	})
	t.Cleanup(stop)
	return Target{Endpoint: scheme + ln.Addr().String(), AccessKey: AccessKey, SecretKey: SecretKey, Region: o.Region, Directory: cfg.Directory, Stop: stop}
}
