package torture

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/census"
	"catena/cmd/internal/rig/process/harness"
)

// idlePeriod outlasts the minute for which a gateway keeps idle connections and the lanes of changes.
const idlePeriod = 65 * time.Second

// The growth between two quiet points that is no leak.
const (
	// indexPerStore is the limit of a store's two memtables and its cache. The survivor keeps those of its failed store.
	indexPerStore = 36 << 20
	// entriesPerTablet is the log that a replica keeps in memory for a returning neighbour. A host has one replica of most tablets.
	// The limit of 1 MiB counts the lengths of the entries, and the allocator rounds those up.
	entriesPerTablet = 1<<20 + 1<<18
	// heapSlack and heapPerTablet apply to heapParts.rest. The new store of the survivor alone takes 3 MiB for its log.
	heapSlack, heapPerTablet = 9 << 20, 128 << 10
	// watchersPerTablet wait for events and for changes to replicate. They run at the tablet's tail, so a host may have none or all.
	watchersPerTablet = 2
	// maxIdleWorkers is the sum of the limits of a node's three pools. They fill with the peaks of the load.
	maxIdleWorkers = 3 * 64
	// goroutineSlack applies to goroutineParts.rest. It covers tasks that move between hosts.
	goroutineSlack = 64
	fileSlack      = 12
)

// footprint has the figures of a node at a quiet point.
type footprint struct {
	harness.Footprint
	node string
	// The disks and the replicas are the node's. The tablets and the chains are those of its cluster.
	disks, replicas, tablets, chains int
}

func (f footprint) String() string {
	return fmt.Sprintf("%s; %s; %d open files, %d replicas, %d tablets, %d chains",
		divideHeap(f.Heap), divideGoroutines(f.Goroutines), f.Files, f.replicas, f.tablets, f.chains)
}

// goroutineParts divides the goroutines. The first three come and go with the node's roles and its load, so they have limits of their own.
type goroutineParts struct{ replicas, watchers, idle, rest int }

var (
	replicaFunctions = regexp.MustCompile(`objectd\.\(\*(actor|auditor)\)\.run`)
	watcherFunctions = regexp.MustCompile(`pump\.\(\*watcher\)\.run`)
)

func divideGoroutines(all census.Goroutines) (p goroutineParts) {
	for functions, count := range all {
		switch {
		case replicaFunctions.MatchString(functions):
			p.replicas += count
		case watcherFunctions.MatchString(functions):
			p.watchers += count
		case strings.HasPrefix(functions, "workers.(*Pool).loop"):
			p.idle += count
		default:
			p.rest += count
		}
	}
	return p
}

func (p goroutineParts) String() string {
	return fmt.Sprintf("%d goroutines for replicas, %d that watch tablets, %d idle and %d besides", p.replicas, p.watchers, p.idle, p.rest)
}

// heapParts divides a heap. The first three fill slowly up to fixed limits, so their growth would hide a leak in the rest.
type heapParts struct{ memtables, blocks, entries, rest int64 }

// entryAllocators matches the functions that allocate the bytes of log entries.
var entryAllocators = regexp.MustCompile(`frameReader|encodeRows|evaluateNew|storeAsIs|cloneEntry|appendEntries|logScan`)

func divideHeap(heap census.Heap) (p heapParts) {
	for functions, bytes := range heap {
		switch {
		case strings.Contains(functions, "newMemTable"):
			p.memtables += bytes
		case strings.HasPrefix(functions, "manual.New < cache."):
			p.blocks += bytes
		case entryAllocators.MatchString(functions):
			p.entries += bytes
		default:
			p.rest += bytes
		}
	}
	return p
}

func (p heapParts) String() string {
	const mib = 1 << 20
	return fmt.Sprintf("a heap of %d MiB in memtables, %d in cached blocks, %d in log entries and %.1f besides",
		p.memtables/mib, p.blocks/mib, p.entries/mib, float64(p.rest)/mib)
}

// measure returns a footprint for each node.
func (t *trial) measure(ctx context.Context, nodes ...*harness.Node) ([]footprint, error) {
	t.cluster.CloseIdleConnections()
	all := make([]footprint, len(nodes))
	var group errgroup.Group
	for i, n := range nodes {
		group.Go(func() error {
			f, err := n.Footprint(ctx, idlePeriod)
			if err != nil {
				return err
			}
			st, err := adminapi.OpStatus.Call(ctx, n.Admin(), nil)
			if err != nil {
				return err
			}
			all[i] = footprint{Footprint: f, node: n.Name, disks: len(n.Disks), tablets: st.Tablets, chains: st.Chains}
			for _, store := range st.Stores {
				if store.Node == st.Node {
					all[i].replicas += store.Replicas
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for _, f := range all {
		t.logf("  %s has %s", f.node, f)
	}
	return all, nil
}

// checkGrowth returns an error if a process has grown, or has not lived from one quiet point to the other.
func checkGrowth(before, after []footprint) error {
	var errs []error
	for i, was := range before {
		now := after[i]
		switch {
		case now.Pid != was.Pid:
			errs = append(errs, fmt.Errorf("torture: %s has restarted, which hides its leaks", now.node))
		case hasHeapGrown(was, now), haveGoroutinesGrown(was, now), now.Files > was.Files+fileSlack:
			errs = append(errs, fmt.Errorf("torture: %s has grown from %s to %s", now.node, was, now))
		}
	}
	return errors.Join(errs...)
}

func hasHeapGrown(was, now footprint) bool {
	heap := divideHeap(now.Heap)
	maxRest := divideHeap(was.Heap).rest + int64(heapSlack+heapPerTablet*(now.tablets-was.tablets))
	return heap.rest > maxRest ||
		heap.memtables+heap.blocks > int64(indexPerStore*(now.disks+1)) ||
		heap.entries > int64(entriesPerTablet*now.tablets)
}

func haveGoroutinesGrown(was, now footprint) bool {
	goroutines := divideGoroutines(now.Goroutines)
	return goroutines.rest > divideGoroutines(was.Goroutines).rest+goroutineSlack ||
		goroutines.replicas > now.replicas+now.chains || // a node audits also the chains of which it is no member
		goroutines.watchers > watchersPerTablet*now.tablets ||
		goroutines.idle > maxIdleWorkers
}
