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

// limits are the bounds of an inbox.
type limits struct {
	// offered is the number of messages at which the pump should stop offering more, and prefetch that of those never received.
	offered, prefetch int
	// remembered is the number of messages whose state is kept while the pump does not offer them.
	remembered int
	// asideCredit is how many messages are set aside while none is deleted. If consumers fail at all messages, the rest stay
	// in the backlog, so that the queue resumes without an operator.
	asideCredit int
	// undeleted is the number of received messages beyond which one whose timeout ends goes back to the pump, which offers it again
	// later. So messages at which consumers fail leave room for others.
	undeleted int
}

var defaultLimits = limits{offered: 8192, prefetch: 256, remembered: 16384, asideCredit: 1000, undeleted: 1024}

var errNotDeleted = errors.New("received, and not deleted")

// inbox holds the visibility of the messages of one queue. It is safe for concurrent use.
type inbox struct {
	limits limits

	mu sync.Mutex
	// maxReceives is the queue's setting. Zero means no limit.
	maxReceives int
	messages    map[rowID]*message
	// visible has the offered messages that are not hidden, in the order in which consumers get them.
	visible list.List
	// remembered has the messages that are not offered, oldest first: deleted ones, and those of a tablet that has split.
	remembered list.List
	// hidden counts the messages in flight, and fresh the offered ones that were never received.
	hidden, fresh int
	// asideCredit falls with each message that is set aside, and rises with each delete.
	asideCredit int
	// arrived is closed when a message becomes visible. It is nil while nobody waits.
	arrived chan struct{}
}

// rowID is the digest of a row's name, which can be long.
type rowID [sha256.Size]byte

func (r receipt) rowID() rowID {
	r.Delivery = 0
	return sha256.Sum256(r.encode())
}

// message is the state of a row.
type message struct {
	id    rowID
	offer *offer // nil if the message is only remembered
	// place is the element in visible or remembered. It is nil for a hidden message that is offered.
	place *list.Element
	// timeout is set while the message is hidden.
	timeout   *time.Timer
	isDeleted bool

	delivery uint64
	// unsent counts those of the receives whose consumer did not get the message.
	receives, unsent            int
	firstReceived, lastReceived time.Time
}

// offer is a row for whose result the pump waits.
type offer struct {
	feed   *tablet.Feed
	change *tablet.Change
	result chan error
}

func (o *offer) receipt(delivery uint64) receipt {
	return receipt{Feed: o.feed.ID(), Change: o.change.ChangeID, Delivery: delivery}
}

// taken is a message that a receive has hidden.
type taken struct {
	*offer
	delivery      uint64
	receives      int
	firstReceived time.Time
}

func newInbox(l limits) *inbox {
	return &inbox{limits: l, messages: map[rowID]*message{}, asideCredit: l.asideCredit}
}

func (b *inbox) setMaxReceives(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.maxReceives = n
}

// hasRoom reports whether the pump should offer more messages.
func (b *inbox) hasRoom() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	offered := len(b.messages) - b.remembered.Len()
	return offered < b.limits.offered && b.fresh < b.limits.prefetch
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
		if m.timeout != nil || m.offer != nil && m.receives > 0 {
			return true
		}
	}
	return false
}

// hold keeps a row for consumers, and returns the result for the pump. That is nil only if a delete has removed the row.
func (b *inbox) hold(ctx context.Context, feed *tablet.Feed, change *tablet.Change) error {
	o := &offer{feed: feed, change: change, result: make(chan error, 1)}
	m := b.add(o)
	select {
	case err := <-o.result:
		return err
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if m.offer == o {
		b.withdraw(m, ctx.Err())
	}
	return <-o.result
}

func (b *inbox) add(o *offer) *message {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.find(o.receipt(0).rowID())
	b.detach(m, context.Canceled) // after a split, the new offer can arrive before the old one has ended
	m.offer = o
	if m.receives == 0 {
		b.fresh++
	}
	switch {
	case m.isDeleted:
		b.withdraw(m, nil)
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

// detach takes a message out of its list, and ends its offer with the given result.
func (b *inbox) detach(m *message, result error) {
	if m.place != nil {
		b.visible.Remove(m.place) // each list ignores an element of the other
		b.remembered.Remove(m.place)
		m.place = nil
	}
	if m.offer != nil {
		m.offer.result <- result
		m.offer = nil
		if m.receives == 0 {
			b.fresh--
		}
	}
}

// withdraw ends the offer of a message, and remembers its state.
func (b *inbox) withdraw(m *message, result error) {
	b.detach(m, result)
	m.place = b.remembered.PushBack(m)
	if b.remembered.Len() > b.limits.remembered {
		b.forget(b.remembered.Front().Value.(*message), nil)
	}
}

// forget ends the offer of a message, and drops its state.
func (b *inbox) forget(m *message, result error) {
	b.detach(m, result)
	b.stopTimeout(m)
	delete(b.messages, m.id)
}

// show makes an offered message visible, unless it has used up its receives.
func (b *inbox) show(m *message) {
	if b.isUsedUp(m) {
		b.asideCredit--
		b.forget(m, pump.SetAside(fmt.Errorf("received %d times, and never deleted", m.receives-m.unsent)))
		return
	}
	m.place = b.visible.PushBack(m)
	if b.arrived != nil {
		close(b.arrived)
		b.arrived = nil
	}
}

func (b *inbox) isUsedUp(m *message) bool {
	return b.maxReceives > 0 && m.receives-m.unsent >= b.maxReceives && b.asideCredit > 0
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
	if m.offer != nil && m.place != nil {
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

// expire ends the timeout of a hidden message.
func (b *inbox) expire(m *message) {
	b.stopTimeout(m)
	received := len(b.messages) - b.remembered.Len() - b.fresh
	switch {
	case m.offer == nil:
	case received > b.limits.undeleted && !b.isUsedUp(m):
		b.withdraw(m, errNotDeleted)
	default:
		b.show(m)
	}
}

// receive hides and returns up to limit messages. It waits for the first until ctx ends.
func (b *inbox) receive(ctx context.Context, limit int, visibility time.Duration) []taken {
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
func (b *inbox) take(limit int, visibility time.Duration) (messages []taken, arrived <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(messages) < limit && b.visible.Len() > 0 {
		m := b.visible.Front().Value.(*message)
		b.hideFor(m, visibility)
		m.delivery, m.lastReceived = rand.Uint64(), time.Now()
		if m.receives == 0 {
			m.firstReceived = m.lastReceived
			b.fresh--
		}
		m.receives++
		messages = append(messages, taken{offer: m.offer, delivery: m.delivery, receives: m.receives - m.unsent, firstReceived: m.firstReceived})
	}
	if len(messages) == 0 && b.arrived == nil {
		b.arrived = make(chan struct{})
	}
	return messages, b.arrived
}

// hide changes the visibility of a message for the consumer that received it last.
func (b *inbox) hide(it item) refusal {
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

// deleted records that a row was removed. The inbox remembers that, because after a split or a failover the pump may have read
// the row and offer it later. deleted reports whether this is the first delete of a message that the inbox has handed out.
func (b *inbox) deleted(r receipt) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.asideCredit = min(b.asideCredit+1, b.limits.asideCredit)
	m := b.find(r.rowID())
	wasReceived := m.receives > 0 && !m.isDeleted
	m.isDeleted = true
	b.stopTimeout(m)
	b.withdraw(m, nil)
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
