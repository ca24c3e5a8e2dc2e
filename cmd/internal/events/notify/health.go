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
	// refusalsNeeded is how often a message is refused before it is set aside, so that a brief fault sets none aside.
	refusalsNeeded = 3
	// maxAsideInARow bounds the messages that are set aside although the target has accepted none since their first refusal.
	// A receiver that refuses everything is misconfigured, and its backlog must stay in order.
	maxAsideInARow = 10
	// maxRemembered limits the refused messages, and the failed ones, that a health remembers.
	maxRemembered = 50_000
	// logEvery is the least time between two log lines about the same problem of a target.
	logEvery = time.Minute
)

// failure is the class of a sink's error.
type failure int

const (
	otherFailure failure = iota
	refusal
	noConnection
)

// unreachable wraps an error that concerns the whole target, and no single message.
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

// health has the results of this gateway's deliveries to one target, and decides what happens after a failure. A bad message is set
// aside: its row leaves the backlog and waits for an operator, so that later events of its key go on. If the target itself is at fault,
// all messages must stay in the backlog. A health survives changes of the target's options.
type health struct {
	delivered, failures, droppedReads atomic.Uint64
	// successes counts the deliveries of the events of writes. It changes only under mu.
	successes atomic.Uint64

	mu sync.Mutex
	// refused has the messages that the target has refused, and that are not set aside yet, by their ids.
	refused map[string]refusedMessage
	// failed has the messages that wait for a retry, by their ids.
	failed map[string]failedMessage
	// asideInARow counts the messages that were set aside since the last success.
	asideInARow int
	isFailing   bool
	lastError   string
	lastErrorAt time.Time
	loggedAt    time.Time
	isLogged    bool
}

// succeed records a delivery. It reports whether the target has recovered from a failure that was logged, which requires that no
// message waits for a retry.
func (h *health) succeed(id string) (hasRecovered bool) {
	h.delivered.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.refused, id)
	delete(h.failed, id)
	h.successes.Add(1)
	hasRecovered = h.isLogged && len(h.failed) == 0
	h.asideInARow, h.isFailing, h.isLogged = 0, false, h.isLogged && !hasRecovered
	return hasRecovered
}

// attempt is one try of a message.
type attempt struct {
	id, bucket, key string
	// successes is health.successes before the try. Only earlier successes show that the target worked during the try. After a later
	// one, it may just have been repaired.
	successes uint64
}

// fail records a failure, and returns what should happen to the message.
func (h *health) fail(a attempt, f failure, reason string, now time.Time) (next reaction, shouldLog bool) {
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
		h.recordFailure(a, reason, now)
	case setAside:
		delete(h.failed, a.id)
	}
	shouldLog = now.Sub(h.loggedAt) >= logEvery
	if shouldLog {
		h.loggedAt, h.isLogged = now, h.isFailing
	}
	return next, shouldLog
}

func (h *health) decide(a attempt, f failure) reaction {
	switch {
	case f == noConnection:
		return pauseTarget
	case f == refusal && h.countRefusal(a):
		delete(h.refused, a.id)
		return setAside
	}
	return retryKey // even a 503 may concern one key, and the pump slows down if all keys fail
}

// refusedMessage counts the refusals of one message.
type refusedMessage struct {
	refusals int
	// successes is health.successes at the first refusal.
	successes uint64
}

// countRefusal counts a refusal, and reports whether the message should be set aside now. The message is at fault if the target has
// accepted another one between its first refusal and this try. Without that evidence, only maxAsideInARow messages are set aside.
func (h *health) countRefusal(a attempt) bool {
	s, isKnown := h.refused[a.id]
	if !isKnown {
		s.successes = h.successes.Load()
		h.refused = makeRoom(h.refused)
	}
	s.refusals++
	h.refused[a.id] = s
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

// makeRoom returns a map with room for another message. If there are too many, it forgets a random one, whose count then starts over.
func makeRoom[T any](byID map[string]T) map[string]T {
	if byID == nil {
		return map[string]T{}
	}
	for id := range byID {
		if len(byID) < maxRemembered {
			break
		}
		delete(byID, id)
	}
	return byID
}
