package notify

import (
	"context"
	"sync/atomic"
	"time"
)

// cache has the last result of a load. Loads run one at a time, so an older result never replaces a newer one.
type cache[T any] struct {
	load func(context.Context) (T, error)
	// loading is a lock whose wait can be canceled. A load holds it.
	loading       chan struct{}
	last          atomic.Pointer[loaded[T]]
	invalidations atomic.Uint64
}

// loaded has a value, with the time and the number of invalidations at which its load began.
type loaded[T any] struct {
	value         T
	began         time.Time
	invalidations uint64
}

func newCache[T any](load func(context.Context) (T, error)) *cache[T] {
	c := &cache[T]{load: load, loading: make(chan struct{}, 1)}
	c.last.Store(&loaded[T]{})
	return c
}

// peek returns the last value, however old. It is the zero value before the first load.
func (c *cache[T]) peek() T { return c.last.Load().value }

// invalidate makes the next get load the value again.
func (c *cache[T]) invalidate() { c.invalidations.Add(1) }

// get returns a value that is younger than maxAge. With an error, it returns the last value.
func (c *cache[T]) get(ctx context.Context, maxAge time.Duration) (T, error) {
	oldest, invalidations := time.Now().Add(-maxAge), c.invalidations.Load()
	isFresh := func() bool { l := c.last.Load(); return l.began.After(oldest) && l.invalidations >= invalidations }
	if isFresh() {
		return c.peek(), nil
	}
	select {
	case c.loading <- struct{}{}:
		defer func() { <-c.loading }()
	case <-ctx.Done():
		return c.peek(), ctx.Err()
	}
	if isFresh() {
		return c.peek(), nil
	}
	next := &loaded[T]{began: time.Now(), invalidations: c.invalidations.Load()}
	value, err := c.load(ctx)
	if err != nil {
		return c.peek(), err
	}
	next.value = value
	c.last.Store(next)
	return value, nil
}

// wait returns once a load that is in progress has ended.
func (c *cache[T]) wait() {
	c.loading <- struct{}{}
	<-c.loading
}
