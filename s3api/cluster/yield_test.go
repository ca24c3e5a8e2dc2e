package cluster_test

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
)

func TestLongDeletionsYield(t *testing.T) {
	f, yields := newFixture(t), 0
	yielding := objects.WithYield(ctx, func(context.Context) error { yields++; return nil })
	require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
	_, err := f.DeleteMany(yielding, "b", slices.Repeat([]objects.Delete{{Bucket: "b", Key: "k"}}, 10))
	require.NoError(t, err)
	require.Equal(t, 10, yields, "once for each command")

	_, err = f.CreateBucket(ctx, objects.Bucket{Name: "empty", Owner: "me"})
	require.NoError(t, err)
	preempted := objects.WithYield(ctx, func(context.Context) error { return context.Canceled })
	require.Error(t, f.DeleteBucket(preempted, "empty"))
	require.NoError(t, f.DeleteBucket(ctx, "empty"))
}
