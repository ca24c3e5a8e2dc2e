package live

import (
	"slices"
	"sync"
	"sync/atomic"

	"catena/chain"
	"catena/cmd/internal/events/message"
)

const (
	// maxQueueBytes bounds the events of one queue, and maxHubBytes those of all. Queues share their events.
	maxQueueBytes = 16 << 20
	maxHubBytes   = 64 << 20
	// maxBatchBytes is the size at which a reader stops taking events.
	maxBatchBytes = 256 << 10
	// eventBytes is the memory of an event without its texts.
	eventBytes = 400
)

// event is a message.Event with what is needed to route it. It does not change after it was published.
// Bucket and Owner are empty if no request has caused it.
type event struct {
	message.Event
	BucketID chain.BucketID
	// IsRead is set if the event changed nothing.
	IsRead bool
	// LacksObject is set if the size, the ETag and the metadata must still be looked up.
	LacksObject bool

	// These fields belong to the mutex of the hub.
	size, queues int
}

func (e *event) estimateSize() int {
	size := eventBytes + len(e.Key) + len(e.UserAgent) + len(e.ContentType) + len(e.Range)
	for name, value := range e.Metadata {
		size += len(name) + len(value) + 64
	}
	return size
}

// scope is what a queue gets, before the filters of a listener.
type scope struct {
	// Bucket is zero for all buckets of Account.
	Bucket   chain.BucketID
	Account  string
	HasReads bool
}

func (s *scope) covers(e *event) bool {
	switch {
	case e.IsRead && !s.HasReads:
		return false
	case !s.Bucket.IsZero():
		return e.BucketID == s.Bucket
	}
	return e.Owner == s.Account || e.Owner == ""
}

// queue holds events for a listener or for another gateway. Its fields belong to the mutex of the hub.
type queue struct {
	scopes []scope
	// filter is set for a listener. Only such a queue gets the events of other nodes.
	filter *filter
	events []*event
	bytes  int
	// taken is the number of events that have left the queue.
	taken uint64
	// hasOverflowed is final.
	hasOverflowed bool
	// wake has a value if something may have changed.
	wake chan struct{}
}

func newQueue(f *filter, scopes ...scope) *queue {
	return &queue{filter: f, scopes: scopes, wake: make(chan struct{}, 1)}
}

func (q *queue) wants(e *event) bool {
	isCovered := slices.ContainsFunc(q.scopes, func(s scope) bool { return s.covers(e) })
	return isCovered && (q.filter == nil || q.filter.matches(e))
}

func (q *queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Hub passes the events of a node to its queues. It is safe for concurrent use, and its zero value is ready.
type Hub struct {
	// hasQueues and hasReaders let requests skip the mutex.
	hasQueues, hasReaders atomic.Bool

	mu       sync.Mutex
	queues   []*queue
	bytes    int
	sessions map[string]*session
}

// add starts to fill a queue.
func (h *Hub) add(q *queue) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.queues = append(h.queues, q)
	h.updateFlags()
}

// remove frees a queue. It may be repeated.
func (h *Hub) remove(q *queue) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.detach(q)
}

func (h *Hub) detach(q *queue) {
	h.drop(q, len(q.events))
	h.queues = slices.DeleteFunc(h.queues, func(other *queue) bool { return other == q })
	h.updateFlags()
}

func (h *Hub) updateFlags() {
	h.hasQueues.Store(len(h.queues) > 0)
	h.hasReaders.Store(slices.ContainsFunc(h.queues, func(q *queue) bool {
		return slices.ContainsFunc(q.scopes, func(s scope) bool { return s.HasReads })
	}))
}

// publish adds events of this node to the queues that want them.
func (h *Hub) publish(events ...*event) { h.distribute(events, false) }

// relay adds events of another node to the queues of the listeners.
func (h *Hub) relay(events []*event) { h.distribute(events, true) }

func (h *Hub) distribute(events []*event, isRemote bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range events {
		e.size = e.estimateSize()
		isTooLong := false
		for _, q := range h.queues {
			if isRemote && q.filter == nil || !q.wants(e) {
				continue
			}
			q.events, q.bytes = append(q.events, e), q.bytes+e.size
			isTooLong = isTooLong || q.bytes > maxQueueBytes
			e.queues++
			q.signal()
		}
		if e.queues > 0 {
			h.bytes += e.size
		}
		if isTooLong || h.bytes > maxHubBytes {
			h.shed()
		}
	}
}

// shed closes the longest queues until all bounds hold.
func (h *Hub) shed() {
	for len(h.queues) > 0 {
		longest := slices.MaxFunc(h.queues, func(a, b *queue) int { return a.bytes - b.bytes })
		if longest.bytes <= maxQueueBytes && h.bytes <= maxHubBytes {
			return
		}
		h.overflow(longest)
	}
}

func (h *Hub) overflow(q *queue) {
	h.detach(q)
	q.hasOverflowed = true
	q.signal()
}

// overflowListeners closes the queues of all listeners, because another node has lost events for them.
func (h *Hub) overflowListeners() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, q := range slices.Clone(h.queues) {
		if q.filter != nil {
			h.overflow(q)
		}
	}
}

// drop removes the first n events of a queue.
func (h *Hub) drop(q *queue, n int) {
	for _, e := range q.events[:n] {
		q.bytes -= e.size
		e.queues--
		if e.queues == 0 {
			h.bytes -= e.size
		}
	}
	clear(q.events[:n])
	q.events, q.taken = q.events[n:], q.taken+uint64(n)
}

// peek returns the first events of a queue. The caller must hold the mutex.
func (q *queue) peek() []*event {
	n := 0
	for size := 0; n < len(q.events) && size < maxBatchBytes; n++ {
		size += q.events[n].size
	}
	return slices.Clone(q.events[:n])
}

// take removes and returns the first events of a queue. It reports false if the queue has overflowed.
func (h *Hub) take(q *queue) (events []*event, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	events = q.peek()
	h.drop(q, len(events))
	if len(q.events) > 0 {
		q.signal()
	}
	return events, !q.hasOverflowed
}
