package server

import (
	"cmp"
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"catena/cmd/internal/config"
	"catena/cmd/internal/lifecycle"
	"catena/objectd/store"
	"catena/s3api/cluster"
)

// otherMemory covers what has no setting: voters, XML documents, connections, and frames on
// their way between replicas.
const otherMemory = 192 << 20

// cacheUsesMalloc is set if the stores' cache is not part of Go's heap.
var cacheUsesMalloc bool

// memoryTarget returns the memory that the process needs when all budgets are used up.
func memoryTarget(c config.Config) int64 {
	return otherMemory + int64(c.BodyMemory) + int64(c.ResponseMemory) + int64(c.MaxRequests)*cluster.SmallFrame + cacheMemory(c)
}

// minIndexCache is the index cache that each store has by default, however small the machine is.
const minIndexCache = 32 << 20

func cacheMemory(c config.Config) int64 {
	return store.CacheBytes(len(c.Dirs), cmp.Or(int64(c.IndexCache), minIndexCache))
}

// extraCache returns how far the cache may grow beyond cacheMemory. It is not part of memoryTarget, because only millions of
// keys fill it, and limitFor then raises the limit.
func extraCache(c config.Config, available int64) int64 {
	if c.IndexCache != 0 {
		return 0
	}
	return max(0, min(available/8-int64(len(c.Dirs))*minIndexCache, (available-memoryTarget(c))/2))
}

// availableMemory returns the least of the machine's memory, the cgroup's limit and GOMEMLIMIT, or 0 if it is unknown.
func availableMemory() int64 {
	available, _ := memlimit.FromSystem()
	if limit, err := memlimit.FromCgroup(); err == nil {
		available = min(available, limit)
	}
	if limit := os.Getenv("GOMEMLIMIT"); limit != "" && limit != "off" {
		return min(int64(available), debug.SetMemoryLimit(-1))
	}
	return int64(available)
}

// Between two collections, the heap grows by the sum of three parts, as far as the memory limit allows:
//   - 50 % of its live data. A large heap consists mostly of bodies, which cost the collector little.
//   - 32 MiB, because a small heap would be collected dozens of times a second. The ballast provides that: the collector
//     counts it as live data, but it is never written, so it takes no memory.
//   - Eight times the data with pointers, up to 256 MiB. Each collection scans that data, such as all users and policies.
//     Without this part, each request would cost more as it grows.
const (
	gcPercent    = 50
	ballastBytes = 64 << 20
	scanFactor   = 8
	maxScanRoom  = 256 << 20
)

// addMemoryLimit sets the pace of the garbage collector, and makes it run more often near the target. With GOMEMLIMIT,
// it changes nothing. GOGC replaces only percentFor.
func addMemoryLimit(group *lifecycle.Group, c config.Config) {
	if debug.SetMemoryLimit(-1) != math.MaxInt64 {
		return
	}
	if os.Getenv("GOGC") == "" {
		paceCollector(0)
	}
	target := memoryTarget(c) + ballastBytes
	if cacheUsesMalloc {
		target -= cacheMemory(c)
	}
	debug.SetMemoryLimit(target)
	ctx, cancel := context.WithCancel(context.Background())
	group.Add(lifecycle.Part{
		Name:  "memory limit",
		Start: func(context.Context) error { go followHeap(ctx, target); return nil },
		Stop:  func(context.Context) error { cancel(); return nil },
	})
}

// percentFor returns the growth of the heap between two collections, in percent of its live data.
func percentFor(live, scannable int64) int {
	return gcPercent + int(100*min(scanFactor*scannable, maxScanRoom)/max(live, ballastBytes))
}

// paceCollector sets the collector's percentage now and after each collection. At any later time, the runtime would count garbage
// as scannable too.
func paceCollector(previous int) {
	percent := percentFor(readBytes("/gc/heap/live:bytes"), readBytes("/gc/scan/heap:bytes"))
	if percent != previous {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(new(*byte), paceCollector, percent)
}

func readBytes(metric string) int64 {
	samples := []metrics.Sample{{Name: metric}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64())
}

// followHeap keeps the limit up to date, and the ballast alive.
func followHeap(ctx context.Context, target int64) {
	ballast := make([]byte, ballastBytes)
	defer runtime.KeepAlive(ballast)
	t := time.NewTicker(5 * time.Second)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		debug.SetMemoryLimit(limitFor(readBytes("/gc/heap/live:bytes"), target))
	}
}

// limitFor raises the limit while most of the target is in use. The stores' metadata of many millions
// of chunks can exceed the target, and the collector would then run all the time. There is always a
// limit, because clients can use much memory too.
func limitFor(live, target int64) int64 { return max(target, live+live/3) }
