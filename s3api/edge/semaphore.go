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
// Other goroutines than the handler's need a context from stage.Detach.
func (s *Semaphore) Acquire(ctx context.Context, req *Request) (release func(), err error) {
	return s.acquire(ctx, req, 1)
}

// Turn is Acquire for the request that ctx belongs to, if any. It is a stage.Turn, and its error is SlowDown. A request's further turns
// come before the first ones of its own client, because it keeps the results of the earlier ones in memory.
func (s *Semaphore) Turn(ctx context.Context) (release func(), err error) {
	req := requestOf(ctx)
	c := s.budget.add(&claim{ex: req.ex, size: 1, resumes: req.ex != nil && req.ex.hadTurn.Swap(true)}, req.party())
	if err := awaitJob(ctx, req, c); err != nil {
		return nil, slowDown().WithCause(err)
	}
	return c.release, nil
}

// acquire is Acquire for a job that counts like n of them, but at most like the share of a network.
func (s *Semaphore) acquire(ctx context.Context, req *Request, n int64) (release func(), err error) {
	c := s.budget.claim(req.ex, req.party(), n)
	if err := awaitJob(ctx, req, c); err != nil {
		return nil, err
	}
	return c.release, nil
}

// awaitJob waits until c is granted. After an error, c has been released.
func awaitJob(ctx context.Context, req *Request, c *claim) error {
	if c.isReady() {
		return nil
	}
	defer stage.Record(ctx, stage.Queue, time.Now())
	if stage.IsDetached(ctx) {
		req = &Request{} // the handler may be waiting for something else
	}
	req.beginQueue()
	select {
	case <-c.ready:
	case <-ctx.Done():
	}
	req.endQueue()
	// The request may have lost its slot after the grant. If its job began, its outcome would be unknown.
	if err := ctx.Err(); err != nil {
		c.release()
		return err
	}
	return nil
}

// turnLength is how long a Job runs before Yield lets others run.
const turnLength = 100 * time.Millisecond

// Job is a job of a Semaphore that may be long. Its methods must be called in the handler's goroutine.
type Job struct {
	req   *Request
	claim *claim
	// began is the start of the job, and turnBegan that of its current turn.
	began, turnBegan time.Time
}

// Begin is like Acquire, for a job that calls Yield between its steps.
func (s *Semaphore) Begin(ctx context.Context, req *Request) (*Job, error) {
	c := s.budget.claim(req.ex, req.party(), 1)
	if err := awaitJob(ctx, req, c); err != nil {
		return nil, err
	}
	return &Job{req: req, claim: c, began: time.Now(), turnBegan: time.Now()}, nil
}

// Yield lets the jobs of other clients run if this one has had its turn. It stays ahead of the jobs of its own client that have not
// begun, because each job that has begun holds memory. After slowAfter, Yield fails if other clients wait for its documents' memory.
func (j *Job) Yield(ctx context.Context) error {
	if time.Since(j.turnBegan) < turnLength {
		return nil
	}
	if ex := j.req.ex; time.Since(j.began) >= slowAfter && ex.blocksDocuments() {
		ex.srv.overload.note(SlowRequestEnded, nil)
		ex.cancel(slowDown().WithCause(errHeldMemory))
		return ctx.Err()
	}
	last := j.claim
	j.claim = last.of.add(&claim{ex: last.ex, size: last.size, resumes: true}, last.from.prefix)
	last.release()
	err := awaitJob(ctx, j.req, j.claim)
	j.turnBegan = time.Now()
	return err
}

// End ends the job.
func (j *Job) End() { j.claim.release() }
