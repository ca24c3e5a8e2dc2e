package server

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/node/config"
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

// machineMemory returns the lesser of the machine's memory and the cgroup's limit, or 0 if it is unknown.
func machineMemory() int64 {
	total, _ := memlimit.FromSystem()
	if limit, err := memlimit.FromCgroup(); err == nil {
		total = min(total, limit)
	}
	return int64(total)
}

// availableMemory is like machineMemory, but also obeys GOMEMLIMIT.
func availableMemory() int64 {
	if limit := os.Getenv("GOMEMLIMIT"); limit != "" && limit != "off" {
		return min(machineMemory(), debug.SetMemoryLimit(-1))
	}
	return machineMemory()
}

// memoryCeiling returns how much of machineMemory the heap may take. The rest is for the program's code, sockets and the page cache,
// and for what is allocated during a collection.
func memoryCeiling(total int64) int64 {
	if total == 0 {
		return math.MaxInt64 / 2
	}
	return max(total-total/8-48<<20, total/2)
}

// minBudgets is about what a server needs with the smallest budgets, besides the write buffers of its stores.
const minBudgets = 128 << 20

// fitBudgets returns the settings for a machine or container with this much memory. If memoryTarget does not fit, all budgets that
// are not set shrink by the same factor.
func fitBudgets(log *slog.Logger, l config.Loaded, total int64) config.Config {
	c, writeBuffers := l.Config, store.CacheBytes(len(l.Dirs), 0)
	have, want := memoryCeiling(total)-writeBuffers, memoryTarget(c)-writeBuffers
	if have >= want {
		return c
	}
	shrink := func(name string, value, least, unit int64) int64 {
		if l.IsSet(name) {
			return value
		}
		return max(value/unit*have/want, least) * unit
	}
	c.BodyMemory = input.Size(shrink("body-memory", int64(c.BodyMemory), 32, 1<<20))
	c.ResponseMemory = input.Size(shrink("response-memory", int64(c.ResponseMemory), 8, 1<<20))
	c.IndexCache = input.Size(shrink("index-cache", cmp.Or(int64(c.IndexCache), minIndexCache), 4, 1<<20))
	c.MaxRequests = int(shrink("max-requests", int64(c.MaxRequests), 128, 1))
	c.MaxConnections = int(shrink("max-connections", int64(c.MaxConnections), int64(min(c.MaxConnections, 2*c.MaxRequests)), 1))
	log.Info("budgets reduced to fit the memory limit", "limit", input.Size(total).String(), "body_memory", c.BodyMemory.String(),
		"response_memory", c.ResponseMemory.String(), "index_cache", c.IndexCache.String(), "max_requests", c.MaxRequests, "max_connections", c.MaxConnections)
	if have < minBudgets {
		log.Warn("memory limit too low: the kernel may kill the server under load; allow 256 MiB, and 64 MiB for each further directory", "directories", len(c.Dirs))
	}
	return c
}

// Between two collections, the heap grows by the sum of three parts, as far as the memory limit allows:
//   - 50 % of its live data. A large heap consists mostly of bodies, which cost the collector little.
//   - 32 MiB, because a small heap would be collected dozens of times a second.
//   - Eight times the data with pointers, up to 256 MiB. Each collection scans that data, such as all users and policies.
//     Without this part, each request would cost more as it grows.
const (
	gcPercent   = 50
	fixedRoom   = 32 << 20
	scanFactor  = 8
	maxScanRoom = 256 << 20
)

// addMemoryLimit sets the pace of the garbage collector, and makes it run more often near the target. With GOMEMLIMIT,
// it changes nothing. GOGC replaces only percentFor.
func addMemoryLimit(group *rungroup.Group, c config.Config) {
	if debug.SetMemoryLimit(-1) != math.MaxInt64 {
		return
	}
	if os.Getenv("GOGC") == "" {
		paceCollector(0)
	}
	target, ceiling := memoryTarget(c), memoryCeiling(machineMemory())
	if cacheUsesMalloc {
		target, ceiling = target-cacheMemory(c), max(ceiling-cacheMemory(c), ceiling/4)
	}
	debug.SetMemoryLimit(limitFor(0, target, ceiling))
	ctx, cancel := context.WithCancel(context.Background())
	group.Add(rungroup.Part{
		Name:  "memory limit",
		Start: func(context.Context) error { go followHeap(ctx, target, ceiling); return nil },
		Stop:  func(context.Context) error { cancel(); return nil },
	})
}

// percentFor returns the growth of the heap between two collections, in percent of its live data.
func percentFor(live, scannable int64) int {
	const minHeap = 4 << 20 // the runtime applies the percentage to at least this
	return gcPercent + int(100*(fixedRoom+min(scanFactor*scannable, maxScanRoom))/max(live, minHeap))
}

// paceCollector sets the collector's percentage now and after each collection. At any later time, the runtime would count garbage
// as scannable too.
func paceCollector(previous int) {
	live := readBytes("/gc/heap/live:bytes") + readBytes("/gc/scan/stack:bytes") // the percentage applies to stacks too
	percent := percentFor(live, readBytes("/gc/scan/heap:bytes"))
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

// followHeap keeps the limit up to date, and returns the garbage of an idle process to the system.
func followHeap(ctx context.Context, target, ceiling int64) {
	t := time.NewTicker(5 * time.Second)
	defer t.Stop()
	for allocated := int64(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		live, before := readBytes("/gc/heap/live:bytes"), allocated
		debug.SetMemoryLimit(limitFor(live, target, ceiling))
		allocated = readBytes("/gc/heap/allocs:bytes")
		if isWasteful(allocated-before, live, readBytes("/memory/classes/heap/objects:bytes")) {
			debug.FreeOSMemory()
		}
	}
}

// isWasteful reports whether an idle process uses the room that is meant for a busy one. Its heartbeats alone would triple a small heap.
// allocated has the bytes since the last tick.
func isWasteful(allocated, live, heap int64) bool {
	return allocated < 2<<20 && heap > live+live*gcPercent/100
}

// limitFor raises the limit while most of the target is in use. The stores' metadata of many millions
// of chunks can exceed the target, and the collector would then run all the time. There is always a
// limit, because clients can use much memory too. It exceeds the ceiling only if the live data leaves no room below it.
func limitFor(live, target, ceiling int64) int64 {
	return min(max(target, live+live/3), max(ceiling, live+live/16))
}
