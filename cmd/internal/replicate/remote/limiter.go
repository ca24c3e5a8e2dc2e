package remote

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/migrate/retry"
)

const (
	// burst is the unused time that a Limiter keeps.
	burst = 100 * time.Millisecond
	// stepsPerSecond keeps each turn short, so that no connection is idle for long.
	stepsPerSecond = 64
)

// Limiter shares a rate between requests. The zero value has no limit.
type Limiter struct {
	rate atomic.Int64

	mu sync.Mutex
	// free is when all reserved bytes have been sent.
	free time.Time
}

// SetRate sets the bytes a second. 0 means no limit.
func (l *Limiter) SetRate(rate int64) { l.rate.Store(rate) }

// IsBusy reports whether the limit has applied to a request since a time.
func (l *Limiter) IsBusy(since time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.free.After(since)
}

// step returns how many of n bytes to send in one turn.
func (l *Limiter) step(n int) int {
	if rate := l.rate.Load(); rate > 0 {
		return int(min(int64(n), rate/stepsPerSecond+1))
	}
	return n
}

// wait returns when n bytes may be sent.
func (l *Limiter) wait(ctx context.Context, n int) error {
	rate := l.rate.Load()
	if rate == 0 || n == 0 {
		return nil
	}
	l.mu.Lock()
	if earliest := time.Now().Add(-burst); l.free.Before(earliest) {
		l.free = earliest
	}
	l.free = l.free.Add(time.Duration(n) * time.Second / time.Duration(rate))
	delay := time.Until(l.free)
	l.mu.Unlock()
	return retry.Sleep(ctx, delay)
}
