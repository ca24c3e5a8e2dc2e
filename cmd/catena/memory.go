package main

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

// Between two collections, the heap grows by 50 % of its live data, plus 32 MiB. A large heap consists mostly of bodies,
// which cost the collector little. A small one would be collected dozens of times a second without the constant part.
// The ballast provides that: the collector counts it as live data, but it is never written, so it takes no memory.
const (
	gcPercent    = 50
	ballastBytes = 64 << 20
)

// addMemoryLimit sets the pace of the garbage collector, and makes it run more often near the target. With GOMEMLIMIT,
// it changes nothing. GOGC replaces only gcPercent.
func addMemoryLimit(group *lifecycle.Group, c config.Config) {
	if debug.SetMemoryLimit(-1) != math.MaxInt64 {
		return
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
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

// followHeap keeps the limit up to date, and the ballast alive.
func followHeap(ctx context.Context, target int64) {
	ballast := make([]byte, ballastBytes)
	defer runtime.KeepAlive(ballast)
	t := time.NewTicker(5 * time.Second)
	defer t.Stop()
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		metrics.Read(live)
		debug.SetMemoryLimit(limitFor(int64(live[0].Value.Uint64()), target))
	}
}

// limitFor raises the limit while most of the target is in use. The stores' metadata of many millions
// of chunks can exceed the target, and the collector would then run all the time. There is always a
// limit, because clients can use much memory too.
func limitFor(live, target int64) int64 { return max(target, live+live/3) }
