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

func TestBucketsSplitAfterDeletedOnesHaveReachedTheLimit(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		limits := state.DefaultLimits()
		limits.SplitBytes = 64 << 10
		ctx, c := t.Context(), build(t, Config{Disks: 1, Tablets: 1, DataChains: 1, Inline: 64 << 10, Limits: &limits})
		require.NoError(t, c.Start(ctx))
		p := c.Process()
		require.NoError(t, p.WaitServing(ctx))
		for n, limit := 0, p.Masters.Backup().TabletLimit(); len(p.Map().Tablets) < limit*9/8; n++ {
			bucket, before := fmt.Sprint("bucket", n), len(p.Map().Tablets)
			_, err := p.Backend.CreateBucket(ctx, objects.Bucket{Name: bucket})
			require.NoError(t, err)
			for i := range 64 {
				_, err := p.Put(ctx, bucket, numberedKey(i), Content(1, 60<<10), objects.Condition{})
				require.NoError(t, err)
			}
			time.Sleep(3 * time.Minute)
			require.Greater(t, len(p.Map().Tablets), before, "%+v", p.Masters.Status().Notable)
			for i := range 64 {
				_, err := p.Backend.Delete(ctx, objects.Delete{Bucket: bucket, Key: numberedKey(i)})
				require.NoError(t, err)
			}
			require.NoError(t, p.Backend.DeleteBucket(ctx, bucket))
			time.Sleep(time.Minute)
		}
		require.NoError(t, errors.Join(c.Stop(), c.Close()))
	})
}
