package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/objectd/fsck"
)

type partlyCheckedCluster struct{ admin.Cluster }

func (partlyCheckedCluster) Fsck(_ context.Context, in admin.FsckRequest) (admin.Fsck, error) {
	return admin.Fsck{Job: "j", Done: in.Job == "j", Unchecked: []string{"chain 3: \x1bno answer"}}, nil
}

func TestAnIncompleteFsckFails(t *testing.T) {
	code, out, _ := command(t, operatorEnv(listen(t, partlyCheckedCluster{}, operatorKeys(), "")), "fsck")
	require.Equal(t, exitFailed, code)
	require.Contains(t, out, "not checked: chain 3: ?no answer")
	require.NotContains(t, out, "findings: none")
}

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
