package fsck

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestObjectsWithoutABucket(t *testing.T) {
	withFixture(t, func(f *fixture) {
		run := func(buckets map[string]chain.BucketID, meanwhile func()) []string {
			c := f.check(maxLimit, 0)
			c.cfg.Buckets = func(context.Context) (map[string]chain.BucketID, error) { meanwhile(); return buckets, nil }
			return summary(c.Run(f.t.Context()).Findings)
		}
		require.Empty(f.t, run(map[string]chain.BucketID{"name": bucket}, func() {}))
		require.Equal(f.t, []string{"no_bucket a [2]"}, run(nil, func() {}))
		require.Empty(f.t, run(nil, func() { f.install(nil, 0, 1, 2) }), "the bucket was emptied and deleted during the check")
	})
}
