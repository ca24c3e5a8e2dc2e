package operator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/base/polled"
	"catena/objectd/fsck"
)

type unresponsiveStores struct{}

func (unresponsiveStores) Map() *chain.Map {
	return &chain.Map{Tablets: []chain.Tablet{{}}, Stores: []chain.Store{{State: chain.StoreLive}}}
}

func (unresponsiveStores) Examine(ctx context.Context, _ fsck.Request) (fsck.Reply, error) {
	<-ctx.Done()
	return fsck.Reply{}, ctx.Err()
}

func TestAnFsckRunsOnlyWhileItIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it fails if the check is still running at the end
		check, err := fsck.New(fsck.Config{Cluster: unresponsiveStores{}})
		require.NoError(t, err)
		jobs := newFsckJobs()
		id, err := jobs.Start(context.Background(), check, func(ctx context.Context) { check.Run(ctx) })
		require.NoError(t, err)
		for range 2 * jobs.Expiry / jobs.Wait {
			_, isDone, err := jobs.Poll(t.Context(), id)
			require.NoError(t, err)
			require.False(t, isDone)
		}
		time.Sleep(jobs.Expiry)
		_, _, err = jobs.Poll(t.Context(), id)
		require.ErrorIs(t, err, polled.ErrUnknown)
	})
}
