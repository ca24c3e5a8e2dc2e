package flow

import (
	"math"
	"time"
)

// targetDelay is the time in flight at which a window stops growing.
const targetDelay = 500 * time.Millisecond

// Gate holds back items while its window is full, and lets them pass in order. Times are from any monotonic clock.
type Gate[T any] struct {
	// Least is the size of the window while nothing arrives, in bytes.
	Least int
	// MaxWait is how long an item waits at most.
	MaxWait time.Duration
	// HangsAfter is the time without arrivals after which items do not wait at all. The receiver then hangs, which the timeouts
	// behind the gate handle. It must not be shorter than those, because a gate that opens behind a long queue makes it longer.
	HangsAfter time.Duration

	waiting  []waiter[T]
	inFlight int
	// arrived is the sum of the bytes that have arrived, each decayed by its age at progressAt.
	arrived float64
	// progressAt is the last time at which bytes arrived, or none were in flight.
	progressAt time.Duration
}

type waiter[T any] struct {
	item  T
	since time.Duration
}

// Push adds an item, which Pop returns when it may be sent.
func (g *Gate[T]) Push(now time.Duration, item T) {
	g.waiting = append(g.waiting, waiter[T]{item, now})
}

// Pop removes the oldest item if it may be sent now. The caller must then call SetInFlight.
func (g *Gate[T]) Pop(now time.Duration) (item T, ok bool) {
	if len(g.waiting) == 0 {
		return item, false
	}
	first := g.waiting[0]
	isFull := g.inFlight >= g.Least+int(g.recent(now))
	if isFull && now-first.since < g.MaxWait && now-g.progressAt < g.HangsAfter {
		return item, false
	}
	g.waiting[0] = waiter[T]{}
	g.waiting = g.waiting[1:]
	return first.item, true
}

// InFlight returns the bytes of the last SetInFlight.
func (g *Gate[T]) InFlight() int { return g.inFlight }

// SetInFlight records the number of bytes that were sent and have not arrived.
func (g *Gate[T]) SetInFlight(now time.Duration, bytes int) {
	if bytes < g.inFlight || g.inFlight == 0 && bytes > 0 {
		g.arrived, g.progressAt = g.recent(now)+float64(max(g.inFlight-bytes, 0)), now
	}
	g.inFlight = bytes
}

// Clear drops the items that wait.
func (g *Gate[T]) Clear() { g.waiting = nil }

func (g *Gate[T]) recent(now time.Duration) float64 {
	return g.arrived * math.Exp(-float64(max(now-g.progressAt, 0))/float64(targetDelay))
}
