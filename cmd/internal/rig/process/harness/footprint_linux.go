package harness

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"catena/chain/transport/retry"
)

// Footprint is what an idle process holds.
type Footprint struct {
	Pid int
	// HeapMiB is the heap after a collection. Unlike the resident memory, it does not depend on earlier peaks.
	HeapMiB    int
	Goroutines int
	// Files omits one descriptor for each file that still exists, because segments and tables multiply with the data.
	Files int
}

func (f Footprint) String() string {
	return fmt.Sprintf("%d MiB of heap, %d goroutines, %d open files", f.HeapMiB, f.Goroutines, f.Files)
}

// Footprint returns the lowest figures of the daemon in a period. It extends the period to two collections, which empty the pools of buffers.
func (n *Node) Footprint(ctx context.Context, period time.Duration) (Footprint, error) {
	const collections = "go_gc_duration_seconds_count"
	p, err := n.running()
	if err != nil {
		return Footprint{}, err
	}
	first, err := p.Metric(ctx, collections)
	if err != nil {
		return Footprint{}, err
	}
	low := Footprint{Pid: p.Pid(), HeapMiB: math.MaxInt, Goroutines: math.MaxInt, Files: math.MaxInt}
	for began := time.Now(); retry.Pause(ctx, 300*time.Millisecond); {
		count, countErr := p.Metric(ctx, collections)
		heap, heapErr := p.Metric(ctx, "go_memstats_heap_alloc_bytes")
		goroutines, goroutinesErr := p.Metric(ctx, "go_goroutines")
		files, filesErr := countFiles(p.Pid())
		err := errors.Join(countErr, heapErr, goroutinesErr, filesErr)
		if err != nil {
			return Footprint{}, fmt.Errorf("harness: footprint of %s: %w", n.Name, err)
		}
		low.HeapMiB = min(low.HeapMiB, int(heap)>>20)
		low.Goroutines = min(low.Goroutines, int(goroutines))
		low.Files = min(low.Files, files)
		if count >= first+2 && time.Since(began) > period {
			return low, nil
		}
	}
	return Footprint{}, ctx.Err()
}

// countFiles returns Footprint.Files.
func countFiles(pid int) (int, error) {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	descriptors, err := os.ReadDir(dir)
	existing := map[string]bool{}
	for _, d := range descriptors {
		path, err := filepath.EvalSymlinks(filepath.Join(dir, d.Name()))
		if err == nil {
			existing[path] = true
		}
	}
	return len(descriptors) - len(existing), err
}
