package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"catena/cmd/internal/rig/load"
)

const (
	lightWriteEvery = 100 * time.Millisecond
	// lightWriterKeys is the number of keys after which the writer deletes an object again.
	lightWriterKeys = 100
	// maxLightWrites limits the acknowledged requests between two checks. Refills yield to clients, which prolongs a round.
	maxLightWrites = 150
)

// lightWriter puts and deletes objects during damage, restarts and repairs. Its requests may fail, but acknowledged ones must last.
type lightWriter struct {
	gateway load.Gateway
	stop    func()

	// mu is held during each step and each check.
	mu sync.Mutex
	// exists has the objects whose state is known.
	exists map[int]bool
	// acked counts the acknowledged requests, and checked is its value at the last check.
	acked, checked int
	// next is the number of the next object.
	next int
}

func startLightWriter(ctx context.Context, g load.Gateway) *lightWriter {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	w := &lightWriter{gateway: g, exists: map[int]bool{}, stop: func() { cancel(); running.Wait() }}
	running.Go(func() {
		for ctx.Err() == nil {
			w.step(ctx)
			time.Sleep(lightWriteEvery)
		}
	})
	return w
}

func lightPath(n int) string { return fmt.Sprintf("%s/light/%d", damageBucket, n) }

// lightBody returns bodies for rows, the log and chunks in turn.
func lightBody(n int) []byte {
	sizes := []int64{100, 3000, 100, 3000, 70_000}
	return load.Content{Seed: uint64(n), Size: sizes[n%len(sizes)]}.Bytes()
}

func (w *lightWriter) step(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.acked-w.checked >= maxLightWrites {
		return
	}
	n := w.next
	w.next++
	w.record(n, true, w.gateway.Put(ctx, lightPath(n), lightBody(n)))
	if old := n - lightWriterKeys; w.exists[old] {
		w.record(old, false, w.gateway.Delete(ctx, lightPath(old)))
	}
}

func (w *lightWriter) record(n int, exists bool, err error) {
	delete(w.exists, n)
	if err == nil {
		w.exists[n] = exists
		w.acked++
	}
}

// check reads the live objects, and those that were deleted since the last check.
func (w *lightWriter) check(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.acked == w.checked {
		return errors.New("torture: no concurrent write was acknowledged")
	}
	w.checked = w.acked
	for n, exists := range w.exists {
		got, err := w.gateway.Get(ctx, lightPath(n))
		switch {
		case err != nil:
			return fmt.Errorf("torture: get %s: %w", lightPath(n), err)
		case exists && !bytes.Equal(got, lightBody(n)):
			return fmt.Errorf("%w: %s is missing or has wrong bytes", load.ErrContradiction, lightPath(n))
		case !exists && len(got) > 0:
			return fmt.Errorf("%w: %s was deleted, and is back", load.ErrContradiction, lightPath(n))
		case !exists:
			delete(w.exists, n)
		}
	}
	return nil
}
