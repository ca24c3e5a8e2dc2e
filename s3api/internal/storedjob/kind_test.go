package storedjob

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/s3test/model"
)

func TestOnlyTheNewestRevisionChangesAJob(t *testing.T) {
	ctx, store, kind := t.Context(), model.New(model.Config{}), Kind{Setting: "job"}
	_, err := store.CreateBucket(ctx, objects.Bucket{Name: "b"})
	require.NoError(t, err)
	load := func(want string) uint64 {
		var job string
		rev, err := kind.Load(ctx, store, "b", &job)
		require.NoError(t, err)
		require.Equal(t, want, job)
		return rev
	}
	require.NoError(t, kind.Save(ctx, store, "b", load(""), "first"))
	stale := load("first")
	require.NoError(t, kind.Save(ctx, store, "b", stale, "second"))
	require.True(t, IsLost(kind.Save(ctx, store, "b", stale, "late")))
	require.True(t, IsLost(kind.Finish(ctx, store, "b", stale)))
	require.NoError(t, kind.Finish(ctx, store, "b", load("second")))

	require.NoError(t, kind.Save(ctx, store, "b", load(""), "third"))
	cancelled := load("third")
	require.NoError(t, kind.Cancel(ctx, store, "b"))
	require.True(t, IsLost(kind.Save(ctx, store, "b", cancelled, "late")))
}

func TestRunEachContinuesAfterFailuresAndLogsOnlyRealOnes(t *testing.T) {
	results := map[string]error{"a": errors.New("broken"), "b": &objects.Error{Kind: objects.KindConflict}}
	var log strings.Builder
	var order []string
	RunEach(t.Context(), map[string]uint64{"c": 1, "b": 2, "a": 3}, slog.New(slog.NewTextHandler(&log, nil)), "failed", func(bucket string) error {
		order = append(order, bucket)
		return results[bucket]
	})
	require.Equal(t, []string{"a", "b", "c"}, order)
	require.Contains(t, log.String(), "bucket=a err=broken")
	require.NotContains(t, log.String(), "bucket=b")
}
