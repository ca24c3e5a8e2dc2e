package gc

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

// RemoveOrphans scans this worker's data chains once and removes the chunks that no row refers to.
// It considers only chunks that are too old for a new command to refer to, by this node's clock.
// The tablet then makes the decision by its own time.
func (w *Worker) RemoveOrphans(ctx context.Context) (removed int, err error) {
	stale := w.cfg.Now().UnixMilli() - tablet.StampAge
	return w.scan(ctx, chain.ChunkID{}, func(h *data.Header) bool { return h.Stamp < stale }, w.askUnreferenced)
}

// removeNewOrphans is like RemoveOrphans for the chunks that were too young for a scan at an earlier time.
func (w *Worker) removeNewOrphans(ctx context.Context, scannedAt time.Time) (removed int, err error) {
	from, stale := scannedAt.UnixMilli()-tablet.StampAge, w.cfg.Now().UnixMilli()-tablet.StampAge
	return w.scan(ctx, firstYoungID(scannedAt), func(h *data.Header) bool { return from <= h.Stamp && h.Stamp < stale }, w.askUnreferenced)
}

// firstYoungID returns an id below those of the chunks that are too young for RemoveOrphans at a time. A chunk can be younger
// than its id if its upload takes long. A scan that misses it for that reason leaves it to the next complete one.
func firstYoungID(at time.Time) chain.ChunkID {
	return chain.ChunkID{Blob: chain.NewBlobID((at.UnixMilli()-2*tablet.StampAge)/1000, chain.ID128{})}
}

// RemoveEarlierOrphans removes the orphans of earlier processes, also those that RemoveOrphans would
// keep for up to tablet.StampAge. Many unfinished uploads before a crash can otherwise keep a disk
// full that long. It begins with the young chunks, because the others can take hours.
func (w *Worker) RemoveEarlierOrphans(ctx context.Context) (removed int, err error) {
	first := firstYoungID(w.cfg.Now())
	isEarlier := func(h *data.Header) bool { return h.Stamp < w.cfg.InUse.OldestStamp() }
	young, youngErr := w.scan(ctx, first, isEarlier, w.askEarlier)
	old, err := w.scan(ctx, chain.ChunkID{}, func(h *data.Header) bool { return h.ID.Compare(first) <= 0 && isEarlier(h) }, w.askEarlier)
	return young + old, errors.Join(youngErr, err)
}

// completePause is the time between two scans of all chunks, as a multiple of their duration. retryPause is the same after an error.
const completePause, retryPause = 25, 4

// schedule chooses the periodic scans. Failed writes leave most orphans, and a scan of the newest chunks finds these. Older chunks
// become orphans only after a store was absent or salvaged, so a large server checks them less often.
type schedule struct {
	// scannedAt is when the last scan began that was complete or has succeeded.
	scannedAt time.Time
	// completeAt is the earliest time of the next scan of all chunks.
	completeAt time.Time
}

func (w *Worker) runPeriodicScan(ctx context.Context, s *schedule) {
	began := w.cfg.Now()
	if began.Before(s.completeAt) {
		if w.runScan(ctx, func(ctx context.Context) (int, error) { return w.removeNewOrphans(ctx, s.scannedAt) }) {
			s.scannedAt = began
		}
		return
	}
	pause := time.Duration(completePause)
	if !w.runScan(ctx, w.RemoveOrphans) {
		pause = retryPause
	}
	s.scannedAt, s.completeAt = began, began.Add(pause*w.cfg.Now().Sub(began))
}

func (w *Worker) scanPeriodically(ctx context.Context) {
	var periodic schedule
	for ticks := time.Tick(w.cfg.OrphansEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
			if w.cfg.Idle.AwaitBusy(ctx) == nil {
				w.runPeriodicScan(ctx, &periodic)
			}
		case <-w.rescans:
			w.runScan(ctx, w.RemoveOrphans)
			if w.cfg.InUse != nil {
				w.runScan(ctx, w.RemoveEarlierOrphans)
			}
		}
	}
}

// Rescan makes Run scan for orphans now, because many chunks have become orphans at once. It is safe for concurrent use.
func (w *Worker) Rescan() {
	select {
	case w.rescans <- struct{}{}:
	default:
	}
}

// earlierScan schedules RemoveEarlierOrphans. Only the goroutine of Run changes it, except for isRequested.
type earlierScan struct {
	isRequested atomic.Bool
	// hasBegun is set while a scan runs, and after one has succeeded.
	hasBegun bool
	// ended receives whether a scan has succeeded.
	ended chan bool
	// began is the time of the last attempt, next the earliest time of the next, and backoff the last pause before one.
	began, next time.Time
	backoff     time.Duration
}

// RequestEarlierScan makes Run remove the orphans of earlier processes even if no disk is nearly full. It has no effect
// without Config.InUse. It is safe for concurrent use.
func (w *Worker) RequestEarlierScan() { w.earlier.isRequested.Store(w.cfg.InUse != nil) }

// isEarlierScanDue reports whether to run RemoveEarlierOrphans now. It runs on a nearly full disk or on request, until it has succeeded once.
func (w *Worker) isEarlierScanDue() bool {
	isWanted := w.nearlyFull() || w.earlier.isRequested.Load()
	return !w.earlier.hasBegun && isWanted && w.cfg.Lister != nil && len(w.cfg.DataChains()) > 0 && !w.cfg.Now().Before(w.earlier.next)
}

// scanEarlier starts RemoveEarlierOrphans if it is due.
func (w *Worker) scanEarlier(ctx context.Context) {
	if w.isEarlierScanDue() {
		w.earlier.hasBegun, w.earlier.began = true, w.cfg.Now()
		w.scans.Go(func() { w.earlier.ended <- w.runScan(ctx, w.RemoveEarlierOrphans) })
	}
}

// endEarlierScan records the result of a scan. The backoff starts short, because chains may not serve yet.
func (w *Worker) endEarlierScan(succeeded bool) {
	s := &w.earlier
	s.hasBegun, s.backoff = succeeded, retry.Backoff(s.backoff, fullCheckEvery, w.cfg.Every)
	now := w.cfg.Now()
	s.next = now.Add(s.backoff)
	if took := now.Sub(s.began); took > 10*w.cfg.Every { // a large server must not scan without a pause because one tablet is down
		s.next = s.began.Add(retryPause * took)
	}
}

// runScan runs a scan, logs its error and reports whether it succeeded.
func (w *Worker) runScan(ctx context.Context, scan func(context.Context) (int, error)) bool {
	began := w.cfg.Now()
	n, err := scan(ctx)
	if err == nil {
		w.cfg.Logger.InfoContext(ctx, "orphan scan ended", "removed", n, "took", w.cfg.Now().Sub(began).Round(time.Millisecond).String())
	} else if ctx.Err() == nil {
		w.cfg.Logger.WarnContext(ctx, "orphan scan failed; retrying in the next scan", "removed", n, "err", err)
	}
	return err == nil
}

// askUnreferenced queries the tail. If the tablet was idle for too long, its time is too old for
// an answer. Then askUnreferenced sends an empty command, which advances the time, and queries
// again.
func (w *Worker) askUnreferenced(ctx context.Context, object objectKey, ask tablet.AskUnreferenced) (tablet.Result, error) {
	q := tablet.Query{Bucket: object.bucket, Key: object.key, Ask: ask}
	for try := range 2 {
		res, err := w.cfg.Index.Query(ctx, q.Owner(), q)
		switch {
		case err != nil:
			return res, err
		case res.Status == tablet.StatusOK:
			return res, nil
		case res.Status != tablet.RefusedTime:
			return res, fmt.Errorf("tablet returned %s", res.Status)
		}
		if try == 0 {
			if err := w.advance(ctx, object, res.Time); err != nil {
				return res, err
			}
		}
	}
	return tablet.Result{}, nil // the tablet's clock is behind, so leave the chunks to a later scan
}

// askEarlier queries chunks of an earlier process. Commands of that process may still be in the logs
// of the tablet's replicas. Once a new entry is committed, each of them is committed or discarded.
func (w *Worker) askEarlier(ctx context.Context, object objectKey, ask tablet.AskUnreferenced) (tablet.Result, error) {
	ask.Stamp = 0
	res, err := w.askUnreferenced(ctx, object, ask)
	if err != nil || len(res.Unreferenced) == 0 {
		return res, err
	}
	if err := w.advance(ctx, object, res.Time); err != nil {
		return res, err
	}
	return w.askUnreferenced(ctx, object, ask)
}

// advance makes the tablet commit an empty entry. time is the last known time of the tablet.
func (w *Worker) advance(ctx context.Context, object objectKey, time int64) error {
	_, err := w.command(ctx, tablet.Command{Bucket: object.bucket, Key: object.key, ObservedTime: time, Action: &tablet.Empty{}})
	return err
}
