package edge

import (
	"sync/atomic"
	"time"
)

// maxBehind limits how far a request can be behind, so that a client that recovers from a long
// stall soon counts as fast again.
const maxBehind = 20 * time.Second

// waitKind is what a request is waiting for.
type waitKind int32

const (
	waitNone  waitKind = iota
	waitRead           // for data from the client
	waitWrite          // for the client to accept data
	waitQueue          // for other requests (Request.beginQueue)
	// waitTurn is a wait for a processor, for the turn of a frame, or in stage.BeginWait. It is no reason to end a request, but preempt may.
	waitTurn
)

// rate is a speed in bytes per second, against which clients are measured.
type rate int

const (
	// slowRate is the rate that a client must reach while others are waiting for its slot.
	slowRate rate = 16 << 10
	// crowdedRate replaces slowRate for a client or access key that holds more than half of all
	// slots.
	crowdedRate rate = 128 << 10
)

// pace measures how far a request is behind each rate. Each second of waiting for the client adds
// a second, and each byte of payload subtracts its share. Time that the server itself needs does
// not count. Past speed gives no credit: a fast client that stops is behind from that moment on.
type pace struct {
	wait          atomic.Int32 // a waitKind
	slow, crowded debt
	total         debt // the time of all waits, from which bytes subtract nothing
}

// debt is how far a request is behind a rate.
type debt struct {
	before time.Duration // the debt at the start of the current wait; used only by the connection's goroutine
	since  atomic.Int64  // the start of the current wait, minus before
}

func (d *debt) begin(now time.Duration) { d.since.Store(int64(now - d.before)) }

func (d *debt) end(now time.Duration) { d.before = min(d.at(now), maxBehind) }

func (d *debt) pay(n int, r rate) {
	d.before = max(d.before-time.Duration(n)*time.Second/time.Duration(r), 0)
}

func (d *debt) at(now time.Duration) time.Duration { return now - time.Duration(d.since.Load()) }

// reset must be called between two requests.
func (p *pace) reset() { p.slow.before, p.crowded.before, p.total.before = 0, 0, 0 }

// begin records the start of a wait.
func (p *pace) begin(w waitKind, now time.Duration) {
	p.slow.begin(now)
	p.crowded.begin(now)
	p.total.begin(now)
	p.wait.Store(int32(w))
}

// end records the end of a wait.
func (p *pace) end(now time.Duration) {
	p.wait.Store(int32(waitNone))
	p.slow.end(now)
	p.crowded.end(now)
	p.total.end(now)
}

// endQueue records the end of a wait for other requests. That was not the client's fault, so its debts are the same as
// before.
func (p *pace) endQueue() { p.wait.Store(int32(waitNone)) }

// transferred records n bytes of payload. It must not be called during a wait. Chunk extensions and
// trailers do not count. Otherwise a client could keep its slot, and the space of its upload, without
// ever finishing.
func (p *pace) transferred(n int) {
	p.slow.pay(n, slowRate)
	p.crowded.pay(n, crowdedRate)
}

// lag returns how far the request is behind both rates, or 0 if it is not waiting for its client or in a
// queue.
func (p *pace) lag(now time.Duration) (slow, crowded time.Duration) {
	if !p.isWaiting() {
		return 0, 0
	}
	return p.slow.at(now), p.crowded.at(now)
}

// isWaiting reports whether the request is waiting for its client or in a queue.
func (p *pace) isWaiting() bool {
	w := waitKind(p.wait.Load())
	return w != waitNone && w != waitTurn
}

// isSlow reports whether the request is so far behind that another one may take its place.
func (p *pace) isSlow(now time.Duration) bool {
	_, crowded := p.lag(now)
	return crowded >= crowdedAfter
}

// isLong reports whether the request is waiting and has waited for slowAfter in total, however fast its
// client is.
func (p *pace) isLong(now time.Duration) bool { return p.isWaiting() && p.total.at(now) >= slowAfter }

// queued reports whether the request waits for other requests.
func (p *pace) queued() bool { return waitKind(p.wait.Load()) == waitQueue }
