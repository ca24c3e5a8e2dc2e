package replicate

import (
	"context"
	"sync"
	"time"
)

// The bounds of the time between two attempts while a target is full or busy.
const (
	minPace = 5 * time.Millisecond
	maxPace = 5 * time.Second
)

// pacer spaces the attempts while a target refuses them. Each success shortens the distance more than a failure lengthens it, so a
// few bad keys do not slow down the others.
type pacer struct {
	// turn is full while an attempt waits for its time. changed wakes that one.
	turn, changed chan struct{}

	mu    sync.Mutex
	delay time.Duration
	// started is the start of the last attempt, and slowed the last increase of delay.
	started, slowed time.Time
}

func newPacer() *pacer { return &pacer{turn: make(chan struct{}, 1), changed: make(chan struct{}, 1)} }

// wait returns when an attempt may start.
func (p *pacer) wait(ctx context.Context) error {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for left := p.tryStart(); left > 0; left = p.tryStart() {
		select {
		case <-time.After(left):
		case <-p.changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// tryStart starts an attempt, or returns how long it must still wait.
func (p *pacer) tryStart() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	left := p.delay - time.Since(p.started)
	if left <= 0 {
		p.started = time.Now()
	}
	return left
}

// slowDown records the failure of an attempt. Those that were under way together count once.
func (p *pacer) slowDown(started time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !started.Before(p.slowed) {
		p.delay, p.slowed = min(max(2*p.delay, minPace), maxPace), time.Now()
	}
}

// speedUp records a success.
func (p *pacer) speedUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.delay == 0 {
		return
	}
	if p.delay /= 8; p.delay < minPace {
		p.delay = 0
	}
	select {
	case p.changed <- struct{}{}:
	default:
	}
}
