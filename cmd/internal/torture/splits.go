package torture

import (
	"context"
	"errors"
	"time"
)

const (
	// splitWithin is how long a round waits for a split. A store scans its rows at least once in that time.
	splitWithin = 45 * time.Second
	// splitDuration is about how long a split takes.
	splitDuration = 400 * time.Millisecond
)

// errNoSplit is returned by a run with Config.Splits in which no tablet has split.
var errNoSplit = errors.New("torture: no tablet has split")

// awaitSplit waits until a split has begun, and then for a random part of it. Tablets split less often as they multiply, so the
// run ends with the first round that sees none.
func (r *run) awaitSplit(ctx context.Context) {
	begun := func() float64 {
		n, _ := r.srv.Metric(ctx, `catena_master_changes_total{kind="begin_split"}`) // it is missing before the first
		return n
	}
	for before, began := begun(), time.Now(); ctx.Err() == nil && time.Since(began) < splitWithin; time.Sleep(20 * time.Millisecond) {
		if begun() > before {
			r.res.Splits++
			time.Sleep(time.Duration(r.rng.Int64N(int64(splitDuration))))
			return
		}
	}
	r.Until = time.Now()
}
