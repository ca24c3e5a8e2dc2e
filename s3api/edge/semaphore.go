package edge

import (
	"context"
	"time"

	"catena/s3api/stage"
)

// Semaphore limits how many expensive jobs run at once. Client networks take turns, and each can run
// only some of the jobs, so that it cannot block the others. Within a network, accounts and credentials take
// turns, and the jobs of each start in the order in which they arrive.
type Semaphore struct{ budget *budget }

// NewSemaphore returns a Semaphore for total jobs, of which one network can run at most share.
func NewSemaphore(total, share int) *Semaphore {
	b := newBudget(int64(total), int64(share))
	b.inOrder = true
	return &Semaphore{b}
}

// Acquire waits until a job of req may run. The job must call release at its end. If ctx ends
// first, Acquire returns the error of ctx. While req waits, another request can take its slot.
// Acquire must be called in the handler's goroutine.
func (s *Semaphore) Acquire(ctx context.Context, req *Request) (release func(), err error) {
	return s.acquire(ctx, req, 1)
}

// acquire is Acquire for a job that counts like n of them, but at most like the share of a network.
func (s *Semaphore) acquire(ctx context.Context, req *Request, n int64) (release func(), err error) {
	c := s.budget.claim(req.ex, req.party(), n)
	if c.isReady() {
		return c.release, nil
	}
	defer stage.Record(ctx, stage.Queue, time.Now())
	req.beginQueue()
	select {
	case <-c.ready:
	case <-ctx.Done():
	}
	req.endQueue()
	// The request may have lost its slot after the grant. If its job began, its outcome would be unknown.
	if err := ctx.Err(); err != nil {
		c.release()
		return nil, err
	}
	return c.release, nil
}
