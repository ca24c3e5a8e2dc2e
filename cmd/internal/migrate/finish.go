package migrate

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/migrate/carry"
)

const (
	// roundTime is the minimum time between the starts of two rounds, so that a writer shows even in a tiny bucket.
	roundTime = time.Second
	// patience is the number of rounds after which the source counts as being in use.
	patience = 4
)

var (
	errInUse  = errors.New("the source is still changing, so the buckets stay closed; stop its writers and its lifecycle rules, and repeat the command")
	errClosed = errors.New("not everything has arrived, so the buckets stay closed; keep the source running. " +
		"Resolve the leftovers and repeat the command, or open the buckets with `catena migrate finish --accept-leftovers`")
)

// Migrate copies until a whole round finds no change, and then opens the buckets.
func (e *Engine) Migrate(ctx context.Context) (Report, error) { return e.complete(ctx, false, false) }

// Finish is like Migrate for a source whose writers have stopped. It fails if they have not.
func (e *Engine) Finish(ctx context.Context, acceptLeftovers bool) (Report, error) {
	return e.complete(ctx, true, acceptLeftovers)
}

func (e *Engine) complete(ctx context.Context, writersStopped, acceptLeftovers bool) (Report, error) {
	err := e.operate(ctx, func() error { return e.converge(ctx, writersStopped) })
	if err == nil && !acceptLeftovers && e.report().LeftoverCount > 0 {
		err = errClosed
	}
	if err == nil {
		err = e.open(ctx)
	}
	if e.stop(ctx); err != nil {
		return e.report(), err
	}
	return e.conclude(ctx)
}

// converge makes rounds until one leaves nothing that another could copy.
func (e *Engine) converge(ctx context.Context, writersStopped bool) error {
	for n := 1; ; n++ {
		next := time.Now().Add(roundTime)
		var isUnsettled atomic.Bool
		err := e.round(ctx, e.all(), func(b *bucket) error {
			isSettled, err := b.settle(ctx, n, writersStopped, next)
			if !isSettled {
				isUnsettled.Store(true)
			}
			return err
		})
		if err != nil {
			return err
		}
		hasNew, err := e.adopt(ctx, false)
		if err != nil {
			return err
		}
		if !hasNew && !isUnsettled.Load() {
			pending, err := e.compareSettings(ctx)
			if err != nil || len(pending) == 0 || n >= patience {
				e.leftovers = append(e.leftovers, pending...)
				return err
			}
		}
		if n == patience && writersStopped {
			return errInUse
		}
		if n == patience {
			e.Say("the source keeps changing; the migration finishes once its writers have stopped")
		}
		if err := retry.Sleep(ctx, time.Until(next)); err != nil {
			return err
		}
	}
}

// settle makes the pass of round n, and reports whether the bucket may open. It takes no second look before the time next.
func (b *bucket) settle(ctx context.Context, n int, writersStopped bool, next time.Time) (bool, error) {
	if b.uncertain.Load() {
		if err := b.e.call(ctx, func() error { return b.save(ctx) }); err != nil { // do not take the bucket back from a successor
			return false, err
		}
		if err := b.begin(ctx); err != nil {
			return false, err
		}
	}
	p, isSettled, err := b.apply(ctx, writersStopped || n > 1)
	if err != nil || !p.thorough || b.uncertain.Load() {
		return false, err
	}
	if isSettled || !writersStopped || n > 1 || p.unsettled > 0 {
		return isSettled, nil
	}
	if err := retry.Sleep(ctx, time.Until(next)); err != nil {
		return false, err
	}
	return p.isQuiet(ctx)
}

// isQuiet reports whether the writers seem to have stopped before a pass that has copied their last changes. A second whole pass
// would double their pause. A writer that spreads its keys shows in the dates of this pass, and any other near its earlier changes.
func (p *pass) isQuiet(ctx context.Context) (bool, error) {
	if p.lastWrite.After(p.src.Opened.Add(time.Second)) {
		return false, nil
	}
	windows, limit := p.windows, 2*windowKeys
	if p.listed.Objects <= int64(maxWindows*limit) {
		windows, limit = map[int]string{0: ""}, -1
	}
	for _, after := range windows {
		second := &pass{bucket: p.bucket, passOptions: p.passOptions, src: p.src, dropsACLs: p.dropsACLs}
		if err := second.merge(ctx, after, limit); err != nil || second.changes+second.unsettled > 0 || len(second.held) > 0 {
			return false, err
		}
	}
	return !p.uncertain.Load(), nil
}

// compareSettings returns what has changed in settings and identities during the round. It adds the leftovers of the identities.
func (e *Engine) compareSettings(ctx context.Context) ([]adminapi.Leftover, error) {
	result, err := e.identities(ctx, carry.Compare)
	if err != nil {
		return nil, err
	}
	e.leftovers = append(e.leftovers, result.Leftovers...)
	pending := pendingChanges("", result)
	err = eachBucket(e.all(), func(b *bucket) error {
		if _, err := e.Source.OpenBucket(ctx, b.name); s3client.AsError(err).Code == "NoSuchBucket" && b.last.leftoverCount > 0 {
			return nil
		} else if err != nil {
			return err
		}
		result, err := e.Carrier.Bucket(ctx, carry.Compare, b.name)
		e.mu.Lock()
		defer e.mu.Unlock()
		if pending = append(pending, pendingChanges(b.name, result)...); b.last.leftoverCount == 0 {
			pending = append(pending, result.Leftovers...)
		}
		return err
	})
	return pending, err
}

// open opens all buckets. It first saves their leftovers, which a later command must see even if this one is killed.
func (e *Engine) open(ctx context.Context) error {
	err := eachBucket(e.all(), func(b *bucket) error {
		if len(e.leftovers) > 0 {
			b.update(func() { b.doc.Error = "not moved: " + e.leftovers[0].String() })
		}
		return e.call(ctx, func() error { return b.save(ctx) })
	})
	if err != nil {
		return err
	}
	return eachBucket(e.all(), func(b *bucket) error {
		doc := b.document()
		doc.Phase = adminapi.PhaseFinished
		if err := b.write(ctx, func(run *imports.Run) error { return run.Finish(ctx, doc) }); err != nil {
			return err
		}
		b.update(func() { b.doc.Phase = adminapi.PhaseFinished })
		b.disown(imports.ErrFinished)
		e.Say("bucket " + b.name + " is open for writing")
		return nil
	})
}
