package clustersim

import (
	"context"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// The chunks of a deleted object are kept for readers for 15 minutes. Then every replica frees
// them.
func TestChunksOfADeletedObjectAreRemoved(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, _ []byte) {
		p, deleted := c.Process(), time.Now()
		_, err := p.Backend.Delete(ctx, objects.Delete{Bucket: "ledger", Key: "k"})
		require.NoError(t, err)
		require.NoError(t, waitUntil(ctx, "no chunks are left", func() error {
			if chunks, _, _ := sumStats(p); chunks > 0 {
				sleepAligned(ctx, time.Second)
				return errNotYet
			}
			return nil
		}))
		require.InDelta(t, 15*time.Minute, time.Since(deleted), float64(2*time.Minute))
	})
}
