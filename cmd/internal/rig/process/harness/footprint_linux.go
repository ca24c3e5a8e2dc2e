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
	Goroutines census.Goroutines
	// Files omits one descriptor for each file that still exists, because segments and tables multiply with the data.
	Files int
}

// Footprint returns the daemon's lowest counts in a period, and its heap afterwards. It appends the goroutines to a log.
func (n *Node) Footprint(ctx context.Context, period time.Duration) (Footprint, error) {
	p, err := n.running()
	if err != nil {
		return Footprint{}, err
	}
	low := Footprint{Pid: p.Pid(), Files: math.MaxInt}
	for began := time.Now(); time.Since(began) < period && retry.Pause(ctx, time.Second); {
		var goroutines census.Goroutines
		goroutinesErr := n.readCensus(ctx, census.GoroutinesPath, &goroutines)
		files, filesErr := countFiles(p.Pid())
		if err := errors.Join(goroutinesErr, filesErr); err != nil {
			return Footprint{}, fmt.Errorf("harness: footprint of %s: %w", n.Name, err)
		}
		if low.Goroutines == nil || goroutines.Total() < low.Goroutines.Total() {
			low.Goroutines = goroutines
		}
		low.Files = min(low.Files, files)
	}
	if err := n.appendToLog("goroutines", low.Goroutines); err != nil {
		return Footprint{}, err
	}
	low.Heap, err = n.Heap(ctx)
	return low, err
}

// Heap returns the daemon's live heap, and appends it to a log.
func (n *Node) Heap(ctx context.Context) (heap census.Heap, err error) {
	if err := n.readCensus(ctx, census.HeapPath, &heap); err != nil {
		return nil, err
	}
	return heap, n.appendToLog("heap", heap)
}

// readCensus decodes the JSON at a path of package census. The binary needs the build tag CensusTag.
func (n *Node) readCensus(ctx context.Context, path string, into any) error {
	p, err := n.running()
	if err != nil {
		return err
	}
	code, body, err := p.AdminGet(ctx, path)
	if err != nil {
		return err
	}
	if code != http.StatusOK {
		return fmt.Errorf("harness: read %s of %s, which needs the build tag %s: status %d", path, n.Name, CensusTag, code)
	}
	return json.Unmarshal([]byte(body), into)
}

// appendToLog adds a line of JSON to the node's log of a kind.
func (n *Node) appendToLog(kind string, value any) error {
	log, err := n.c.openLog(n.Name + "-" + kind)
	if err != nil {
		return err
	}
	lines := json.NewEncoder(log)
	lines.SetEscapeHTML(false)
	return errors.Join(lines.Encode(value), log.Close())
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
