package bench

import (
	"context"
	"sync"
	"time"

	"catena/chain/transport/retry"
)

// limit ends a slice at a time or after a number of operations.
type limit struct {
	until time.Time
	left  *counter
	// pacer is nil if operations begin as soon as possible.
	pacer *pacer
}

// pacer spaces the operations of all workers. It does not make up for missed turns.
type pacer struct {
	interval time.Duration
	turns    retry.Pacer
}

// newPacer returns the pacer for a rate, or nil for 0.
func newPacer(rate int) *pacer {
	if rate == 0 {
		return nil
	}
	return &pacer{interval: time.Second / time.Duration(rate)}
}

// turn returns when the caller's next operation begins.
func (p *pacer) turn() time.Time { return p.turns.Reserve(p.interval, 0).Add(-p.interval) }

// counter limits the number of operations of all workers.
type counter struct {
	mu sync.Mutex
	n  int
}

func (c *counter) take() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.n--
	return c.n >= 0
}

// giveBack returns an operation that was not performed.
func (l limit) giveBack() {
	if l.left != nil {
		l.left.mu.Lock()
		defer l.left.mu.Unlock()
		l.left.n++
	}
}

// wait waits until the next operation may begin. It returns false if there is none.
func (l limit) wait(ctx context.Context) bool {
	if l.left != nil && !l.left.take() {
		return false
	}
	at := time.Now()
	if l.pacer != nil {
		at = l.pacer.turn()
	}
	if l.left == nil && !at.Before(l.until) {
		return false
	}
	if l.pacer != nil {
		retry.Pause(ctx, time.Until(at))
	}
	return ctx.Err() == nil
}
