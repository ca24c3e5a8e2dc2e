package pump

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

const (
	// awaitFor is how long the tablet holds a query for activity while nothing happens.
	awaitFor = 15 * time.Second
	// pollPause separates these queries, so that each covers several writes of a busy tablet. Each query and its read cost as much as
	// a delivery. The pause adds half its length to the median delay, but only while writes follow each other closely.
	pollPause = 8 * time.Millisecond
	// errorPause is the pause after a query or command has failed. Config.Store has already retried it.
	errorPause = 500 * time.Millisecond
)

// watcher keeps one long poll open at a tablet, which returns the subscribers that have new change rows. It wakes the worker of each,
// or starts one. A subscriber is identified by its bucket and its slot in that bucket.
type watcher struct {
	pump   *Pump
	tablet chain.Tablet

	running sync.WaitGroup
	mu      sync.Mutex
	workers map[tablet.BucketSlot]*wakeup
}

// wakeup passes the activity of one slot from the watcher to the slot's worker.
type wakeup struct {
	wake chan struct{}
	// isChanged is set if the subscriber may have changed.
	isChanged atomic.Bool
}

func newWatcher(p *Pump, t chain.Tablet) *watcher {
	return &watcher{pump: p, tablet: t, workers: map[tablet.BucketSlot]*wakeup{}}
}

func (w *watcher) run(ctx context.Context) {
	defer w.running.Wait()
	ask := tablet.AskActivity{WaitMs: awaitFor.Milliseconds()}
	for pause, isFailing := time.Duration(0), false; retry.Pause(ctx, pause); {
		res, err := w.pump.cfg.Store.AwaitChanges(ctx, w.tablet.Start, ask)
		if err != nil {
			if !isFailing && ctx.Err() == nil {
				w.pump.cfg.Logger.Info("changes of a tablet wait until it answers", "chain", w.tablet.Chain, "err", err)
			}
			pause, isFailing = errorPause, true
			continue
		}
		pause, isFailing, ask.Since = pollPause, false, res.At
		for _, active := range res.Slots {
			w.wake(ctx, active)
		}
	}
}

// wake wakes the worker of a slot, or starts one.
func (w *watcher) wake(ctx context.Context, active tablet.ActiveSlot) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.workers[active.BucketSlot]
	if s == nil {
		firstKey, hasKeys := w.tablet.FirstKeyOf(active.Bucket)
		if !hasKeys {
			return
		}
		s = &wakeup{wake: make(chan struct{}, 1)}
		w.workers[active.BucketSlot] = s
		w.running.Go(func() { w.serve(ctx, active.BucketSlot, firstKey, s) })
		return
	}
	if active.IsChanged {
		s.isChanged.Store(true)
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// serve runs the worker of a slot until it is idle. If another subscriber takes the slot, it starts a new worker.
func (w *watcher) serve(ctx context.Context, at tablet.BucketSlot, firstKey string, s *wakeup) {
	for ctx.Err() == nil {
		isIdle := newWorker(w.pump, at, firstKey, s).run(ctx)
		if isIdle && w.forget(at) {
			return
		}
	}
}

// forget removes an idle slot, unless it has just been woken.
func (w *watcher) forget(at tablet.BucketSlot) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.workers[at].wake) > 0 {
		return false
	}
	delete(w.workers, at)
	return true
}
