package operator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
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
		var jobs fsckJobs
		id, err := jobs.begin(context.Background(), check)
		require.NoError(t, err)
		for range 2 * fsckIdle / fsckWait {
			_, isDone, err := jobs.await(id)
			require.NoError(t, err)
			require.False(t, isDone)
		}
		time.Sleep(fsckIdle)
		_, _, err = jobs.await(id)
		require.ErrorContains(t, err, "begin a new one")
	})
}
