package rows

import (
	"sync"

	"catena/objectd/store/internal/storeerr"
)

// gate blocks writers of rows while too much data is unflushed. It replaces Pebble's own write
// stall, which never ends if Pebble has failed.
type gate struct {
	mu      sync.Mutex
	waiting int64 // bytes written since the end of the flush before the last one
	last    int64 // bytes written since the end of the last flush
	limit   int64
	open    chan struct{} // closed while the gate is open
	stalled bool
	// needsFlush holds a token if the gate has closed, or a flush has left it closed. waiting is only an upper
	// bound. The last flush may have written everything, and then Pebble begins no other.
	needsFlush chan struct{}
}

func newGate(limit int64) *gate {
	g := &gate{limit: limit, open: make(chan struct{}), needsFlush: make(chan struct{}, 1)}
	close(g.open)
	return g
}

func (g *gate) wrote(n int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.last += n
	g.waiting += n
	if g.waiting > g.limit && !g.stalled {
		g.stalled, g.open = true, make(chan struct{})
		g.requestFlush()
	}
}

func (g *gate) requestFlush() {
	select {
	case g.needsFlush <- struct{}{}:
	default:
	}
}

// flushed is called after a flush. It assumes that everything written during the flush is still
// unflushed.
func (g *gate) flushed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting, g.last = g.last, 0
	if g.stalled && g.waiting <= g.limit {
		g.stalled = false
		close(g.open)
	}
	if g.stalled {
		g.requestFlush()
	}
}

// wait blocks until the gate is open. It returns an error if the store fails first, or if noSpace is
// closed. It calls beginFlush if the gate needs another flush to open.
func (g *gate) wait(store *storeerr.Failure, noSpace <-chan struct{}, beginFlush func() (<-chan struct{}, error)) error {
	g.mu.Lock()
	open := g.open
	g.mu.Unlock()
	select {
	case <-open:
		return nil
	default:
	}
	for {
		select {
		case <-open:
			return nil
		case <-g.needsFlush:
			if _, err := beginFlush(); err != nil {
				return err
			}
		case <-store.Done():
			return store.Err()
		case <-noSpace:
			return storeerr.ClosedFull("apply rows")
		}
	}
}
