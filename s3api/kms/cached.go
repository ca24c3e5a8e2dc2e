package kms

import (
	"context"
	"sync"
	"time"

	"catena/s3api/stage"
)

const (
	loadTimeout = 10 * time.Second
	// retryAfter is the pause after a failed load, so that requests do not overwhelm a Vault that is recovering.
	retryAfter = time.Second
	// staleWait is how long a load may delay the requests that could use a stale value.
	staleWait = 1500 * time.Millisecond
)

// lifetime has the ages at which a cached value is reloaded in the background, used only if that fails, and no longer used.
type lifetime struct{ refresh, stale, expired time.Duration }

// cached is a value that is loaded on demand. Concurrent callers of get share one load.
type cached[T any] struct {
	lifetime lifetime

	mu      sync.Mutex
	value   *T
	loaded  time.Time // when the load of value began
	order   uint64    // the number of that load
	loads   uint64
	pending *flight[T]
	err     error // of the last load of get, which ended at failed
	failed  time.Time
}

type flight[T any] struct {
	began time.Time
	done  chan struct{}
	value *T
	err   error
}

// loader returns a new value. old may be nil.
type loader[T any] func(ctx context.Context, old *T) (*T, error)

// youngerThan returns the value, or nil.
func (c *cached[T]) youngerThan(age time.Duration) *T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.loaded) >= age {
		return nil
	}
	return c.value
}

// get returns a value that has not expired.
func (c *cached[T]) get(ctx context.Context, load loader[T]) (*T, error) {
	if v := c.youngerThan(c.lifetime.refresh); v != nil {
		return v, nil
	}
	f, err := c.start(load)
	if v := c.youngerThan(c.lifetime.stale); v != nil {
		return v, nil
	}
	stale := c.youngerThan(c.lifetime.expired)
	if f != nil {
		var giveUp <-chan time.Time
		if stale != nil {
			giveUp = time.After(staleWait - time.Since(f.began))
		}
		defer stage.BeginWait(ctx)() // a Vault that hangs must not take all slots from plain requests
		select {
		case <-f.done:
			if err = f.err; err == nil {
				return f.value, nil
			}
		case <-giveUp:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if stale != nil {
		return stale, nil
	}
	return nil, err
}

// start returns a load in progress, or the error of one that has just failed.
func (c *cached[T]) start(load loader[T]) (*flight[T], error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending != nil {
		return c.pending, nil
	}
	if c.err != nil && time.Since(c.failed) < retryAfter {
		return nil, c.err
	}
	f := &flight[T]{began: time.Now(), done: make(chan struct{})}
	c.pending = f
	go func() {
		defer close(f.done)
		ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
		defer cancel()
		f.value, f.err = c.reload(ctx, load)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pending, c.err, c.failed = nil, f.err, time.Now()
	}()
	return f, nil
}

// reload returns the result of a load that begins after the call, and caches it.
func (c *cached[T]) reload(ctx context.Context, load loader[T]) (*T, error) {
	c.mu.Lock()
	c.loads++
	old, order, began := c.value, c.loads, time.Now()
	c.mu.Unlock()
	v, err := load(ctx, old)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && order > c.order {
		c.value, c.order, c.loaded = v, order, began
	}
	return v, err
}
