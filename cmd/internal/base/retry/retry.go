package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

const (
	firstDelay = 20 * time.Millisecond
	maxDelay   = 3 * time.Second
)

// Do repeats attempt with backoff while its error is temporary. It gives up when limit has passed since the first failure.
func Do(ctx context.Context, limit time.Duration, isTemporary func(error) bool, attempt func() error) error {
	err := attempt()
	end := time.Now().Add(limit)
	for delay := firstDelay; err != nil && isTemporary(err) && time.Now().Before(end); delay = min(2*delay, maxDelay) {
		if err := Sleep(ctx, delay/2+rand.N(delay/2)); err != nil {
			return err
		}
		err = attempt()
	}
	return err
}

// Sleep waits for the given time, or returns the reason why ctx has ended.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}

// Pause is like Sleep, and reports whether ctx is still alive.
func Pause(ctx context.Context, d time.Duration) bool { return Sleep(ctx, d) == nil }
