package clustersim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/chain/tablet"
)

// Regression: each split under ascending keys left a tablet behind that kept 90 seconds of op rows.
func TestIdleTabletDeletesItsOpRows(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx, c := testContext(t), build(t, Config{Tablets: 1, DataChains: 1})
		_, w := startCluster(t, c, 1)
		for range 1000 {
			require.NoError(t, putSmall(ctx, c.Process(), w.Bucket(), "k"))
		}
		before := runFsck(t, c.Process()).Rows
		time.Sleep(tablet.Window*time.Millisecond + time.Second)
		require.LessOrEqual(t, runFsck(t, c.Process()).Rows, before-990)
		require.NoError(t, putSmall(ctx, c.Process(), w.Bucket(), "k"))
		require.NoError(t, c.Stop())
	})
}
