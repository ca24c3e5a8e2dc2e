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
	// goroutineSlack covers pools of workers, and tasks that move between hosts. A new tablet adds replicas and watchers.
	goroutineSlack, goroutinesPerTablet = 64, 3
	fileSlack                           = 12
)

// footprint has the figures of a node at a quiet point.
type footprint struct {
	harness.Footprint
	node           string
	disks, tablets int
}

func (f footprint) String() string {
	return fmt.Sprintf("%s; %d goroutines, %d open files, %d tablets", divideHeap(f.Heap), f.Goroutines, f.Files, f.tablets)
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
			all[i] = footprint{Footprint: f, node: n.Name, disks: len(n.Disks), tablets: st.Tablets}
			return err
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
		maxHeap := divideHeap(was.Heap).rest + int64(heapSlack+heapPerTablet*(now.tablets-was.tablets))
		heap, maxIndex := divideHeap(now.Heap), int64(indexPerStore*(now.disks+1))
		maxGoroutines := was.Goroutines + goroutineSlack + goroutinesPerTablet*(now.tablets-was.tablets)
		switch {
		case now.Pid != was.Pid:
			errs = append(errs, fmt.Errorf("torture: %s has restarted, which hides its leaks", now.node))
		case heap.rest > maxHeap, heap.memtables+heap.blocks > maxIndex, heap.entries > int64(entriesPerTablet*now.tablets),
			now.Goroutines > maxGoroutines, now.Files > was.Files+fileSlack:
			errs = append(errs, fmt.Errorf("torture: %s has grown from %s to %s", now.node, was, now))
		}
	}
	return errors.Join(errs...)
}
