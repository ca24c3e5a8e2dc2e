package conversion

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

const (
	// maxInFlight is the size of the versions that are converted at once, so that they share syncs. Each counts as at least
	// minInFlight. A larger one runs alone, so a Room never sees more than one large blob.
	maxInFlight, minInFlight = 32 << 20, 1 << 20
	// orderBytes is the size of the time and the rev, with which a sorted record begins.
	orderBytes = 16
)

var errStale = errors.New("the list of versions is stale")

// backlog is one pass over the waiting versions of some buckets of one owner. It converts them in the order in which they were
// written, which is that of their chunks on all disks.
type backlog struct {
	w       *Worker
	buckets map[string]tablet.Record
	tablets []chain.Tablet
	// ownersTurn is shared by the backlogs of an owner. Only the one that has it waits for Worker.turn.
	ownersTurn lock
	// turnEnds is zero between turns. atTurn has the worker's counts from the start of the turn.
	turnEnds time.Time
	atTurn   Counts
	running  sync.WaitGroup
	isDone   atomic.Bool
}

func waitingSchema(v *codec.Visitor, w *versionID) {
	v.String(1, &w.bucket)
	codec.Nested(v, 2, &w.NamedVersion, tablet.NamedVersionSchema)
}

func (b *backlog) run(ctx context.Context) {
	defer b.isDone.Store(true)
	began := time.Now()
	err := b.w.cfg.Sort(func(add func([]byte)) error { return b.scan(ctx, add) }, func(record []byte) error {
		var v versionID
		if err := codec.Decode("waiting version", record[orderBytes:], &v, waitingSchema); err != nil {
			return err
		}
		return b.convert(ctx, v)
	})
	b.endTurn()
	b.running.Wait()
	if err == nil {
		b.w.forgetFailures(func(v versionID, seenAt time.Time) bool {
			_, ok := b.buckets[v.bucket]
			return ok && seenAt.Before(began)
		})
	} else if err != errStale {
		b.w.fail(ctx, err)
	}
}

// scan adds a record for each waiting version. An imported one has a foreign time, so only its rev shows when it was written.
func (b *backlog) scan(ctx context.Context, add func([]byte)) error {
	b.w.scanning.acquire()
	defer b.w.scanning.release()
	began := time.Now()
	b.w.scan(ctx, b.tablets, b.buckets, func(bucket string, page tablet.UnconvertedResult) bool {
		for _, v := range page.Versions {
			m := b.buckets[bucket].Migration
			written := max(v.Written, m.Began, m.Finished)
			record := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(written)), v.Rev)
			add(codec.Append(record, &versionID{bucket, v}, waitingSchema))
		}
		retry.Pause(ctx, min(restFactor*time.Since(began), maxRest)) // the scan checks ctx
		b.w.scanning.release()                                       // a long scan must not delay the other backlogs
		b.w.scanning.acquire()
		began = time.Now()
		return true
	})
	return ctx.Err()
}

// convert starts the conversion of a version. It completes that of a large one, whose blobs may need several turns.
func (b *backlog) convert(ctx context.Context, v versionID) error {
	weight := min(max(v.Size, minInFlight), maxInFlight)
	if v.Size == 0 { // an older release does not tell the size
		weight = maxInFlight
	}
	for {
		if err := b.keepTurn(ctx); err != nil {
			return err
		}
		if err := b.w.inFlight.Acquire(ctx, weight); err != nil {
			return err
		}
		if weight < maxInFlight {
			break
		}
		more := b.w.step(ctx, v)
		if b.w.inFlight.Release(weight); !more {
			return nil
		}
	}
	b.running.Go(func() {
		defer b.w.inFlight.Release(weight)
		for b.w.step(ctx, v) {
		}
	})
	return nil
}

// keepTurn waits for the next turn if the last one is over. It returns errStale if the worker has other tablets now, or if all
// versions of that turn had changed.
func (b *backlog) keepTurn(ctx context.Context) error {
	if time.Now().Before(b.turnEnds) {
		return nil
	}
	if !b.turnEnds.IsZero() {
		b.endTurn()
		now, isSame := b.w.Counts(), func(x, y chain.Tablet) bool { return x.ID == y.ID && x.Generation == y.Generation }
		wasInVain := now.Superseded > b.atTurn.Superseded && now.Bytes == b.atTurn.Bytes && now.Versions == b.atTurn.Versions
		if wasInVain || !slices.EqualFunc(b.tablets, b.w.cfg.Tablets(), isSame) {
			return errStale
		}
	}
	b.ownersTurn.acquire()
	b.w.turn.acquire()
	b.turnEnds, b.atTurn = time.Now().Add(turnTime), b.w.Counts()
	return ctx.Err()
}

func (b *backlog) endTurn() {
	if !b.turnEnds.IsZero() {
		b.turnEnds = time.Time{}
		b.w.turn.release()
		b.ownersTurn.release()
	}
}

// lock is a mutex that serves its waiters in order. It needs a capacity of one.
type lock chan struct{}

func (l lock) acquire() { l <- struct{}{} }
func (l lock) release() { <-l }
