package transport

import (
	"container/list"
	"context"
	"fmt"
)

const (
	// queueOverhead is roughly the memory that a queued frame needs beside its bytes.
	queueOverhead = 160
	// maxUrgent limits the urgent frames, which a peer that never reads could otherwise pile up.
	maxUrgent = 1 << 16
)

// outgoing is a queued frame.
type outgoing struct {
	frame
	call *pendingCall // set if the frame is a call
}

func (o *outgoing) isBackground() bool { return o.call == nil && o.Background.Share > 0 }

// room returns how much of Config.QueueBytes the frame takes.
func (o *outgoing) room() int {
	if o.Windowed {
		return o.size() - len(o.Payload) + queueOverhead
	}
	return o.size() + queueOverhead
}

// offer queues a frame if there is room, and reports whether there was.
func (c *conn) offer(f frame) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch o := (&outgoing{frame: f}); {
	case c.err != nil:
		c.e.metrics.drop(c.lane, dropUnreachable)
	case c.isFull(o):
		c.e.metrics.drop(c.lane, dropFull)
	default:
		c.enqueue(o)
		return true
	}
	return false
}

// put queues a frame, after waiting for room if necessary.
func (c *conn) put(ctx context.Context, o *outgoing) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case c.err != nil:
			return c.err
		case !c.isFull(o):
			c.enqueue(o)
			return nil
		case c.room == nil:
			c.room = make(chan struct{})
		}
		room := c.room
		c.mu.Unlock()
		select {
		case <-room:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
}

// sendUrgent queues a small frame ahead of the others. It never waits, so the reader may call it.
func (c *conn) sendUrgent(f frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.urgent) >= maxUrgent {
		c.cancel(fmt.Errorf("%w: peer does not read", errProtocol))
		return
	}
	c.urgent = append(c.urgent, f)
	c.wakeWriter()
}

// next removes the frame that is to be written next. From then on it counts as sent.
func (c *conn) next() (frame, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.urgent) > 0 {
		f := c.urgent[0]
		c.urgent = c.urgent[1:]
		return f, true
	}
	first, size := c.queue.Front(), 0
	if first != nil {
		size = first.Value.(*outgoing).size()
	}
	switch {
	case c.background.goesBefore(size):
		c.signalRoom()
		return c.background.pop(), true
	case first == nil:
		return frame{}, false
	}
	return c.dequeue(first).frame, true
}

// The callers of the remaining methods hold c.mu.

// isFull ignores the size of the next frame, so that small frames cannot starve a large one.
func (c *conn) isFull(o *outgoing) bool {
	if o.isBackground() {
		return c.background.bytes >= backgroundRoom*c.e.cfg.QueueBytes
	}
	return c.queuedBytes >= c.e.cfg.QueueBytes
}

func (c *conn) enqueue(o *outgoing) {
	c.proven.Store(true)
	c.wakeWriter()
	if o.isBackground() {
		c.background.push(o.frame)
		return
	}
	element := c.queue.PushBack(o)
	c.queuedBytes += o.room()
	if o.call != nil {
		c.lastID++
		o.id, o.call.id, o.call.queued = c.lastID, c.lastID, element
		c.calls[o.id] = o.call
	}
}

func (c *conn) dequeue(element *list.Element) *outgoing {
	o := c.queue.Remove(element).(*outgoing)
	c.queuedBytes -= o.room()
	if o.call != nil {
		o.call.queued = nil
	}
	if !c.isFull(o) {
		c.signalRoom()
	}
	return o
}

func (c *conn) signalRoom() {
	if c.room != nil {
		close(c.room)
		c.room = nil
	}
}

func (c *conn) wakeWriter() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}
