package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

// Bounds of the backoff of Do.
const (
	firstDelay = 20 * time.Millisecond
	maxDelay   = 3 * time.Second
)

// Do repeats attempt while its error is temporary, and gives up when limit has passed since the first failure.
// It backs off with jitter, so that callers that failed together do not retry together.
func Do(ctx context.Context, limit time.Duration, isTemporary func(error) bool, attempt func() error) error {
	err := attempt()
	end := time.Now().Add(limit)
	var delay time.Duration
	for err != nil && isTemporary(err) && time.Now().Before(end) {
		delay = Backoff(delay, firstDelay, maxDelay)
		if err := Sleep(ctx, delay/2+rand.N(delay/2)); err != nil {
			return err
		}
		err = attempt()
	}
	return err
}

// Backoff returns the delay that follows last: twice as long, at least first, and at most limit.
// A last delay of zero starts a new series.
func Backoff(last, first, limit time.Duration) time.Duration {
	return min(max(2*last, first), limit)
}

// Sleep waits for d, or until ctx ends. It returns context.Cause(ctx), which is nil while ctx is alive.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}

// Pause is like Sleep, and reports whether ctx is still alive. It suits the condition of a loop.
func Pause(ctx context.Context, d time.Duration) bool { return Sleep(ctx, d) == nil }
