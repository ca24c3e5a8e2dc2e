package wal

import (
	"sync"

	"catena/objectd/store/internal/segment"
)

// Item holds records that are appended together, and called back together.
type Item struct {
	Records []Encoder
	// Done, if set, is called once: with nil when all records are durable and published, or
	// with an error. It runs in the goroutine of the log, possibly before Append returns. It
	// must not block, but may call Append.
	Done func(error)
	// Err is set if the item is refused. Done is still called in order.
	Err error
	// Bulk items wait until chunks are synced: their own Chunk, if any, and those of earlier bulk
	// items. So the record of a chunk is written only for durable content, and other items need
	// not wait for chunks.
	Bulk  bool
	Chunk *Chunk
	// Prepare, if set, completes the records just before they are encoded. Everything before
	// them is durable and published then.
	Prepare func()
	// BlocksReads is set if reads stop until the item is durable: see unblock.go.
	BlocksReads bool
	// urgent is set for items of maintenance, which may use the last free segment.
	urgent bool
	// size is an upper bound of the size of Records, or 0 if the item is refused.
	size int64

	// last is the number of the last record, or 0 if not all records were encoded.
	last uint64
}

// Chunk is the content of a chunk that must be durable before its record is written.
type Chunk struct {
	Segment *segment.File
	Off, N  int64
	// Cold is set if the content should leave the page cache once it is durable.
	Cold bool
	// IsCopy is set if no client waits for the chunk.
	IsCopy bool
	// Written is closed when the writes of the content have ended. It is nil if they have ended already. A write
	// that fails must fail the store first.
	Written <-chan struct{}
}

// queue is an unbounded FIFO queue of items with one reader.
type queue struct {
	mu     sync.Mutex
	ready  *sync.Cond
	items  []Item
	closed bool
}

func newQueue() *queue {
	q := &queue{}
	q.ready = sync.NewCond(&q.mu)
	return q
}

// put adds items. It returns false if the queue is closed.
func (q *queue) put(it ...Item) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.items = append(q.items, it...)
	q.ready.Signal()
	return true
}

// take waits for items and returns all of them. The queue reuses spare for later items. ok
// is false if the queue is closed and empty.
func (q *queue) take(spare []Item) (items []Item, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 && !q.closed {
		q.ready.Wait()
	}
	items, q.items = q.items, spare[:0]
	return items, len(items) > 0
}

// poll returns the items that are in the queue, without waiting for any.
func (q *queue) poll() (items []Item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	items, q.items = q.items, nil
	return items
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.ready.Broadcast()
}
