package pump

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/base/clock"
	"catena/objectd"
	"catena/objectd/client"
	"catena/objectd/vfs"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

type silentMaster struct{}

func (silentMaster) Report(chain.Report)                        {}
func (silentMaster) StoreAlive(chain.StoreID, objectd.DiskInfo) {}
func (silentMaster) StoreStarved(chain.StoreID, string)         {}
func (silentMaster) StoreFailed(chain.StoreID, error)           {}

// onDisk returns a gateway with the bucket "b", and a Config for its only tablet, which is on one real store.
func onDisk(b *testing.B, handle Handler) (*cluster.Cluster, Config) {
	store := chain.StoreID{1}
	node, err := objectd.Start(objectd.Config{
		Master: silentMaster{}, Clock: clock.System{}, Disks: []objectd.DiskConfig{{ID: store, Incarnation: 1, FS: vfs.NewOS(), Dir: b.TempDir() + "/store"}},
	})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, node.Stop()) })
	members := []chain.ReplicaID{{Store: store, Incarnation: 1}}
	m := &chain.Map{
		Version: 1, Feature: chain.FeatureChanges, Tablets: []chain.Tablet{{ID: 1, Chain: 1, Generation: 1}},
		Chains: map[chain.ChainID]chain.Config{1: {
			Chain: 1, Kind: chain.KindIndex, Epoch: chain.Epoch{N: 1}, Factor: 1, MinAck: 1, Serving: members, Settled: members, Recoverable: members,
		}},
	}
	node.SetMap(m)
	index, err := client.New(client.Config{Node: node})
	require.NoError(b, err)
	b.Cleanup(index.Close)
	c, err := cluster.New(cluster.Config{Index: index, Chunks: noChunks{}})
	require.NoError(b, err)
	_, err = c.CreateBucket(b.Context(), objects.Bucket{Name: "b", Versioning: objects.VersioningEnabled})
	require.NoError(b, err)
	route := func(*tablet.Feed) (Route, bool) { return Route{Handle: handle, Parallel: 16}, true }
	return c, Config{Store: c, Tablets: func() []chain.Tablet { return m.Tablets }, Route: route}
}

type noChunks struct{ cluster.Chunks }

func awaitEmpty(b *testing.B, c *cluster.Cluster, each func()) {
	for ; ; time.Sleep(50 * time.Millisecond) {
		each()
		all, err := c.Backlogs(b.Context(), "b")
		require.NoError(b, err)
		if len(all) == 0 || all[0].Rows == 0 {
			return
		}
	}
}

// BenchmarkDrain delivers a backlog of b.N rows. Run it with -benchtime 1000000x.
func BenchmarkDrain(b *testing.B) {
	var handled atomic.Int64
	c, cfg := onDisk(b, func(context.Context, *tablet.Feed, []tablet.Change) []error { handled.Add(1); return nil })
	subscribe(b, c, "hook")
	began := time.Now()
	for n := 0; n < b.N; n += tablet.MaxDeleteKeys {
		addMarkers(b, c, fmt.Sprintf("%08d/", n), min(tablet.MaxDeleteKeys, b.N-n))
	}
	written := float64(b.N) / time.Since(began).Seconds()
	var stats runtime.MemStats
	var peak uint64
	b.ResetTimer()
	start(b, cfg)
	awaitEmpty(b, c, func() { runtime.ReadMemStats(&stats); peak = max(peak, stats.HeapInuse) })
	require.EqualValues(b, b.N, handled.Load())
	b.ReportMetric(written, "written/s")
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "drained/s")
	b.ReportMetric(float64(peak>>20), "heap-MiB")
}

// BenchmarkPut writes empty objects, and measures the time from the head's evaluation to the handler.
func BenchmarkPut(b *testing.B) {
	for _, writers := range []int{1, 32} {
		for _, isSubscribed := range []bool{false, true} {
			b.Run(fmt.Sprintf("writers=%d/subscribed=%t", writers, isSubscribed), func(b *testing.B) { benchmarkPut(b, writers, isSubscribed) })
		}
	}
}

func benchmarkPut(b *testing.B, writers int, isSubscribed bool) {
	var handled, written atomic.Int64
	delays := make([]int64, b.N)
	c, cfg := onDisk(b, func(_ context.Context, _ *tablet.Feed, changes []tablet.Change) []error {
		delays[handled.Add(1)-1] = time.Now().UnixMilli() - changes[0].Time
		return nil
	})
	if isSubscribed {
		subscribe(b, c, "hook")
	}
	start(b, cfg)
	b.ResetTimer()
	var writing sync.WaitGroup
	for range writers {
		writing.Go(func() {
			for n := written.Add(1); n <= int64(b.N); n = written.Add(1) {
				if _, err := c.Put(b.Context(), objects.Put{Bucket: "b", Key: fmt.Sprint(n)}, emptyBody{}); err != nil {
					b.Error(err)
				}
			}
		})
	}
	writing.Wait()
	b.StopTimer()
	awaitEmpty(b, c, func() {})
	slices.Sort(delays)
	b.ReportMetric(float64(delays[b.N/2]), "median-ms")
}
