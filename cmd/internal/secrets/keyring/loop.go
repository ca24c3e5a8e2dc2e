package keyring

import (
	"context"
	"time"
)

// inBackground runs f in a goroutine. stop ends its context and waits for it.
func inBackground(f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); f(ctx) }()
	return func() { cancel(); <-done }
}

// repeat calls f at once, after each signal, and soon after each failure, until ctx ends.
func repeat(ctx context.Context, wake <-chan struct{}, f func() error) {
	for {
		var retry <-chan time.Time
		if f() != nil {
			retry = time.After(retryEvery)
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
		case <-retry:
		}
	}
}

func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
