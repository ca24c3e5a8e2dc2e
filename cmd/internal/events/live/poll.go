package live

import (
	"context"
	"crypto/rand"
	"time"
)

// This file answers the polls with which other gateways fetch this node's events for their listeners. The hub keeps a buffer for each
// of them, and drops an event only when the next poll confirms it.

const (
	// pollWait is how long a poll waits for an event.
	pollWait = 5 * time.Second
	// sessionTimeout is how long a node keeps events for a gateway after its last poll.
	sessionTimeout = 20 * time.Second
)

// Poll asks a node for its events. Repeating it after a lost reply returns the same events.
type Poll struct {
	// Session is a random name, by which the node finds the sender's buffer.
	Session string
	// Version grows with each change of Scopes, so that a late poll cannot restore earlier ones.
	Version uint64
	Scopes  []scope
	// Queue and Next repeat those of the last Batch, and so confirm its events.
	Queue string
	Next  uint64
}

// Batch is the reply to a Poll.
type Batch struct {
	// Queue identifies the buffer. It changes when the node has restarted, or the session has timed out.
	Queue  string
	Events []*event
	// Next is the position after Events.
	Next uint64
	// HasOverflowed is set if events are missing. The buffer has then ended.
	HasOverflowed bool
}

// session is the buffer of another gateway.
type session struct {
	*buffer
	id      string
	version uint64
	expiry  *time.Timer
}

// Serve answers a poll. If the poll has changed which events this node collects, it returns at once. The sender then knows that all
// later writes are covered.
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

// renew applies a poll to its session. It returns a new wake channel, because an abandoned poll may still wait on the previous one.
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
		h.drop(s.buffer, int(min(p.Next-s.taken, uint64(len(s.events)))))
	}
	s.expiry.Reset(sessionTimeout)
	s.wake = make(chan struct{}, 1)
	return s, s.wake, hasChanged
}

func (h *Hub) begin(name string) *session {
	s := &session{buffer: newBuffer(nil), id: rand.Text()}
	s.expiry = time.AfterFunc(sessionTimeout, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.detach(s.buffer)
		if h.sessions[name] == s {
			delete(h.sessions, name)
		}
	})
	if h.sessions == nil {
		h.sessions = map[string]*session{}
	}
	h.sessions[name], h.buffers = s, append(h.buffers, s.buffer)
	h.updateFlags()
	return s
}

func (h *Hub) batchOf(s *session) Batch {
	h.mu.Lock()
	defer h.mu.Unlock()
	events := s.peek()
	return Batch{Queue: s.id, Events: events, Next: s.taken + uint64(len(events)), HasOverflowed: s.hasOverflowed}
}
