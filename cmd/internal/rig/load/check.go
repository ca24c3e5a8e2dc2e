package load

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/cmd/internal/rig/history"
	"catena/s3api/objects"
)

// ErrUnanswered is wrapped by the error of Check if a healthy store has not served acknowledged data, in spite of retries.
//
// This can be the only symptom of lost data. A tail that has lost its rows has lost the bucket's
// row, too, and refuses all queries about keys. The gateway then copies the bucket's row from its
// record to the tablet. But the head still has the row in that generation and writes nothing, and
// after eight such attempts the gateway responds with 503. If the record's tablet still has its
// rows, this never ends. (It has them if its log goes back to the start, because a joiner then
// needs no snapshot.) Otherwise, the bucket itself soon disappears.
var ErrUnanswered = errors.New("load: store does not respond for acknowledged data")

// patience is how long Check repeats a request. An attempt may take half of it.
const patience = 40 * time.Second

// Check lists and reads every key, through the stores in turn, and checks the histories. The error includes all findings so far.
// The stores must be healthy. Only clients that do nothing but Add may still be running, and none with Config.Idle.
func (l *Load) Check(ctx context.Context, stores ...Store) error {
	r := readBack{Load: l, stores: stores}
	err := r.all(ctx)
	for _, h := range l.groups {
		l.count(&l.verdict.Groups)
		h.Divided = stores[0].Divides(h.keyPrefix())
		switch err := h.Check(time.Minute); {
		case errors.Is(err, history.ErrNoVerdict):
			l.report(&l.verdict.Undecided, err)
		case err != nil:
			l.report(&l.verdict.Stale, err)
		}
	}
	return errors.Join(l.Verdict().Err(), err, r.late)
}

// readBack is the state of a Check.
type readBack struct {
	*Load
	stores []Store
	turn   atomic.Uint64
	// late is the first failed attempt, if Config.Prompt forbids any.
	late     error
	lateOnce sync.Once
}

// all stops at the first request that it gives up, so that it waits only once.
func (r *readBack) all(ctx context.Context) error {
	if r.cfg.Idle != nil {
		if err := r.cfg.Idle(ctx); err != nil {
			return fmt.Errorf("load: wait for requests to end: %w", err)
		}
	}
	for _, bucket := range r.cfg.Buckets {
		if err := r.listBucket(ctx, r.root(bucket)); err != nil {
			return err
		}
	}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(8)
	read := func(request func(*client, context.Context) error) {
		reads.Go(func() error {
			r.count(&r.verdict.ReadBack)
			return r.insist(ctx, request)
		})
	}
	for _, path := range r.ledger.paths("") {
		read(func(c *client, ctx context.Context) error { return c.get(ctx, path) })
	}
	for _, h := range r.groups {
		read(func(c *client, ctx context.Context) error { return c.listGroup(ctx, h) })
		for key := range history.Keys {
			read(func(c *client, ctx context.Context) error { return c.getRegister(ctx, h, key) })
		}
	}
	return reads.Wait()
}

// listBucket lists all keys of the load in a bucket, on about ten pages.
//
// A write with an unknown outcome may take effect until a later entry of its tablet has committed. So with Config.Idle, it first adds
// an object. No request whose client is gone is left on the server by then, which could otherwise follow that entry.
func (r *readBack) listBucket(ctx context.Context, root string) error {
	if r.cfg.Idle != nil {
		err := r.insist(ctx, func(c *client, ctx context.Context) error {
			return c.write(ctx, Write{Path: fmt.Sprint(root, "fence", r.Keys())}, Content{Seed: 1, Size: 8})
		})
		if err != nil {
			return err
		}
	}
	pageSize := min(addedPage+len(r.ledger.paths(root))/10, 1000)
	return r.insist(ctx, func(c *client, ctx context.Context) error { return c.listLedger(ctx, root, pageSize) })
}

// insist repeats a request while a fault explains its error. Any other error is a finding, which the verdict has.
func (r *readBack) insist(ctx context.Context, request func(*client, context.Context) error) error {
	for began := time.Now(); ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		c := &client{Load: r.Load, store: r.stores[r.turn.Add(1)%uint64(len(r.stores))], isChecking: true}
		actx, cancel := context.WithTimeout(ctx, patience/2)
		err := request(c, actx)
		cancel()
		if err == nil || !isTemporary(err) {
			return nil
		}
		if r.cfg.Prompt {
			r.lateOnce.Do(func() { r.late = fmt.Errorf("load: no response to the first attempt: %w", err) })
		}
		if time.Since(began) >= patience && ctx.Err() == nil {
			return r.giveUp(ctx, err)
		}
	}
	return ctx.Err()
}

// giveUp does not blame the server for a full disk, a rate limit or a refused connection, because these say nothing about its data.
func (r *readBack) giveUp(ctx context.Context, last error) error {
	if IsFull(last) || objects.KindOf(last) == objects.KindSlowDown || isUnreachable(last) {
		return fmt.Errorf("load: no result for %s: %w", patience, last)
	}
	if r.cfg.Healthy != nil {
		if cause := r.cfg.Healthy(ctx); cause != nil {
			return fmt.Errorf("load: no response for %s: %w; but %w", patience, last, cause)
		}
	}
	return fmt.Errorf("%w, for %s: %w", ErrUnanswered, patience, last)
}
