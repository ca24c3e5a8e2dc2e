package fsck

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
)

const (
	// retryTimeout is how long a step is retried. It covers a failover or a split.
	retryTimeout = 20 * time.Second
	// callTimeout is long, because one call may scan a whole tablet. Calls to a failed node or disk end earlier.
	callTimeout = 5 * time.Minute
	// storeTimeout covers a count or a sort of all rows on a hard disk.
	storeTimeout = 3 * time.Hour
	// briefRetryTimeout is how long a step is retried right after another one has timed out.
	briefRetryTimeout = 100 * time.Millisecond
	// restFactor is the length of a rest relative to its request, so a check that yields works a quarter of the time.
	// maxRest keeps a stalled request from using up retryTimeout.
	restFactor = 3
	maxRest    = 2 * time.Second
)

func (c *Checker) call(ctx context.Context, q Request) (Reply, error) {
	timeout := callTimeout
	if q.Op == OpSweep || q.Op == OpRecount {
		timeout = storeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	q.Limit = c.cfg.PageSize
	began := time.Now()
	reply, err := c.cfg.Cluster.Examine(ctx, q)
	if c.cfg.Yield && reply.Busy {
		retry.Pause(ctx, min(restFactor*time.Since(began), maxRest))
	}
	if err == nil && (q.Op == OpCopies && len(reply.Copies) != len(q.Chunks) || q.Op == OpClaims && len(reply.Claims) != len(q.Chunks)) {
		err = errors.New("incomplete reply")
	}
	return reply, err
}

func (c *Checker) ask(ctx context.Context, cfg *chain.Config, member chain.ReplicaID, q Request) (Reply, error) {
	q.Chain, q.Epoch, q.Replica = cfg.Chain, cfg.Epoch, member
	reply, err := c.call(ctx, q)
	if err != nil {
		return Reply{}, fmt.Errorf("replica %s: %w", member, err)
	}
	return reply, nil
}

// askAll returns the replies of all Serving members, in their order. A member that has left the chain unknowingly may answer, but
// the others then refuse the epoch.
func (c *Checker) askAll(ctx context.Context, cfg *chain.Config, q Request) ([]Reply, error) {
	if len(cfg.Serving) == 0 {
		return nil, errors.New("no serving replica")
	}
	replies, errs := make([]Reply, len(cfg.Serving)), make([]error, len(cfg.Serving))
	var calls sync.WaitGroup
	for i, member := range cfg.Serving {
		calls.Go(func() { replies[i], errs[i] = c.ask(ctx, cfg, member, q) })
	}
	calls.Wait()
	return replies, cmp.Or(errs...)
}

// poll calls isDone with backoff until it returns true, for a limited time after the first call. It returns the last result.
func poll(ctx context.Context, limit time.Duration, isDone func() bool) bool {
	if isDone() {
		return true
	}
	var pause time.Duration
	for began := time.Now(); time.Since(began) < limit; {
		pause = retry.Backoff(pause, 2*time.Millisecond, limit/20)
		if !retry.Pause(ctx, pause) {
			return false
		}
		if isDone() {
			return true
		}
	}
	return false
}

// retry repeats a step with the newest map, and reports whether it has succeeded. Otherwise its subject is listed as unchecked.
func (c *Checker) retry(ctx context.Context, subject string, step func(*chain.Map) error) bool {
	c.mu.Lock()
	isSkipped, skippedAt := c.skipped[subject], c.skippedAt
	c.mu.Unlock()
	if isSkipped {
		return false
	}
	limit := retryTimeout
	if time.Since(skippedAt) < limit { // an outage usually affects many chains, and one wait covers them all
		limit = briefRetryTimeout
	}
	err := ctx.Err()
	if err != nil || !poll(ctx, limit, func() bool { err = step(c.cfg.Cluster.Map()); return err == nil }) {
		c.skip(subject, err)
	}
	return err == nil
}

func (c *Checker) skip(subject string, why error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skipped[subject], c.skippedAt = true, time.Now()
	c.report.Unchecked = append(c.report.Unchecked, fmt.Sprintf("%s: %v", subject, why))
}

// uncheckedError returns an error that lists what was skipped, or nil.
func (c *Checker) uncheckedError() error {
	if unchecked := c.Report().Unchecked; len(unchecked) > 0 {
		return errors.New(strings.Join(unchecked, "; "))
	}
	return nil
}

func chainName(id chain.ChainID) string { return fmt.Sprintf("chain %d", id) }

// cursor is a position in the rows of the owner keys from start to end. The zero value is the beginning of all tablets.
type cursor struct{ start, end, row []byte }

// pageFunc handles a page of a tablet. It returns the first row of the next one, or nil. It is called again after an error.
type pageFunc func(t *chain.Tablet, cfg *chain.Config, from []byte) (next []byte, err error)

// walk handles all pages from a cursor on. If a tablet splits, its child continues at the same row key. So each row that exists
// during the whole walk is in exactly one page.
func (c *Checker) walk(ctx context.Context, from cursor, page pageFunc) {
	for queue := []cursor{from}; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		narrow := func(m *chain.Map) *chain.Tablet {
			t := m.Find(at.start)
			if len(t.End) > 0 && (len(at.end) == 0 || bytes.Compare(t.End, at.end) < 0) {
				queue, at.end = append(queue, cursor{t.End, at.end, at.row}), t.End
			}
			return t
		}
		step := func(m *chain.Map) error {
			t := narrow(m)
			next, err := page(t, new(m.Chains[t.Chain]), at.row)
			if err == nil {
				at.row = next
			}
			return err
		}
		name := chainName(narrow(c.cfg.Cluster.Map()).Chain)
		for more := true; more; {
			more = c.retry(ctx, name, step) && at.row != nil
		}
	}
}
