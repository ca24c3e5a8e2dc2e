package access_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

// callerRecorder is a Backend that records the caller of the last DeleteMany.
type callerRecorder struct {
	objects.Backend
	last atomic.Pointer[objects.Caller]
}

func (b *callerRecorder) DeleteMany(ctx context.Context, bucket string, keys []objects.Delete) ([]objects.Deleted, error) {
	b.last.Store(objects.GuardOf(ctx).Caller())
	return b.Backend.DeleteMany(ctx, bucket, keys)
}

// Regression: limits counted for access keys, so a user got a new one with each key that it created.
func TestTheCallerIsAnIdentityAndNotAKey(t *testing.T) {
	backend, _ := clustertest.NewBackend(clustertest.Config{})
	b := &callerRecorder{Backend: backend}
	w := newGateway(t, b)
	w.root.want("200", "PUT /bkt", "")
	w.root.want("204", "PUT /bkt?policy", document(allow("*", "bkt/*", everybody)))
	seenAs := func(c caller) objects.Caller {
		c.want("200", "POST /bkt?delete", deletion("key"))
		return *b.last.Load()
	}
	user := w.root.user("user")
	root, asUser := seenAs(w.root), seenAs(user)
	require.True(t, root.IsRoot)
	require.False(t, asUser.IsRoot)
	require.Equal(t, root.Account, asUser.Account)
	require.NotContains(t, []string{"", root.Identity, user.key}, asUser.Identity)
	require.Zero(t, seenAs(w.anonymous))

	// Regression: the summary of a large identity caused a panic.
	w.root.setRights("user", largeStatement(0))
	require.Equal(t, asUser, seenAs(user))
}
