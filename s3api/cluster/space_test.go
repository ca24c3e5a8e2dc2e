package cluster_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
	"catena/s3api/space"
	"catena/s3api/stage"
)

// twoStores returns the stores of a chain N: the fullest is N, the other one 100+N.
func twoStores(c *cluster.Config) {
	c.StoresOf = func(id chain.ChainID) []chain.StoreID {
		return []chain.StoreID{{byte(id)}, {byte(100 + id)}}
	}
}

func nameOf(store byte) space.Store { return space.Store(chain.StoreID{store}.String()) }

// TestStoresOfAWriteAreRecorded: the server did not know them. When one store was full, it ended uploads to all.
func TestStoresOfAWriteAreRecorded(t *testing.T) {
	f := newFixture(t, twoStores)
	var small, large space.Usage
	_, err := f.Put(space.With(ctx, &small), objects.Put{Bucket: "b", Key: "small"}, newBody(noise(1, 1000)))
	require.NoError(t, err)
	require.Empty(t, small.Held(), "it has no chunks")

	want := []space.Store{space.Any}
	f.mem.SetFault(func(s clustertest.Step, on chain.ChainID, _ data.Header) (error, bool) {
		if s == clustertest.StepCreate {
			want = append(want, nameOf(byte(on)), nameOf(byte(100+on)))
		}
		return nil, false
	})
	_, err = f.Put(space.With(ctx, &large), objects.Put{Bucket: "b", Key: "large"}, newBody(noise(1, 200_000)))
	require.NoError(t, err)
	require.Len(t, want, 5)
	require.ElementsMatch(t, want, large.Held())
}

// TestTheStoreThatRefusedIsRecorded checks which store is named if a request fails because a chain is full.
func TestTheStoreThatRefusedIsRecorded(t *testing.T) {
	var cfg *cluster.Config
	f := newFixture(t, twoStores, func(c *cluster.Config) { cfg = c })
	put := func(c *cluster.Cluster, size int) space.Store {
		var usage space.Usage
		_, err := c.Put(space.With(ctx, &usage), objects.Put{Bucket: "b", Key: "k"}, newBody(noise(1, size)))
		require.Error(t, err)
		return usage.RefusedBy()
	}
	f.mem.SetFault(func(clustertest.Step, chain.ChainID, data.Header) (error, bool) {
		return &chain.Refusal{Kind: chain.RefusedFull}, false
	})
	require.Equal(t, space.Any, put(f.Cluster, 5000), "all data chains are full")
	f.mem.SetFault(func(clustertest.Step, chain.ChainID, data.Header) (error, bool) {
		return &chain.Refusal{Kind: chain.RefusedDown, Chain: 2}, false
	})
	require.Empty(t, put(f.Cluster, 5000), "the chain is down")
	cfg.Index = fullIndex{cfg.Index}
	full, err := cluster.New(*cfg)
	require.NoError(t, err)
	require.Equal(t, nameOf(fullChain), put(full, 1), "the index is full")
}

// Regression: a write that waited for space in vain named no store, so the uploads that held the space went on. Its
// wait was reported as the disks' time.
func TestAWaitForSpaceIsRecorded(t *testing.T) {
	for size, want := range map[int]space.Store{5000: space.Any, 1: nameOf(fullChain)} {
		synctest.Test(t, func(t *testing.T) {
			var cfg *cluster.Config
			f := newFixture(t, twoStores, func(c *cluster.Config) {
				cfg, c.WriteTimeout, c.CommandTimeout = c, time.Minute, time.Minute
				c.MakeRoom = func(context.Context) bool { return true }
			})
			c := f.Cluster
			f.mem.SetFault(func(clustertest.Step, chain.ChainID, data.Header) (error, bool) {
				return &chain.Refusal{Kind: chain.RefusedFull}, false
			})
			if want != space.Any {
				var err error
				cfg.Index = fullIndex{cfg.Index}
				c, err = cluster.New(*cfg)
				require.NoError(t, err)
			}
			var usage space.Usage
			var times stage.Times
			_, err := c.Put(stage.With(space.With(ctx, &usage), &times), objects.Put{Bucket: "b", Key: "k"}, newBody(noise(1, size)))
			f.kind(objects.KindSlowDown, err)
			require.Equal(t, want, usage.RefusedBy())
			require.Equal(t, stage.Times{stage.Queue: 10 * time.Second}, times)
		})
	}
}
