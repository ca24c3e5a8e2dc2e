package notify

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/events/sink"
)

const (
	// refusalsNeeded is how often a message is refused before it is set aside, so that a short mishap sets none aside.
	refusalsNeeded = 3
	// maxAsideInARow bounds the messages that are set aside while the target accepts none. A receiver that refuses everything is
	// misconfigured, and its backlog must stay in order.
	maxAsideInARow = 10
	// maxSuspects bounds the messages whose refusals are counted.
	maxSuspects = 10_000
	logEvery    = time.Minute
)

// failure is the class of a sink's error.
type failure int

const (
	otherFailure failure = iota
	refusal
	noConnection
)

// unreachable marks an error that has nothing to do with a message.
type unreachable struct{ error }

func classify(err error) failure {
	op, isNetwork := errors.AsType[*net.OpError](err)
	switch {
	case sink.IsRefused(err):
		return refusal
	case isNetwork && op.Op == "dial", errors.As(err, new(unreachable)):
		return noConnection
	}
	return otherFailure
}

// reaction is what happens to a message after a failure.
type reaction int

const (
	retryKey reaction = iota
	pauseTarget
	setAside
)

// health has what this gateway has seen of a target, and tells a bad message from a bad target. It outlasts changes of the target.
type health struct {
	delivered, failures, droppedReads atomic.Uint64

	mu sync.Mutex
	// refusals counts by the id of a message.
	refusals map[string]int
	// asideInARow counts since the last success.
	asideInARow int
	isFailing   bool
	lastError   string
	lastErrorAt time.Time
	loggedAt    time.Time
	isLogged    bool
}

// succeed records a delivery, and reports whether it ends a failure that was logged.
func (h *health) succeed(id string) (hasRecovered bool) {
	h.delivered.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.refusals, id)
	hasRecovered = h.isLogged
	h.asideInARow, h.isFailing, h.isLogged = 0, false, false
	return hasRecovered
}

// fail records a failure. isNews reports whether it should be logged.
func (h *health) fail(id string, f failure, reason string, now time.Time) (next reaction, isNews bool) {
	h.failures.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	next = h.decide(id, f)
	h.isFailing, h.lastError, h.lastErrorAt = next != setAside, reason, now
	if isNews = now.Sub(h.loggedAt) >= logEvery; isNews {
		h.loggedAt, h.isLogged = now, h.isFailing
	}
	return next, isNews
}

func (h *health) decide(id string, f failure) reaction {
	if f == noConnection {
		return pauseTarget
	}
	if f == refusal && h.countRefusal(id) >= refusalsNeeded && h.asideInARow < maxAsideInARow {
		delete(h.refusals, id)
		h.asideInARow++
		return setAside
	}
	return retryKey // even a 503 may concern one key, and the pump slows down if all keys fail
}

func (h *health) countRefusal(id string) int {
	if h.refusals == nil || len(h.refusals) >= maxSuspects {
		h.refusals = map[string]int{}
	}
	h.refusals[id]++
	return h.refusals[id]
}
