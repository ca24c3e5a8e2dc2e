package clustersim

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/master/state"
	"catena/s3api/objects"
)

// Each bucket leaves its tablets behind. Their number levels off, and a bucket that is larger than the earlier ones still splits.
func TestDeletedBucketsDoNotUseUpTheTablets(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		limits := state.DefaultLimits()
		limits.SplitBytes = 64 << 10
		ctx, c := t.Context(), build(t, Config{Disks: 1, Tablets: 1, DataChains: 1, Inline: 64 << 10, Limits: &limits})
		require.NoError(t, c.Start(ctx))
		p := c.Process()
		require.NoError(t, p.WaitServing(ctx))
		buckets := 0
		fillAndDelete := func(keys int) (splits int) {
			buckets++
			bucket, before := fmt.Sprint("bucket", buckets), len(p.Map().Tablets)
			_, err := p.Backend.CreateBucket(ctx, objects.Bucket{Name: bucket})
			require.NoError(t, err)
			for i := range keys {
				_, err := p.Put(ctx, bucket, numberedKey(i), Content(1, 60<<10), objects.Condition{})
				require.NoError(t, err)
			}
			time.Sleep(3 * time.Minute)
			for i := range keys {
				_, err := p.Backend.Delete(ctx, objects.Delete{Bucket: bucket, Key: numberedKey(i)})
				require.NoError(t, err)
			}
			require.NoError(t, p.Backend.DeleteBucket(ctx, bucket))
			time.Sleep(time.Minute)
			return len(p.Map().Tablets) - before
		}
		for fillAndDelete(64) > 0 {
			require.Less(t, len(p.Map().Tablets), p.Masters.Backup().TabletLimit())
		}
		require.Positive(t, fillAndDelete(256))
		require.NoError(t, errors.Join(c.Stop(), c.Close()))
	})
}
