package traffic

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
)

const (
	// burst is the unused time that a Limiter keeps.
	burst = 100 * time.Millisecond
	// stepsPerSecond keeps each turn short, so that no connection is idle for long.
	stepsPerSecond = 64
	// A body above shortBody waits until it can have minRate, because targets end slower ones as stalled.
	shortBody = 16 << 10
	minRate   = 64 << 10
)

// Limiter shares a rate between requests. The zero value has no limit.
type Limiter struct {
	rate  atomic.Int64
	pacer retry.Pacer

	mu sync.Mutex
	// bodies counts those that are admitted. Each of the waiting ones is closed in turn.
	bodies  int64
	waiting []chan struct{}
}

// SetRate sets the bytes a second. 0 means no limit.
func (l *Limiter) SetRate(rate int64) { l.rate.Store(rate) }

// IsBusy reports whether the limit has applied to a request since a time.
func (l *Limiter) IsBusy(since time.Time) bool { return l.pacer.BusyUntil().After(since) }

// Admit returns once a body of the given size may start. The caller calls end afterwards.
func (l *Limiter) Admit(ctx context.Context, size int64) (end func(), err error) {
	if size <= shortBody || l.rate.Load() == 0 {
		return func() {}, nil
	}
	turn := make(chan struct{})
	l.changeQueue(func() { l.waiting = append(l.waiting, turn) })
	end = func() {
		l.changeQueue(func() {
			if i := slices.Index(l.waiting, turn); i >= 0 {
				l.waiting = slices.Delete(l.waiting, i, i+1)
			} else {
				l.bodies--
			}
		})
	}
	select {
	case <-turn:
		return end, nil
	case <-ctx.Done():
		end()
		return nil, context.Cause(ctx)
	}
}

// changeQueue calls change with the lock held, and then admits the bodies that have room.
func (l *Limiter) changeQueue(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	rate := l.rate.Load()
	for len(l.waiting) > 0 && (rate == 0 || l.bodies < max(rate/minRate, 1)) {
		close(l.waiting[0])
		l.waiting = l.waiting[1:]
		l.bodies++
	}
}

// Step returns how many of n bytes to move in one turn.
func (l *Limiter) Step(n int) int {
	if rate := l.rate.Load(); rate > 0 {
		return int(min(int64(n), rate/stepsPerSecond+1))
	}
	return n
}

// Wait returns when n bytes may be sent or read.
func (l *Limiter) Wait(ctx context.Context, n int) error {
	rate := l.rate.Load()
	if rate == 0 || n == 0 {
		return nil
	}
	end := l.pacer.Reserve(time.Duration(n)*time.Second/time.Duration(rate), burst)
	return retry.Sleep(ctx, time.Until(end))
}
