package torture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/replicas"
)

// This file takes each status between two snapshots of the stores.

// observeEvery is the interval between two requests for the status.
const observeEvery = 250 * time.Millisecond

// lossLag is how long a status may show a lost store as working. The masters wait 2.5 s for a heartbeat, and check every 250 ms.
// A status may also be incomplete for that long. Its counts may only be as old as the previous snapshot.
const lossLag = 3 * time.Second

// observer is the state of change.observe.
type observer struct {
	// snapshot is the latest snapshot. taken is its start time.
	snapshot *replicas.Snapshot
	taken    time.Time
	// snapshots counts them, and listing is their total duration.
	snapshots int
	listing   time.Duration
	// statuses counts the statuses, degraded those during which chunks were missing, and incomplete those that lacked a count.
	statuses, degraded, incomplete int
	// incompleteSince is the time of the first incomplete status since the last complete one, or zero.
	incompleteSince time.Time
	// worstLag is the longest time after a loss at which a status had not noticed it.
	worstLag time.Duration
	// widest is the widest range allowed for a complete status, in chunks.
	widest int64
}

// observe pauses, and then returns a status that has a leader. With judgesStatus, it judges that status, and all
// without a leader that precede it.
func (c *change) observe(ctx context.Context) (st adminapi.Status, m *chain.Map, err error) {
	if !c.judgesStatus {
		retry.Pause(ctx, observeEvery)
		err = c.cluster.Poll(ctx, "a node reports the status", probePatience, func(ctx context.Context) (err error) {
			st, m, err = c.cluster.Observe(ctx)
			return err
		})
		return st, m, err
	}
	for began := time.Now(); time.Since(began) < probePatience; {
		if err := c.awaitNextStatus(ctx); err != nil {
			return st, nil, err
		}
		if st, err = c.judgeNextStatus(ctx); err != nil || st.Leader != "" && st.Factor > 0 {
			return st, c.observer.snapshot.Map, err
		}
	}
	return st, nil, fmt.Errorf("torture: the status has no leader after %s", probePatience)
}

// awaitNextStatus pauses until a status is due, and leaves the snapshot that precedes it in c.observer. The first status after a loss is
// due at once, because it is the most likely to be wrong.
func (c *change) awaitNextStatus(ctx context.Context) error {
	if c.observer.snapshot != nil && c.observer.taken.Before(c.faulted) {
		c.observer.snapshot.RemoveStores(c.lost)
		return nil
	}
	if time.Since(c.observer.taken) > observeEvery { // an old snapshot would widen the bounds
		if err := c.takeSnapshot(ctx); err != nil {
			return err
		}
	}
	retry.Pause(ctx, observeEvery)
	return nil
}

func (c *change) takeSnapshot(ctx context.Context) error {
	o := &c.observer
	return c.cluster.Poll(ctx, "the nodes list their chunks", probePatience, func(ctx context.Context) error {
		var known *chain.Map
		if o.snapshot != nil {
			known = o.snapshot.Map
		}
		began := time.Now()
		s, err := c.cluster.Snapshot(ctx, known, c.lost)
		if err == nil {
			o.snapshot, o.taken, o.snapshots, o.listing = s, began, o.snapshots+1, o.listing+time.Since(began)
		}
		return err
	})
}

// judgeNextStatus takes a status and a snapshot, and judges the status by that snapshot and the previous one.
func (c *change) judgeNextStatus(ctx context.Context) (st adminapi.Status, err error) {
	before := c.observer.snapshot
	var asked time.Time
	err = c.cluster.Poll(ctx, "a node reports the status", probePatience, func(ctx context.Context) (err error) {
		asked = time.Now()
		st, err = c.cluster.AnyStatus(ctx, c.observer.statuses)
		return err
	})
	if err == nil {
		err = c.takeSnapshot(ctx)
	}
	if err != nil {
		return st, err
	}
	after, sinceLoss := c.observer.snapshot, asked.Sub(c.faulted)
	e := expectation{Bounds: replicas.Between(before, after), before: before.Map, after: after.Map, lost: c.lost, isLossRecent: sinceLoss <= lossLag}
	lags, err := e.judge(&st)
	if lags {
		c.observer.worstLag = max(c.observer.worstLag, sinceLoss)
	}
	c.countStatus(&st, e.below(0))
	err = errors.Join(err, c.observer.limitIncomplete(&st, asked))
	if err != nil && len(c.lost) > 0 {
		err = fmt.Errorf("%s after the loss: %w", sinceLoss.Round(time.Millisecond), err)
	}
	return st, err
}

// limitIncomplete returns an error once all statuses have been incomplete for lossLag. They would otherwise escape most checks.
func (o *observer) limitIncomplete(st *adminapi.Status, asked time.Time) error {
	switch {
	case !isIncomplete(st):
		o.incompleteSince = time.Time{}
	case o.incompleteSince.IsZero():
		o.incompleteSince = asked
	case asked.Sub(o.incompleteSince) > lossLag:
		return fmt.Errorf("%w: it has lacked a leader or a count for %s", errStatus, asked.Sub(o.incompleteSince).Round(time.Millisecond))
	}
	return nil
}

func (c *change) countStatus(st *adminapi.Status, below replicas.Range) {
	c.observer.statuses++
	if below.Min.Chunks > 0 {
		c.observer.degraded++
	}
	if isIncomplete(st) {
		c.observer.incomplete++
	} else {
		c.observer.widest = max(c.observer.widest, below.Max.Chunks-below.Min.Chunks)
	}
	if below.Min.Chunks > 0 || isIncomplete(st) {
		c.cluster.Logf("status: %d chunks below the factor, %d uncounted chains, leader %q; the stores have %d to %d",
			st.ChunksBelow, st.Uncounted, st.Leader, below.Min.Chunks, below.Max.Chunks)
	}
}

// reportStatuses prints and records how many statuses were judged, and how strictly.
func (c *change) reportStatuses() {
	o := &c.observer
	each := o.listing / time.Duration(max(o.snapshots, 1))
	c.figures["statuses"], c.figures["statuses_with_missing_chunks"], c.figures["statuses_incomplete"] = o.statuses, o.degraded, o.incomplete
	c.figures["status_lag_ms"], c.figures["status_range_chunks"], c.figures["census_us"] = o.worstLag.Milliseconds(), o.widest, each.Microseconds()
	c.logf("  %d statuses judged by the stores: %d while chunks were missing, %d incomplete; worst lag %s of %s; widest range %d chunks; a census took %s",
		o.statuses, o.degraded, o.incomplete, o.worstLag.Round(10*time.Millisecond), lossLag, o.widest, each.Round(100*time.Microsecond))
}
