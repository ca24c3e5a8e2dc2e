package mailbox

import "sync"

// Mailbox is an unbounded queue with one reader.
type Mailbox struct {
	mu     sync.Mutex
	items  []any
	closed bool
	// received is the size of the items that came from the network.
	received int
	// wake holds a token when the reader should check the mailbox again.
	wake chan struct{}
}

// New returns an empty mailbox.
func New() *Mailbox { return &Mailbox{wake: make(chan struct{}, 1)} }

// Post adds an item. It returns false, and drops the item, if the mailbox is closed.
func (m *Mailbox) Post(item any) bool { return m.PostReceived(item, 0) }

// maxReceived limits the bytes from the network in a mailbox. The windows do not: each resent message is a
// new copy, and they pile up while the reader waits for a disk. It exceeds every window.
const maxReceived = 48 << 20

// PostReceived is like Post, for an item that came from the network in size bytes. It also drops
// the item if it would exceed maxReceived.
func (m *Mailbox) PostReceived(item any, size int) bool {
	m.mu.Lock()
	if m.closed || m.received+size > maxReceived {
		m.mu.Unlock()
		return false
	}
	m.received += size
	m.items = append(m.items, item)
	first := len(m.items) == 1
	m.mu.Unlock()
	if first {
		m.signal()
	}
	return true
}

// keptItems limits the buffer that a mailbox keeps after a burst.
const keptItems = 1024

// Loop calls handle for each item, unless the next one supersedes it, until the mailbox is closed and empty.
func (m *Mailbox) Loop(handle func(any), supersedes func(next, item any) bool) {
	var buf []any
	for items := m.Take(nil); items != nil; items = m.Take(buf) {
		for i, it := range items {
			items[i] = nil // release the memory
			if i+1 == len(items) || !supersedes(items[i+1], it) {
				handle(it)
			}
		}
		if buf = items; cap(buf) > keptItems {
			buf = nil
		}
	}
}

// Take waits for items and returns all of them. It returns nil once the mailbox is
// closed and empty. The mailbox takes over buf as its next buffer.
func (m *Mailbox) Take(buf []any) []any {
	for {
		m.mu.Lock()
		if len(m.items) > 0 {
			got := m.items
			m.items, m.received = buf[:0], 0
			m.mu.Unlock()
			return got
		}
		closed := m.closed
		m.mu.Unlock()
		if closed {
			return nil
		}
		<-m.wake
	}
}

// Close makes the mailbox refuse new items. Queued items can still be taken.
func (m *Mailbox) Close() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.signal()
}

func (m *Mailbox) signal() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}
