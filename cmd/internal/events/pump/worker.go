package pump

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain/tablet"
)

const (
	// pageRows is the number of rows in one read. A worker reads while fewer than readAhead keys wait for their first try.
	pageRows  = 512
	readAhead = 256
	// A worker stops reading when it has maxWorkerRows in memory. It evicts the failed keys beyond maxFailedKeys, so that they cannot
	// take all that space.
	maxWorkerRows = 4096
	maxFailedKeys = maxWorkerRows / 4
	// maxTargetMemory limits the bytes of the rows that all workers of one target have in memory. Beyond it, a worker reads only
	// minPageRows, and only when it has nothing else to start. It then keeps only minFailedKeys.
	maxTargetMemory = 64 << 20
	minPageRows     = 4
	minFailedKeys   = 2 * minPageRows
	// editDelay is how long a handled row waits for others, so that one command removes them all. Each command costs a sync on each
	// replica of the tablet. After a crash, the rows that were waiting are delivered again.
	editDelay = 100 * time.Millisecond
	// finalEditTimeout limits how long a worker that ends tries to remove its handled rows. Rows that stay are delivered again.
	finalEditTimeout = 2 * time.Second
	// idleFor is how long a worker without rows waits for new ones before it ends. Its successor has to scan the tablet again.
	idleFor = time.Minute
)

var errResults = errors.New("the handler has returned the wrong number of results")

// worker delivers the change rows that one tablet has for one feed, which is one subscriber of one bucket. It reads rows into its
// schedule, and runs the handler on the batches that the schedule returns. It then sends the tablet an edit for each handled row, which
// removes the row or sets it aside.
//
// One goroutine runs the worker and does its reads. So a read never returns a row whose removal the worker has already seen commit.
// Handlers and edits run in goroutines of their own, and report through channels.
type worker struct {
	pump *Pump
	// at is the bucket and the subscriber's slot in it. firstKey is the bucket's first key in this tablet, which routes requests there.
	at       tablet.BucketSlot
	firstKey string
	wakeup   *wakeup

	// feed describes the subscriber. It is nil if the slot has none, and until the first read sets isKnown. isReplaced is set once the
	// slot has another subscriber, which ends this worker.
	feed                *tablet.Feed
	isKnown, isReplaced bool
	cursor              tablet.ChangeCursor
	// mayHaveRows is set if the cursor may find more rows, and needsFeed if feed may be outdated. No read starts before readAt.
	mayHaveRows, needsFeed bool
	readAt                 time.Time
	isFailing              bool
	// isWoken is set if the slot has had activity since feedAt, which is when a read last returned the feed.
	isWoken bool
	feedAt  time.Time

	schedule *schedule
	// targetBytes is the memory of all workers of this target, and countedBytes is what this worker has added to it.
	targetBytes  *atomic.Int64
	countedBytes int64
	// running is the number of batches that the handler has not returned yet.
	running  int
	finished chan *batch

	// editing is the number of edits that are being sent. The next ones are due at editAt.
	editing int
	editAt  time.Time
	edited  chan error
}

func newWorker(p *Pump, at tablet.BucketSlot, firstKey string, s *wakeup) *worker {
	return &worker{
		pump: p, at: at, firstKey: firstKey, wakeup: s, mayHaveRows: true, needsFeed: true,
		schedule: newSchedule(), targetBytes: new(atomic.Int64), finished: make(chan *batch, readAhead), edited: make(chan error, 1),
	}
}

// run returns when ctx ends, when the slot has another subscriber, or when the worker is idle.
func (w *worker) run(outer context.Context) (isIdle bool) {
	ctx, cancel := context.WithCancel(outer)
	defer func() { cancel(); w.end(ctx) }()
	timer := time.NewTimer(idleFor)
	defer timer.Stop()
	for {
		route, hasRoute := w.route()
		w.evict()
		w.read(ctx, route, hasRoute)
		if w.isReplaced || ctx.Err() != nil {
			return false
		}
		now := time.Now()
		route, hasRoute = w.route()
		if hasRoute {
			w.dispatch(ctx, route, now)
		}
		w.sendEdits(ctx, now)
		w.countMemory()
		timer.Reset(w.nextWait(route, hasRoute, now))
		select {
		case <-ctx.Done():
		case <-w.wakeup.wake:
			w.mayHaveRows, w.isWoken = true, true
			w.needsFeed = w.wakeup.isChanged.Swap(false) || w.needsFeed
		case b := <-w.finished:
			w.finish(b)
		case err := <-w.edited:
			w.editsDone(ctx, err)
		case <-timer.C:
			if w.isIdle() && time.Since(now) >= idleFor {
				return true
			}
		}
		for len(w.finished) > 0 {
			w.finish(<-w.finished)
		}
	}
}

func (w *worker) route() (Route, bool) {
	if w.feed == nil {
		return Route{}, false
	}
	r, ok := w.pump.cfg.Route(w.feed)
	r.BatchSize, r.Parallel = max(r.BatchSize, 1), max(r.Parallel, 1)
	return r, ok
}

func (w *worker) feedID() tablet.FeedID {
	if w.feed == nil {
		return tablet.FeedID{Bucket: w.at.Bucket, Slot: w.at.Slot}
	}
	return w.feed.ID()
}

func (w *worker) isIdle() bool { return !w.mayHaveRows && !w.needsFeed && w.schedule.isEmpty() }

// nextWait returns how long the worker can sleep if nothing wakes it.
func (w *worker) nextWait(route Route, hasRoute bool, now time.Time) time.Duration {
	wait := idleFor
	if w.needsFeed || w.wantsRows(w.readLimit(route, hasRoute)) {
		wait = w.readAt.Sub(now)
	}
	if len(w.schedule.edits) > 0 && w.editing == 0 {
		wait = min(wait, w.editAt.Sub(now))
	}
	if due, ok := w.schedule.due(route); ok && hasRoute && w.running < route.Parallel {
		wait = min(wait, due.Sub(now))
	}
	if !w.isIdle() {
		wait = min(wait, recheckEvery) // the route or the budget may change
	}
	return wait
}

// readLimit returns the number of rows that the worker may read now.
func (w *worker) readLimit(route Route, hasRoute bool) int {
	// A slot without a subscriber needs no route, because its rows are only removed.
	canHandle := w.isKnown && (w.feed == nil || hasRoute)
	hasEnough := len(w.schedule.rows) >= maxWorkerRows || len(w.schedule.ready) >= max(readAhead, route.BatchSize*route.Parallel)
	isStarved := len(w.schedule.ready) == 0 && w.running < max(route.Parallel, 1)
	switch {
	case !canHandle || hasEnough:
		return 0
	case w.targetBytes.Load() < w.pump.memoryLimit:
		return pageRows
	case isStarved:
		return minPageRows
	}
	return 0
}

func (w *worker) wantsRows(limit int) bool {
	return limit > 0 && (w.mayHaveRows || w.schedule.hasKeyToRead() || w.schedule.rescanRows(limit) > 0)
}

// evict limits the failed keys in memory, more strictly if the target's memory budget is used up.
func (w *worker) evict() {
	if w.targetBytes.Load() < w.pump.memoryLimit {
		w.schedule.keepFailed(maxFailedKeys)
	} else {
		w.schedule.keepFailed(minFailedKeys)
	}
}

// read does up to three reads: the next rows of one key, a page at the cursor, and a page of the rescan for evicted keys.
func (w *worker) read(ctx context.Context, route Route, hasRoute bool) {
	// A tablet announces a new subscriber only if its slot has rows at that moment. A worker without a route reads no rows, and would
	// never notice the new one, so it asks for the feed.
	if !hasRoute && w.isWoken && time.Since(w.feedAt) >= recheckEvery {
		w.needsFeed = true
	}
	limit := w.readLimit(route, hasRoute)
	if time.Now().Before(w.readAt) || !w.needsFeed && !w.wantsRows(limit) {
		return
	}
	// The page counts against the budget before it is read, because thousands of workers may start at once.
	w.countedBytes += int64(limit) * rowSize
	w.targetBytes.Add(int64(limit) * rowSize)

	var err error
	if limit > 0 && w.schedule.hasKeyToRead() {
		err = w.readKey(ctx, limit)
	}
	if len(w.schedule.toRead) >= limit {
		limit = 0
	}
	if err == nil && (w.needsFeed || limit > 0 && w.mayHaveRows) {
		err = w.readPage(ctx, limit)
	}
	if rows := w.schedule.rescanRows(limit); err == nil && rows > 0 {
		err = w.rescan(ctx, rows)
	}
	if err != nil {
		w.readAt = time.Now().Add(errorPause)
	}
	w.logError(ctx, err)
}

// rescan reads the next page of the scan that brings evicted keys back.
func (w *worker) rescan(ctx context.Context, rows int) error {
	after := w.schedule.evicted.after
	after.Key = max(after.Key, w.firstKey)
	res, err := w.pump.cfg.Store.ScanChanges(ctx, w.at.Bucket, tablet.AskChangeList{Slot: w.at.Slot, After: after, Max: rows})
	if err != nil || !w.acceptFeed(res.Feed) {
		return err
	}
	w.schedule.addRescanPage(res)
	return nil
}

// readPage reads the next rows at the cursor. With a limit of 0, it only reads the feed.
func (w *worker) readPage(ctx context.Context, limit int) error {
	res, err := w.pump.cfg.Store.ReadChanges(ctx, w.at.Bucket, w.firstKey, tablet.AskChanges{Slot: w.at.Slot, Cursor: w.cursor, Max: limit})
	if err != nil || !w.acceptFeed(res.Feed) {
		return err
	}
	w.cursor, w.needsFeed = res.Cursor, false
	if limit > 0 {
		w.mayHaveRows = res.More
	}
	w.startEditDelay()
	w.schedule.addPage(res)
	return nil
}

// readKey reads more rows of a key whose earlier rows have all been handled.
func (w *worker) readKey(ctx context.Context, limit int) error {
	a := tablet.AskChangeList{Slot: w.at.Slot, After: w.schedule.keyToRead(), OneKey: true, Max: min(limit, maxKeyRows)}
	res, err := w.pump.cfg.Store.ScanChanges(ctx, w.at.Bucket, a)
	if err != nil || !w.acceptFeed(res.Feed) {
		return err
	}
	w.schedule.addKeyPage(res)
	return nil
}

// acceptFeed stores the feed that a read has returned. It reports false if the slot now has another subscriber, or none.
func (w *worker) acceptFeed(feed *tablet.Feed) bool {
	hasComeOrGone := w.isKnown && (feed == nil) != (w.feed == nil)
	isAnother := feed != nil && w.feed != nil && feed.ID() != w.feed.ID()
	if hasComeOrGone || isAnother {
		w.isReplaced = true
		return false
	}
	if !w.isKnown && feed != nil {
		w.targetBytes, w.countedBytes = w.pump.memoryOf(feed.Subscriber.Name), 0
	}
	w.feed, w.isKnown = feed, true
	w.isWoken, w.feedAt = false, time.Now()
	return true
}

// logError logs the first of a series of errors. A nil error ends the series.
func (w *worker) logError(ctx context.Context, err error) {
	if err != nil && !w.isFailing && ctx.Err() == nil {
		w.pump.cfg.Logger.Warn("cannot read or remove the changes of a bucket; retrying", "bucket_id", w.at.Bucket.String(), "slot", w.at.Slot, "err", err)
	}
	w.isFailing = err != nil
}

// countMemory brings this worker's part of the target's memory up to date.
func (w *worker) countMemory() {
	w.targetBytes.Add(w.schedule.bytes - w.countedBytes)
	w.countedBytes = w.schedule.bytes
}

// dispatch starts all batches that are due.
func (w *worker) dispatch(ctx context.Context, route Route, now time.Time) {
	for w.running < route.Parallel {
		b, feed := w.schedule.take(route, now), w.feed
		if b == nil {
			return
		}
		w.running++
		go func() {
			b.results = route.Handle(ctx, feed, b.changes)
			if b.results == nil {
				b.results = make([]error, len(b.changes))
			}
			if len(b.results) != len(b.changes) {
				b.results = slices.Repeat([]error{errResults}, len(b.changes))
			}
			w.finished <- b
		}()
	}
}

func (w *worker) finish(b *batch) {
	w.running--
	w.startEditDelay()
	w.schedule.finish(b, time.Now())
}

// startEditDelay starts the wait for further edits, unless an unsent edit is already waiting. It must be called before the schedule may
// add one.
func (w *worker) startEditDelay() {
	if len(w.schedule.edits) == w.editing {
		w.editAt = time.Now().Add(editDelay)
	}
}

// sendEdits starts to send the next edits if they are due. One command at a time keeps the removals of a key in order.
func (w *worker) sendEdits(ctx context.Context, now time.Time) {
	n := min(len(w.schedule.edits), tablet.MaxEdits)
	isFull := n == tablet.MaxEdits && w.editAt.Sub(now) <= editDelay // a longer wait follows an error
	if n == 0 || w.editing > 0 || now.Before(w.editAt) && !isFull {
		return
	}
	w.editing = n
	id, edits := w.feedID(), w.schedule.edits[:n:n]
	progress := tablet.Progress{Seen: w.cursor.Seen, Oldest: w.schedule.oldestAfter(n, w.cursor.Seen)}
	go func() { w.edited <- w.pump.cfg.Store.FinishChanges(ctx, id, w.firstKey, edits, progress) }()
}

// editsDone handles the result of the command that sendEdits has started.
func (w *worker) editsDone(ctx context.Context, err error) {
	n := w.editing
	w.editing = 0
	if err != nil {
		w.logError(ctx, err)
		w.editAt = time.Now().Add(errorPause)
		return
	}
	needsScan := w.schedule.editsCommitted(n)
	if needsScan {
		w.cursor.HasGap, w.mayHaveRows = true, true
	}
}

// end waits for the worker's goroutines, whose context has ended, and tries to remove the rows that are handled.
func (w *worker) end(ctx context.Context) {
	for w.running > 0 {
		w.finish(<-w.finished)
	}
	if w.editing > 0 {
		w.editsDone(ctx, <-w.edited)
	}
	w.targetBytes.Add(-w.countedBytes)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalEditTimeout)
	defer cancel()
	for edits := range slices.Chunk(w.schedule.edits, tablet.MaxEdits) {
		if err := w.pump.cfg.Store.FinishChanges(ctx, w.feedID(), w.firstKey, edits, tablet.Progress{}); err != nil {
			w.pump.cfg.Logger.Info("handled changes remain, and will be delivered again", "bucket_id", w.at.Bucket.String(), "err", err)
			return
		}
	}
}
