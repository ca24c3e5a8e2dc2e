package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/node/census"
)

// Footprint is what an idle process holds.
type Footprint struct {
	Pid int
	// Heap is the live heap. Unlike the resident memory, it does not depend on earlier peaks.
	Heap       census.Heap
	Goroutines int
	// Files omits one descriptor for each file that still exists, because segments and tables multiply with the data.
	Files int
}

// Footprint returns the daemon's lowest counts in a period, and its heap afterwards.
func (n *Node) Footprint(ctx context.Context, period time.Duration) (Footprint, error) {
	p, err := n.running()
	if err != nil {
		return Footprint{}, err
	}
	low := Footprint{Pid: p.Pid(), Goroutines: math.MaxInt, Files: math.MaxInt}
	for began := time.Now(); time.Since(began) < period && retry.Pause(ctx, time.Second); {
		goroutines, goroutinesErr := p.Metric(ctx, "go_goroutines")
		files, filesErr := countFiles(p.Pid())
		if err := errors.Join(goroutinesErr, filesErr); err != nil {
			return Footprint{}, fmt.Errorf("harness: footprint of %s: %w", n.Name, err)
		}
		low.Goroutines = min(low.Goroutines, int(goroutines))
		low.Files = min(low.Files, files)
	}
	low.Heap, err = n.Heap(ctx)
	return low, err
}

// Heap returns the daemon's live heap, and appends it to a log. The binary needs the build tag CensusTag.
func (n *Node) Heap(ctx context.Context) (heap census.Heap, err error) {
	p, err := n.running()
	if err != nil {
		return nil, err
	}
	code, body, err := p.AdminGet(ctx, census.HeapPath)
	if err != nil {
		return nil, err
	}
	if code != http.StatusOK {
		return nil, fmt.Errorf("harness: read the heap of %s, which needs the build tag %s: status %d", n.Name, CensusTag, code)
	}
	log, err := n.c.openLog(n.Name + "-heap")
	if err != nil {
		return nil, err
	}
	_, err = log.WriteString(body)
	return heap, errors.Join(err, log.Close(), json.Unmarshal([]byte(body), &heap))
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
