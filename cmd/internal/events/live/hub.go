package live

import (
	"slices"
	"sync"
	"sync/atomic"

	"catena/chain"
	"catena/cmd/internal/events/message"
)

const (
	// maxBufferBytes limits the events in one buffer, and maxHubBytes those in all. An event that is in several buffers counts once for
	// the hub.
	maxBufferBytes = 16 << 20
	maxHubBytes    = 64 << 20
	// maxBatchBytes is the size at which a reader stops taking events.
	maxBatchBytes = 256 << 10
	// eventBytes is the memory of an event without its strings.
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

	// size is the event's memory, and buffers the number of buffers that have it. Hub.mu guards both.
	size, buffers int
}

func (e *event) estimateSize() int {
	size := eventBytes + len(e.Key) + len(e.UserAgent) + len(e.ContentType) + len(e.Range)
	for name, value := range e.Metadata {
		size += len(name) + len(value) + 64
	}
	return size
}

// scope selects the events of one bucket, or of all buckets of an account. A listener's filter narrows that further.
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

// buffer holds the events that a listener or another gateway has not fetched yet. Hub.mu guards its fields.
type buffer struct {
	scopes []scope
	// filter is set for a listener, and nil for another gateway. Only listeners get the events of other nodes.
	filter *filter
	events []*event
	bytes  int
	// taken is the number of events that have left the buffer.
	taken uint64
	// hasOverflowed is set once the buffer was closed because its reader fell behind. It then gets no more events.
	hasOverflowed bool
	// wake has a value if something may have changed.
	wake chan struct{}
}

func newBuffer(f *filter, scopes ...scope) *buffer {
	return &buffer{filter: f, scopes: scopes, wake: make(chan struct{}, 1)}
}

func (buf *buffer) wants(e *event) bool {
	isCovered := slices.ContainsFunc(buf.scopes, func(s scope) bool { return s.covers(e) })
	return isCovered && (buf.filter == nil || buf.filter.matches(e))
}

func (buf *buffer) signal() {
	select {
	case buf.wake <- struct{}{}:
	default:
	}
}

// Hub passes the events of a node to the buffers of its listeners, and of the gateways that poll it. It never blocks a write: if memory
// runs short, it closes the longest buffer. It is safe for concurrent use, and its zero value is ready.
type Hub struct {
	// hasBuffers is set if anybody wants events, and wantsReads if anybody wants those of reads. They let requests skip the mutex.
	hasBuffers, wantsReads atomic.Bool

	mu       sync.Mutex
	buffers  []*buffer
	bytes    int
	sessions map[string]*session
}

// add starts to fill a buffer.
func (h *Hub) add(buf *buffer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.buffers = append(h.buffers, buf)
	h.updateFlags()
}

// remove frees a buffer. It may be repeated.
func (h *Hub) remove(buf *buffer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.detach(buf)
}

func (h *Hub) detach(buf *buffer) {
	h.drop(buf, len(buf.events))
	h.buffers = slices.DeleteFunc(h.buffers, func(other *buffer) bool { return other == buf })
	h.updateFlags()
}

func (h *Hub) updateFlags() {
	h.hasBuffers.Store(len(h.buffers) > 0)
	h.wantsReads.Store(slices.ContainsFunc(h.buffers, func(buf *buffer) bool {
		return slices.ContainsFunc(buf.scopes, func(s scope) bool { return s.HasReads })
	}))
}

// publish adds events of this node to the buffers that want them.
func (h *Hub) publish(events ...*event) { h.distribute(events, false) }

// relay adds events of another node to the buffers of the listeners.
func (h *Hub) relay(events []*event) { h.distribute(events, true) }

func (h *Hub) distribute(events []*event, isRemote bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range events {
		e.size = e.estimateSize()
		isTooLong := false
		for _, buf := range h.buffers {
			if isRemote && buf.filter == nil || !buf.wants(e) {
				continue
			}
			buf.events, buf.bytes = append(buf.events, e), buf.bytes+e.size
			isTooLong = isTooLong || buf.bytes > maxBufferBytes
			e.buffers++
			buf.signal()
		}
		if e.buffers > 0 {
			h.bytes += e.size
		}
		if isTooLong || h.bytes > maxHubBytes {
			h.closeLongest()
		}
	}
}

// closeLongest closes the longest buffers until all limits hold.
func (h *Hub) closeLongest() {
	for len(h.buffers) > 0 {
		longest := slices.MaxFunc(h.buffers, func(a, b *buffer) int { return a.bytes - b.bytes })
		if longest.bytes <= maxBufferBytes && h.bytes <= maxHubBytes {
			return
		}
		h.overflow(longest)
	}
}

func (h *Hub) overflow(buf *buffer) {
	h.detach(buf)
	buf.hasOverflowed = true
	buf.signal()
}

// overflowListeners closes the buffers of all listeners, because another node has lost events for them.
func (h *Hub) overflowListeners() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, buf := range slices.Clone(h.buffers) {
		if buf.filter != nil {
			h.overflow(buf)
		}
	}
}

// drop removes the first n events of a buffer.
func (h *Hub) drop(buf *buffer, n int) {
	for _, e := range buf.events[:n] {
		buf.bytes -= e.size
		e.buffers--
		if e.buffers == 0 {
			h.bytes -= e.size
		}
	}
	clear(buf.events[:n])
	buf.events, buf.taken = buf.events[n:], buf.taken+uint64(n)
}

// peek returns the first events of a buffer. The caller must hold the mutex.
func (buf *buffer) peek() []*event {
	n := 0
	for size := 0; n < len(buf.events) && size < maxBatchBytes; n++ {
		size += buf.events[n].size
	}
	return slices.Clone(buf.events[:n])
}

// take removes and returns the first events of a buffer. It reports false if the buffer has overflowed.
func (h *Hub) take(buf *buffer) (events []*event, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	events = buf.peek()
	h.drop(buf, len(events))
	if len(buf.events) > 0 {
		buf.signal()
	}
	return events, !buf.hasOverflowed
}
