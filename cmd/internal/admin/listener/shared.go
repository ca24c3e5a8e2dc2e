package listener

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// sharedCall runs one call at a time, like singleflight. Callers that arrive during a call share its result, so that many anonymous requests
// cost the server as much as one.
type sharedCall[T any] struct {
	// name describes the call in errors.
	name    string
	timeout time.Duration
	call    func(context.Context) (T, error)

	mu sync.Mutex
	// pending is the call in progress, or nil.
	pending *pendingCall[T]
}

type pendingCall[T any] struct {
	done chan struct{}
	// value and err are set before done is closed.
	value T
	err   error
}

// do returns the result of the call in progress, or of a new one. The caller must not modify it.
func (s *sharedCall[T]) do(ctx context.Context) (value T, err error) {
	s.mu.Lock()
	p := s.pending
	if p == nil {
		p = &pendingCall[T]{done: make(chan struct{})}
		s.pending = p
		go s.run(p)
	}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	select {
	case <-p.done:
		return p.value, p.err
	case <-ctx.Done():
		return value, fmt.Errorf("%s timed out", s.name)
	}
}

func (s *sharedCall[T]) run(pending *pendingCall[T]) {
	ctx, cancel := context.WithTimeout(context.Background(), s.timeout)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			pending.err = fmt.Errorf("%s panicked: %v", s.name, p)
		}
		s.mu.Lock()
		s.pending = nil
		s.mu.Unlock()
		close(pending.done)
	}()
	pending.value, pending.err = s.call(ctx)
}
