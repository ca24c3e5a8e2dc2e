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
	// awaitFor is how long a query for activity waits at the tail.
	awaitFor = 15 * time.Second
	// pollPause separates these queries, so that each covers several writes of a busy tablet. Each query and its read cost as much as
	// a delivery. The pause adds half its length to the median delay, but only while writes follow each other closely.
	pollPause = 8 * time.Millisecond
	// errorPause follows a query or command that has failed. The store has already retried it.
	errorPause = 500 * time.Millisecond
)

// watcher waits for the activity of one tablet, and wakes its lanes.
type watcher struct {
	pump   *Pump
	tablet chain.Tablet

	running sync.WaitGroup
	mu      sync.Mutex
	lanes   map[tablet.BucketSlot]*signal
}

// signal carries the news for one slot to its lane.
type signal struct {
	wake chan struct{}
	// isChanged is set if the subscriber may have changed.
	isChanged atomic.Bool
}

func newWatcher(p *Pump, t chain.Tablet) *watcher {
	return &watcher{pump: p, tablet: t, lanes: map[tablet.BucketSlot]*signal{}}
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

// wake wakes the lane of a slot, or starts one.
func (w *watcher) wake(ctx context.Context, active tablet.ActiveSlot) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.lanes[active.BucketSlot]
	if s == nil {
		firstKey, hasKeys := w.tablet.FirstKeyOf(active.Bucket)
		if !hasKeys {
			return
		}
		s = &signal{wake: make(chan struct{}, 1)}
		w.lanes[active.BucketSlot] = s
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

// serve runs a lane for each subscriber that has the slot in turn, until one is idle.
func (w *watcher) serve(ctx context.Context, at tablet.BucketSlot, firstKey string, s *signal) {
	for ctx.Err() == nil {
		l := newLane(w.pump, at, firstKey, s)
		if isIdle := l.run(ctx); isIdle && w.forget(at) {
			return
		}
	}
}

// forget removes an idle slot, unless it has just been woken.
func (w *watcher) forget(at tablet.BucketSlot) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lanes[at].wake) > 0 {
		return false
	}
	delete(w.lanes, at)
	return true
}
