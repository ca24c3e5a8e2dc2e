package torture

import (
	"context"
	"fmt"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/replicas"
	"catena/cmd/internal/testbed"
)

// This file takes each status between two snapshots of the stores.

// observeEvery is the interval between two requests for the status.
const observeEvery = 250 * time.Millisecond

// lossLag is how long a status may show a lost store as working. The masters wait 2.5 s for a heartbeat, and check every 250 ms.
// Nothing else may lag, because a status asks the nodes for their counts.
const lossLag = 3 * time.Second

// observer is the state of change.observe.
type observer struct {
	// snapshot is the newest one, and taken when it began.
	snapshot *replicas.Snapshot
	taken    time.Time
	// snapshots counts them, and listing is their total duration.
	snapshots int
	listing   time.Duration
	// unsure counts the statuses for which isUnsure is true.
	unsure int
	// worstLag is the longest time after a loss at which a status had not noticed it.
	worstLag time.Duration
	// widest is the greatest width of the range that a sure status had to hit, in chunks.
	widest int64
}

// observe pauses, and then returns a status that has a leader. It judges that one, and all without a leader that precede it.
func (c *change) observe(ctx context.Context) (st admin.Status, m *chain.Map, err error) {
	for began := time.Now(); time.Since(began) < probePatience; {
		if err := c.awaitNextStatus(ctx); err != nil {
			return st, nil, err
		}
		if st, err = c.judgeNextStatus(ctx); err != nil || st.Leader != "" && st.Factor > 0 {
			return st, c.seen.snapshot.Map, err
		}
	}
	return st, nil, fmt.Errorf("torture: the status has no leader after %s", probePatience)
}

// awaitNextStatus pauses until a status is due, and leaves the snapshot that precedes it in c.seen. The first status after a loss is
// due at once, because it is the most likely to be wrong.
func (c *change) awaitNextStatus(ctx context.Context) error {
	if c.seen.snapshot != nil && c.seen.taken.Before(c.faulted) {
		c.seen.snapshot.Lose(c.lost)
		return nil
	}
	if time.Since(c.seen.taken) > observeEvery { // an old snapshot would widen the bounds
		if err := c.takeSnapshot(ctx); err != nil {
			return err
		}
	}
	testbed.Sleep(ctx, observeEvery)
	return nil
}

func (c *change) takeSnapshot(ctx context.Context) error {
	o := &c.seen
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
func (c *change) judgeNextStatus(ctx context.Context) (st admin.Status, err error) {
	before := c.seen.snapshot
	var asked time.Time
	err = c.cluster.Poll(ctx, "a node reports the status", probePatience, func(ctx context.Context) (err error) {
		asked = time.Now()
		st, err = c.cluster.AnyStatus(ctx)
		return err
	})
	if err == nil {
		err = c.takeSnapshot(ctx)
	}
	if err != nil {
		return st, err
	}
	after, sinceLoss := c.seen.snapshot, asked.Sub(c.faulted)
	t := truth{Bounds: replicas.Between(before, after), m: after.Map, lost: c.lost, isLossRecent: sinceLoss <= lossLag}
	lags, err := t.judge(&st)
	if lags {
		c.seen.worstLag = max(c.seen.worstLag, sinceLoss)
	}
	c.countStatus(&st, t.below(0))
	if err != nil && len(c.lost) > 0 {
		err = fmt.Errorf("%s after the loss: %w", sinceLoss.Round(time.Millisecond), err)
	}
	return st, err
}

func (c *change) countStatus(st *admin.Status, below replicas.Range) {
	c.statuses++
	if below.Least.Chunks > 0 {
		c.counted++
	}
	if isUnsure(st) {
		c.seen.unsure++
	} else {
		c.seen.widest = max(c.seen.widest, below.Most.Chunks-below.Least.Chunks)
	}
	if below.Least.Chunks > 0 || isUnsure(st) {
		c.cluster.Logf("status: %d chunks below the factor, %d uncounted chains, leader %q; the stores have %d to %d",
			st.ChunksBelow, st.Uncounted, st.Leader, below.Least.Chunks, below.Most.Chunks)
	}
}

// reportStatuses prints and records how many statuses were judged, and how strictly.
func (c *change) reportStatuses() {
	o := &c.seen
	each := o.listing / time.Duration(max(o.snapshots, 1))
	c.figures["statuses"], c.figures["statuses_with_missing_chunks"], c.figures["statuses_unknown"] = c.statuses, c.counted, o.unsure
	c.figures["status_lag_ms"], c.figures["status_range_chunks"], c.figures["census_us"] = o.worstLag.Milliseconds(), o.widest, each.Microseconds()
	c.logf("  %d statuses judged by the stores: %d while chunks were missing, %d said \"unknown\"; worst lag %s of %s; widest range %d chunks; a census took %s",
		c.statuses, c.counted, o.unsure, o.worstLag.Round(10*time.Millisecond), lossLag, o.widest, each.Round(100*time.Microsecond))
}
