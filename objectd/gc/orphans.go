package gc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

// listPage is the number of chunks that are listed together.
const listPage = 1000

// RemoveOrphans scans this worker's data chains once and removes the chunks that no row refers to.
// It considers only chunks that are too old for a new command to refer to, by this node's clock.
// The tablet then makes the decision by its own time.
func (w *Worker) RemoveOrphans(ctx context.Context) (removed int, err error) {
	stale := w.cfg.Now().UnixMilli() - tablet.StampAge
	return w.scan(ctx, func(h *data.Header) bool { return h.Stamp < stale }, w.askUnreferenced)
}

// RemoveEarlierOrphans removes the orphans of earlier processes, also those that RemoveOrphans would
// keep for up to tablet.StampAge. Many unfinished uploads before a crash can otherwise keep a disk
// full that long.
func (w *Worker) RemoveEarlierOrphans(ctx context.Context) (removed int, err error) {
	return w.scan(ctx, func(h *data.Header) bool { return h.Stamp < w.cfg.InUse.OldestStamp() }, w.askEarlier)
}

func (w *Worker) scanPeriodically(ctx context.Context) {
	for ticks := time.Tick(w.cfg.OrphansEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
			if w.cfg.Idle.AwaitBusy(ctx) == nil {
				w.runScan(ctx, w.RemoveOrphans)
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
	// next is the earliest time of the next attempt, and backoff the last pause before one.
	next    time.Time
	backoff time.Duration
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
		w.earlier.hasBegun = true
		w.scans.Go(func() { w.earlier.ended <- w.runScan(ctx, w.RemoveEarlierOrphans) })
	}
}

// endEarlierScan records the result of a scan. The backoff starts short, because chains may not serve yet.
func (w *Worker) endEarlierScan(succeeded bool) {
	s := &w.earlier
	s.hasBegun, s.backoff = succeeded, min(max(2*s.backoff, fullCheckEvery), w.cfg.Every)
	s.next = w.cfg.Now().Add(s.backoff)
}

// runScan runs a scan, logs its error and reports whether it succeeded.
func (w *Worker) runScan(ctx context.Context, scan func(context.Context) (int, error)) bool {
	n, err := scan(ctx)
	if err != nil && ctx.Err() == nil {
		w.cfg.Logger.WarnContext(ctx, "orphan scan failed; retrying in the next scan", "removed", n, "err", err)
	}
	return err == nil
}

// asker asks the owner of an object which of the given chunks are orphans.
type asker func(ctx context.Context, object objectKey, ask tablet.AskUnreferenced) (tablet.Result, error)

// scan removes the candidates that the tablets confirm as orphans. It calls candidate after it has
// listed the chunk, because InUse.OldestStamp covers only chunks written before the call.
func (w *Worker) scan(ctx context.Context, candidate func(*data.Header) bool, ask asker) (removed int, err error) {
	if w.cfg.Lister == nil {
		return 0, nil
	}
	var errs []error
	for _, c := range w.cfg.DataChains() {
		n, err := w.scanChain(ctx, c, candidate, ask)
		removed += n
		if err != nil {
			errs = append(errs, fmt.Errorf("gc: orphans of chain %d: %w", c, err))
		}
	}
	return removed, errors.Join(errs...)
}

// objectKey identifies the object that a chunk was written for.
type objectKey struct {
	bucket chain.BucketID
	key    string
}

func (w *Worker) scanChain(ctx context.Context, c chain.ChainID, candidate func(*data.Header) bool, ask asker) (removed int, err error) {
	var after chain.ChunkID
	var errs []error
	for more := true; more && ctx.Err() == nil; {
		var page []data.Header
		if page, more, err = w.cfg.Lister.ListChunks(ctx, c, after, listPage); err != nil {
			return removed, errors.Join(append(errs, err)...)
		}
		if len(page) == 0 {
			break
		}
		after = page[len(page)-1].ID
		for object, group := range byObject(page, candidate) {
			n, err := w.removeOrphans(ctx, c, object, group, ask)
			removed += n
			if err != nil {
				w.m.failures.Inc()
				errs = append(errs, err)
			}
		}
	}
	return removed, errors.Join(append(errs, ctx.Err())...)
}

// byObject returns the candidates among the chunks, by object.
func byObject(page []data.Header, candidate func(*data.Header) bool) map[objectKey][]data.Header {
	objects := map[objectKey][]data.Header{}
	for _, h := range page {
		if !h.Bucket.IsZero() && candidate(&h) {
			object := objectKey{h.Bucket, h.Key}
			objects[object] = append(objects[object], h)
		}
	}
	return objects
}

// removeOrphans asks the owner of some chunks which of them are unreferenced, and removes those.
func (w *Worker) removeOrphans(ctx context.Context, c chain.ChainID, object objectKey, group []data.Header, ask asker) (int, error) {
	q := tablet.AskUnreferenced{}
	for _, h := range group {
		q.Chunks = append(q.Chunks, h.ID)
		q.Stamp = max(q.Stamp, h.Stamp)
	}
	res, err := ask(ctx, object, q)
	if err != nil || len(res.Unreferenced) == 0 {
		return 0, err
	}
	if err := w.removeChunks(ctx, c, res.Unreferenced); err != nil {
		return 0, err
	}
	for _, h := range group {
		if slices.Contains(res.Unreferenced, h.ID) {
			w.room.noteFreeing(w.cfg.Now(), int64(h.Size))
		}
	}
	w.m.orphans.Add(float64(len(res.Unreferenced)))
	w.cfg.Logger.InfoContext(ctx, "orphans removed", "chain", c, "bucket", object.bucket, "chunks", len(res.Unreferenced),
		"stamp", time.UnixMilli(q.Stamp).UTC())
	return len(res.Unreferenced), nil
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
