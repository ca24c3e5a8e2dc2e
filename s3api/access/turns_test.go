package access_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// headHook is a Backend that calls a function before each Head.
type headHook struct {
	objects.Backend
	before func()
}

func (b headHook) Head(ctx context.Context, bucket, key, version string) (objects.Info, error) {
	b.before()
	return b.Backend.Head(ctx, bucket, key, version)
}

// Regression: anonymous requests against a costly policy of the attacker's own bucket stalled all clients, and the masters lost their leader.
func TestOnlyCostlyPoliciesWaitForATurn(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "")
	w.root.want("204", "PUT /bkt?policy", document(
		deny("*", "bkt/*"+strings.Repeat("?", 100)+"b", everybody),
		allow("GetObject", "bkt/*", everybody, when("StringNotEquals", "s3:ExistingObjectTag/secret", "yes")),
	))
	// With a cancelled context, a request that would wait fails instead.
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	turns, heads := edge.NewSemaphore(1, 1), 0
	takeTurn := func() func() {
		release, err := turns.Acquire(cancelled, &edge.Request{})
		require.NoError(t, err, "the turn is free")
		return release
	}
	backend := headHook{Backend: w.backend}
	get := func(ctx context.Context, a *access.Authorizer, key string) error {
		req := &edge.Request{Request: &route.Request{Op: route.GetObject, Bucket: "bkt", Key: key}}
		req.Principal.Anonymous = true
		_, err := a.Authorize(ctx, req)
		return err
	}
	a, err := access.New(access.Config{Backend: &backend, Directory: w.target.Directory, Region: "us-east-1", Turns: turns})
	require.NoError(t, err)
	costly := strings.Repeat("a", 1000)

	backend.before = func() { heads++; takeTurn()() }
	require.NoError(t, get(t.Context(), a, costly))
	require.Equal(t, 1, heads, "the tags were read without the turn")

	backend.before = func() {}
	defer takeTurn()()
	require.NoError(t, get(t.Context(), a, "cheap"))
	require.True(t, s3err.Is(get(cancelled, a, costly), s3err.SlowDown))
}
