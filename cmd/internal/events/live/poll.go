package live

import (
	"context"
	"crypto/rand"
	"time"
)

const (
	// pollWait is how long a poll waits for an event.
	pollWait = 5 * time.Second
	// lease is how long a node keeps events for a gateway after its last poll.
	lease = 20 * time.Second
)

// Poll asks a node for its events. Repeating it after a lost reply returns the same events.
type Poll struct {
	// Session names the sender's queue.
	Session string
	// Version grows with each change of Scopes, so that a late poll cannot restore earlier ones.
	Version uint64
	Scopes  []scope
	// Queue and Next are from the last Batch.
	Queue string
	Next  uint64
}

// Batch is the reply to a Poll.
type Batch struct {
	// Queue differs after the node has restarted, or the lease has ended.
	Queue  string
	Events []*event
	// Next is the position after Events.
	Next uint64
	// HasOverflowed is set if events are missing. The queue has then ended.
	HasOverflowed bool
}

// session is the queue of another gateway.
type session struct {
	*queue
	id      string
	version uint64
	expiry  *time.Timer
}

// Serve answers a poll. It returns at once if the poll has changed what this node records, so that the sender knows from when it does.
func (h *Hub) Serve(ctx context.Context, p Poll) Batch {
	s, wake, hasChanged := h.renew(p)
	timeout := time.NewTimer(pollWait)
	defer timeout.Stop()
	for isLast := hasChanged; ; {
		b := h.batchOf(s)
		if isLast || len(b.Events) > 0 || b.HasOverflowed {
			return b
		}
		select {
		case <-wake:
		case <-timeout.C:
			isLast = true
		case <-ctx.Done():
			isLast = true
		}
	}
}

// renew applies a poll to its session. The channel is the poll's own, because an abandoned poll may still wait on the previous one.
func (h *Hub) renew(p Poll) (s *session, wake <-chan struct{}, hasChanged bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s = h.sessions[p.Session]
	if s == nil {
		s = h.begin(p.Session)
	}
	if p.Version < s.version {
		return s, nil, true
	}
	hasChanged = p.Version > s.version || p.Queue != s.id
	if p.Version > s.version {
		s.version, s.scopes = p.Version, p.Scopes
		h.updateFlags()
	}
	if p.Queue == s.id && p.Next > s.taken {
		h.drop(s.queue, int(min(p.Next-s.taken, uint64(len(s.events)))))
	}
	s.expiry.Reset(lease)
	s.wake = make(chan struct{}, 1)
	return s, s.wake, hasChanged
}

func (h *Hub) begin(name string) *session {
	s := &session{queue: newQueue(nil), id: rand.Text()}
	s.expiry = time.AfterFunc(lease, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.detach(s.queue)
		if h.sessions[name] == s {
			delete(h.sessions, name)
		}
	})
	if h.sessions == nil {
		h.sessions = map[string]*session{}
	}
	h.sessions[name], h.queues = s, append(h.queues, s.queue)
	h.updateFlags()
	return s
}

func (h *Hub) batchOf(s *session) Batch {
	h.mu.Lock()
	defer h.mu.Unlock()
	events := s.peek()
	return Batch{Queue: s.id, Events: events, Next: s.taken + uint64(len(events)), HasOverflowed: s.hasOverflowed}
}
