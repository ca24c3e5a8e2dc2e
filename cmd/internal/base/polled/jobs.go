package polled

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"
)

var (
	// ErrTooMany means that Jobs.Limit jobs are running.
	ErrTooMany = errors.New("too many jobs are running")
	// ErrUnknown means that a job has expired, or that another process has started it.
	ErrUnknown = errors.New("no such job")
	// ErrClosed means that Close was called.
	ErrClosed = errors.New("the server is stopping")
)

// Jobs runs the jobs of one kind. T is the state of a job, usually a pointer. Polls return it while the job changes it, so it
// must be safe for concurrent use.
//
// The exported fields are required, and must not change after the first call. Jobs is safe for concurrent use.
type Jobs[T any] struct {
	// Limit is the number of jobs that may run at once.
	Limit int
	// Wait is how long Poll waits for the end of a job.
	Wait time.Duration
	// Expiry is how long a job and its result last without a poll. It must exceed Wait.
	Expiry time.Duration

	goroutines sync.WaitGroup

	mu       sync.Mutex
	byID     map[string]*job[T]
	running  int
	isClosed bool
}

type job[T any] struct {
	state  T
	cancel context.CancelFunc
	expiry *time.Timer
	done   chan struct{}
}

// Start calls run in a new goroutine, and returns the id of the job. It fails with ErrTooMany or ErrClosed.
// The context of run ends with ctx, so ctx must outlive the request that starts the job.
func (js *Jobs[T]) Start(ctx context.Context, state T, run func(context.Context)) (string, error) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.isClosed {
		return "", ErrClosed
	}
	if js.running >= js.Limit {
		return "", ErrTooMany
	}
	if js.byID == nil {
		js.byID = map[string]*job[T]{}
	}
	id := rand.Text()
	ctx, cancel := context.WithCancel(ctx)
	j := &job[T]{state: state, cancel: cancel, done: make(chan struct{})}
	j.expiry = time.AfterFunc(js.Expiry, func() { js.Remove(id) })
	js.byID[id] = j
	js.running++
	js.goroutines.Go(func() {
		run(ctx)
		js.mu.Lock()
		defer js.mu.Unlock()
		js.running--
		close(j.done)
	})
	return id, nil
}

// Poll returns the state of a job once it is done, Wait has passed, or ctx has ended. It fails only with ErrUnknown.
// A job that is done can be polled again until it expires, in case the reply is lost.
func (js *Jobs[T]) Poll(ctx context.Context, id string) (state T, isDone bool, err error) {
	js.mu.Lock()
	j := js.byID[id]
	js.mu.Unlock()
	if j == nil {
		return state, false, ErrUnknown
	}
	j.expiry.Reset(js.Expiry)
	select {
	case <-j.done:
		isDone = true
	case <-time.After(js.Wait):
	case <-ctx.Done():
	}
	return j.state, isDone, nil
}

// Remove cancels a job and forgets it. It does not wait for its end.
func (js *Jobs[T]) Remove(id string) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.removeLocked(id)
}

func (js *Jobs[T]) removeLocked(id string) {
	if j := js.byID[id]; j != nil {
		j.expiry.Stop()
		j.cancel()
		delete(js.byID, id)
	}
}

// Close cancels all jobs, and waits until they have ended.
func (js *Jobs[T]) Close() {
	js.mu.Lock()
	js.isClosed = true
	for id := range js.byID {
		js.removeLocked(id)
	}
	js.mu.Unlock()
	js.goroutines.Wait()
}
