package notify

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/events/sink"
)

const (
	// refusalsNeeded is how often a message is refused before it is set aside, so that a short mishap sets none aside.
	refusalsNeeded = 3
	// maxAsideInARow bounds the messages that are set aside although the target has accepted none since their first refusal.
	// A receiver that refuses everything is misconfigured, and its backlog must stay in order.
	maxAsideInARow = 10
	// maxSuspects bounds the messages whose refusals or failures are remembered.
	maxSuspects = 50_000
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
	// successes counts only the events of writes, and changes under mu.
	successes atomic.Uint64

	mu sync.Mutex
	// suspects has the refused messages by their ids.
	suspects map[string]suspect
	// failed has the messages that wait for a retry, by their ids.
	failed map[string]failedMessage
	// asideInARow counts since the last success.
	asideInARow int
	isFailing   bool
	lastError   string
	lastErrorAt time.Time
	loggedAt    time.Time
	isLogged    bool
}

// succeed records a delivery, and reports whether it ends a failure that was logged. That lasts while any message waits for a retry.
func (h *health) succeed(id string) (hasRecovered bool) {
	h.delivered.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.suspects, id)
	delete(h.failed, id)
	h.successes.Add(1)
	hasRecovered = h.isLogged && len(h.failed) == 0
	h.asideInARow, h.isFailing, h.isLogged = 0, false, h.isLogged && !hasRecovered
	return hasRecovered
}

// attempt is one try of a message.
type attempt struct {
	id, bucket, key string
	// successes is health.successes before the try. A later success proves nothing, because the target may just have been repaired.
	successes uint64
}

// fail records a failure. isNews reports whether it should be logged.
func (h *health) fail(a attempt, f failure, reason string, now time.Time) (next reaction, isNews bool) {
	h.failures.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	next = h.decide(a, f)
	h.isFailing, h.lastError, h.lastErrorAt = next != setAside, reason, now
	if next != pauseTarget {
		h.lastError = fmt.Sprintf("%s, for %.200q", reason, a.bucket+"/"+a.key)
	}
	switch next {
	case retryKey:
		h.noteFailed(a, reason, now)
	case setAside:
		delete(h.failed, a.id)
	}
	isNews = now.Sub(h.loggedAt) >= logEvery
	if isNews {
		h.loggedAt, h.isLogged = now, h.isFailing
	}
	return next, isNews
}

func (h *health) decide(a attempt, f failure) reaction {
	switch {
	case f == noConnection:
		return pauseTarget
	case f == refusal && h.countRefusal(a):
		delete(h.suspects, a.id)
		return setAside
	}
	return retryKey // even a 503 may concern one key, and the pump slows down if all keys fail
}

// suspect is a message that the target has refused.
type suspect struct {
	refusals int
	// successes is health.successes at the first refusal.
	successes uint64
}

// countRefusal reports whether the message should be set aside now.
func (h *health) countRefusal(a attempt) bool {
	s, isKnown := h.suspects[a.id]
	if !isKnown {
		s.successes = h.successes.Load()
		h.suspects = makeRoom(h.suspects)
	}
	s.refusals++
	h.suspects[a.id] = s
	switch {
	case s.refusals < refusalsNeeded:
		return false
	case a.successes > s.successes:
		return true
	case a.successes == h.successes.Load() && h.asideInARow < maxAsideInARow:
		h.asideInARow++
		return true
	}
	return false
}

// makeRoom returns a map with room for another message. It forgets a random one if there are too many, which only delays its verdict.
func makeRoom[T any](byID map[string]T) map[string]T {
	if byID == nil {
		return map[string]T{}
	}
	for id := range byID {
		if len(byID) < maxSuspects {
			break
		}
		delete(byID, id)
	}
	return byID
}
