package queue

import (
	"container/list"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/events/pump"
	"catena/cmd/internal/events/queue/sqs"
)

// limits bound the memory of an inbox.
type limits struct {
	// held is the number of messages at which the pump should slow down. prefetch is the same for those that were never received.
	held, prefetch int
	// remembered is the number of messages whose state is kept while the inbox does not hold their rows.
	remembered int
	// asideAllowance is how many messages may be set aside while none is deleted. If consumers fail at all messages, the rest stay in
	// the backlog, so that the queue resumes without an operator.
	asideAllowance int
	// undeleted limits the messages that were received and not deleted. Beyond it, a message whose timeout ends goes back to the pump
	// as a failure, and is retried later. So messages at which consumers fail leave room for others.
	undeleted int
}

var defaultLimits = limits{held: 8192, prefetch: 256, remembered: 16384, asideAllowance: 1000, undeleted: 1024}

var errNotDeleted = errors.New("received, and not deleted")

// inbox tracks which messages of one queue are visible to consumers, and which are hidden because a consumer has received them. It is
// safe for concurrent use.
//
// Each message is a change row in a tablet. The pump calls hold with a row, and that call blocks until the message is deleted or given
// up. The inbox holds the row for that time. Afterwards it remembers the message's state for a while, because the pump may bring the
// same row again.
type inbox struct {
	limits limits

	mu sync.Mutex
	// maxReceives is the number of receives after which a message is set aside for an operator. Zero means no limit.
	maxReceives int
	messages    map[rowID]*message
	// visible has the held messages that are not hidden, in the order in which consumers get them.
	visible list.List
	// remembered has the messages that are no longer held, oldest first. They were deleted or went back to the pump, or their tablet
	// has split.
	remembered list.List
	// hidden counts the hidden messages, and unreceived the held ones that no consumer has received yet.
	hidden, unreceived int
	// asideAllowance falls with each message that is set aside, and rises with each delete.
	asideAllowance int
	// arrived is closed when a message becomes visible. It is nil while nobody waits.
	arrived chan struct{}
}

// rowID identifies a change row. It is a hash, because the row's key can be long.
type rowID [sha256.Size]byte

func (r receipt) rowID() rowID {
	r.Delivery = 0
	return sha256.Sum256(r.encode())
}

// message is the state of one change row in the queue.
type message struct {
	id      rowID
	heldRow *heldRow // nil if the message is only remembered
	// place is the message's element in visible or remembered. It is nil for a held message that is hidden.
	place *list.Element
	// timeout is set while the message is hidden.
	timeout   *time.Timer
	isDeleted bool

	// delivery is the random number in the receipt of the latest receive.
	delivery uint64
	// unsent counts the receives whose call failed before the consumer got the message. They do not count towards maxReceives.
	receives, unsent            int
	firstReceived, lastReceived time.Time
}

// heldRow is a change row whose call of hold is still waiting for a result.
type heldRow struct {
	feed   *tablet.Feed
	change *tablet.Change
	result chan error
}

func (row *heldRow) receipt(delivery uint64) receipt {
	return receipt{Feed: row.feed.ID(), Change: row.change.ChangeID, Delivery: delivery}
}

// receivedMessage is a message that a receive has hidden, and returns to its consumer.
type receivedMessage struct {
	*heldRow
	delivery      uint64
	receives      int
	firstReceived time.Time
}

func newInbox(l limits) *inbox {
	return &inbox{limits: l, messages: map[rowID]*message{}, asideAllowance: l.asideAllowance}
}

func (b *inbox) setMaxReceives(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.maxReceives = n
}

// hasRoom reports whether the pump should bring more rows.
func (b *inbox) hasRoom() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	holding := len(b.messages) - b.remembered.Len()
	return holding < b.limits.held && b.unreceived < b.limits.prefetch
}

// countHidden returns the number of messages in flight.
func (b *inbox) countHidden() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hidden
}

// hasReceived reports whether losing the inbox would repeat a message, or forget how often one was received.
func (b *inbox) hasReceived() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.messages {
		if m.timeout != nil || m.heldRow != nil && m.receives > 0 {
			return true
		}
	}
	return false
}

// hold makes a row available to consumers, and waits. It returns the row's result for the pump, which is nil only if a consumer has
// deleted the message.
func (b *inbox) hold(ctx context.Context, feed *tablet.Feed, change *tablet.Change) error {
	row := &heldRow{feed: feed, change: change, result: make(chan error, 1)}
	m := b.add(row)
	select {
	case err := <-row.result:
		return err
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if m.heldRow == row {
		b.release(m, ctx.Err())
	}
	return <-row.result
}

// add starts to hold a row. If the inbox remembers the message, that stays deleted or hidden.
func (b *inbox) add(row *heldRow) *message {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.find(row.receipt(0).rowID())
	b.detach(m, context.Canceled) // after a split, the pump can bring the row again before the old call of hold has ended
	m.heldRow = row
	if m.receives == 0 {
		b.unreceived++
	}
	switch {
	case m.isDeleted:
		b.release(m, nil)
	case m.timeout == nil:
		b.show(m)
	}
	return m
}

// find returns the message of a row, which it creates if necessary.
func (b *inbox) find(id rowID) *message {
	m := b.messages[id]
	if m == nil {
		m = &message{id: id}
		b.messages[id] = m
	}
	return m
}

// detach takes a message out of its list. If its row is held, the call of hold returns the given result.
func (b *inbox) detach(m *message, result error) {
	if m.place != nil {
		b.visible.Remove(m.place) // each list ignores an element of the other
		b.remembered.Remove(m.place)
		m.place = nil
	}
	if m.heldRow != nil {
		m.heldRow.result <- result
		m.heldRow = nil
		if m.receives == 0 {
			b.unreceived--
		}
	}
}

// release stops holding the row of a message, and remembers its state.
func (b *inbox) release(m *message, result error) {
	b.detach(m, result)
	m.place = b.remembered.PushBack(m)
	if b.remembered.Len() > b.limits.remembered {
		b.forget(b.remembered.Front().Value.(*message), nil)
	}
}

// forget stops holding the row of a message, and drops its state.
func (b *inbox) forget(m *message, result error) {
	b.detach(m, result)
	b.stopTimeout(m)
	delete(b.messages, m.id)
}

// show makes a held message visible, or sets it aside if it was received too often.
func (b *inbox) show(m *message) {
	if b.isReceivedTooOften(m) {
		b.asideAllowance--
		b.forget(m, pump.SetAside(fmt.Errorf("received %d times, and never deleted", m.receives-m.unsent)))
		return
	}
	m.place = b.visible.PushBack(m)
	if b.arrived != nil {
		close(b.arrived)
		b.arrived = nil
	}
}

func (b *inbox) isReceivedTooOften(m *message) bool {
	return b.maxReceives > 0 && m.receives-m.unsent >= b.maxReceives && b.asideAllowance > 0
}

func (b *inbox) stopTimeout(m *message) {
	if m.timeout != nil {
		m.timeout.Stop()
		m.timeout = nil
		b.hidden--
	}
}

// hideFor hides a message until d has passed.
func (b *inbox) hideFor(m *message, d time.Duration) {
	if m.heldRow != nil && m.place != nil {
		b.visible.Remove(m.place)
		m.place = nil
	}
	b.stopTimeout(m)
	b.hidden++
	var timeout *time.Timer
	timeout = time.AfterFunc(d, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if m.timeout == timeout {
			b.expire(m)
		}
	})
	m.timeout = timeout
}

// expire ends the timeout of a hidden message. The message becomes visible, or goes back to the pump if too many are undeleted.
func (b *inbox) expire(m *message) {
	b.stopTimeout(m)
	received := len(b.messages) - b.remembered.Len() - b.unreceived
	switch {
	case m.heldRow == nil:
	case received > b.limits.undeleted && !b.isReceivedTooOften(m):
		b.release(m, errNotDeleted)
	default:
		b.show(m)
	}
}

// receive hides and returns up to limit messages. It waits for the first until ctx ends.
func (b *inbox) receive(ctx context.Context, limit int, visibility time.Duration) []receivedMessage {
	for ctx.Err() == nil {
		messages, arrived := b.take(limit, visibility)
		if len(messages) > 0 {
			return messages
		}
		select {
		case <-arrived:
		case <-ctx.Done():
		}
	}
	return nil
}

// take is receive without the wait. Without a message, it returns a channel that is closed when there is one.
func (b *inbox) take(limit int, visibility time.Duration) (messages []receivedMessage, arrived <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(messages) < limit && b.visible.Len() > 0 {
		m := b.visible.Front().Value.(*message)
		b.hideFor(m, visibility)
		m.delivery, m.lastReceived = rand.Uint64(), time.Now()
		if m.receives == 0 {
			m.firstReceived = m.lastReceived
			b.unreceived--
		}
		m.receives++
		messages = append(messages, receivedMessage{heldRow: m.heldRow, delivery: m.delivery, receives: m.receives - m.unsent, firstReceived: m.firstReceived})
	}
	if len(messages) == 0 && b.arrived == nil {
		b.arrived = make(chan struct{})
	}
	return messages, b.arrived
}

// hide changes the visibility of a message for the consumer that received it last.
func (b *inbox) hide(it messageRef) refusal {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.messages[it.Receipt.rowID()]
	switch {
	case m == nil, m.isDeleted, m.delivery != it.Receipt.Delivery:
		return refusedNotInFlight
	case time.Since(m.lastReceived).Truncate(time.Second)+it.Visibility > sqs.MaxVisibility:
		return refusedTooLong
	case it.Visibility > 0:
		b.hideFor(m, it.Visibility)
	case m.timeout != nil:
		if it.IsUnsent {
			m.unsent++
		}
		b.expire(m)
	}
	return ""
}

// deleted records that a row was removed from its tablet. The inbox remembers that, because after a split or a failover the pump may
// have read the row already, and bring it later. deleted reports whether this is the first delete of a message that the inbox has
// handed out.
func (b *inbox) deleted(r receipt) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.asideAllowance = min(b.asideAllowance+1, b.limits.asideAllowance)
	m := b.find(r.rowID())
	wasReceived := m.receives > 0 && !m.isDeleted
	m.isDeleted = true
	b.stopTimeout(m)
	b.release(m, nil)
	return wasReceived
}

// close stops the timers, which could keep the inbox in memory for hours.
func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.messages {
		b.stopTimeout(m)
	}
}
