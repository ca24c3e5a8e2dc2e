package gc

import (
	"context"
	"errors"
	"math"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// maxPending is the maximum number of release rows that PendingRelease counts, about 0.2 s of work.
const maxPending = 100_000

// maxReuseDelay is the maximum time until a store frees the space of removed chunks. It has to
// flush its rows first.
const maxReuseDelay = 30 * time.Second

// PendingRelease describes the space that deleted and replaced objects still occupy.
type PendingRelease struct {
	// Bytes holds the size by data chain. Each member of the chain has that much. It
	// includes content that is shared with a copy of the object and will not be freed.
	Bytes map[chain.ChainID]int64
	// From is when the first chunks will be removed. Until is when all of the space will be
	// free. Both are zero if there is nothing to remove.
	From, Until time.Time
	// Partial is set if the count is incomplete.
	Partial bool
}

// PendingRelease computes the space of deleted and replaced objects from the release rows. If there
// is an error, it also returns the incomplete result. It is safe for concurrent use.
func (w *Worker) PendingRelease(ctx context.Context) (PendingRelease, error) {
	out, sizes := PendingRelease{Bytes: map[chain.ChainID]int64{}}, w.beginSizeScan()
	var errs []error
	var first, last int64
	rows := 0
	for _, t := range w.cfg.Tablets() {
		ask := tablet.AskReleases{Before: math.MaxInt64, Max: tablet.MaxPage}
		err := w.forEachReleasePage(ctx, t, ask, func(items []tablet.ReleaseItem, _ int64) bool {
			for i := range items {
				at := items[i].Release.Time
				if first == 0 || at < first {
					first = at
				}
				last = max(last, at)
				size, err := sizes.visit(ctx, &items[i])
				if err != nil {
					errs = append(errs, err)
				}
				out.add(size)
			}
			rows += len(items)
			return rows < maxPending
		})
		if err != nil {
			errs = append(errs, err)
		}
	}
	sizes.end(len(errs) == 0)
	if last != 0 {
		grace := w.grace()
		out.From = time.UnixMilli(first).Add(grace)
		out.Until = time.UnixMilli(last).Add(grace + w.cfg.Every + maxReuseDelay)
	}
	err := errors.Join(errs...)
	out.Partial = out.Partial || err != nil || rows >= maxPending
	return out, err
}

func (r *PendingRelease) add(size rowSize) {
	for id, n := range size.all {
		r.Bytes[id] += n
	}
	r.Partial = r.Partial || size.isPartial
}
