package torture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

// idlePeriod outlasts the minute for which a gateway keeps idle connections and the lanes of changes.
const idlePeriod = 65 * time.Second

// The growth between two quiet points that is no leak.
const (
	// heapSlackPerDisk covers the cache and the two memtables of a store, in MiB.
	heapSlackPerDisk = 36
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

func (f footprint) String() string { return fmt.Sprintf("%s with %d tablets", f.Footprint, f.tablets) }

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
		maxHeap := was.HeapMiB + heapSlackPerDisk*now.disks
		maxGoroutines := was.Goroutines + goroutineSlack + goroutinesPerTablet*(now.tablets-was.tablets)
		switch {
		case now.Pid != was.Pid:
			errs = append(errs, fmt.Errorf("torture: %s has restarted, which hides its leaks", now.node))
		case now.HeapMiB > maxHeap, now.Goroutines > maxGoroutines, now.Files > was.Files+fileSlack:
			errs = append(errs, fmt.Errorf("torture: %s has grown from %s to %s", now.node, was, now))
		}
	}
	return errors.Join(errs...)
}
