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

// rowSizes maps the keys of release rows to their sizes.
type rowSizes map[string]rowSize

// pendingCount is a call of PendingRelease.
type pendingCount struct {
	w   *Worker
	out PendingRelease
	// known has the sizes for which earlier counts needed a query, so that a status does not repeat those. It never changes.
	// kept has the sizes for the next count.
	known, kept rowSizes
}

// PendingRelease computes the space of deleted and replaced objects from the release rows. If there
// is an error, it also returns the incomplete result. It is safe for concurrent use.
func (w *Worker) PendingRelease(ctx context.Context) (PendingRelease, error) {
	c := pendingCount{w: w, out: PendingRelease{Bytes: map[chain.ChainID]int64{}}, kept: rowSizes{}}
	c.known, _ = w.rowSizes.Load().(rowSizes)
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
				if err := c.add(ctx, &items[i]); err != nil {
					errs = append(errs, err)
				}
			}
			rows += len(items)
			return rows < maxPending
		})
		if err != nil {
			errs = append(errs, err)
		}
	}
	w.rowSizes.Store(c.kept)
	out := c.out
	if last != 0 {
		grace := w.grace()
		out.From = time.UnixMilli(first).Add(grace)
		out.Until = time.UnixMilli(last).Add(grace + w.cfg.Every + maxReuseDelay)
	}
	err := errors.Join(errs...)
	out.Partial = out.Partial || err != nil || rows >= maxPending
	return out, err
}

// add counts a release row.
func (c *pendingCount) add(ctx context.Context, item *tablet.ReleaseItem) (err error) {
	size, isKnown := c.known[string(item.Row)]
	if !isKnown {
		if size, err = c.w.sizeOf(ctx, item); err != nil {
			return err
		}
	}
	if !listsExtents(item) && !size.isPartial {
		c.kept[string(item.Row)] = size
	}
	for id, n := range size.bytes {
		c.out.Bytes[id] += n
	}
	c.out.Partial = c.out.Partial || size.isPartial
	return nil
}

// rowSize is the space that a release row will free.
type rowSize struct {
	bytes map[chain.ChainID]int64
	// isPartial is set if the row has more parts than one query returns.
	isPartial bool
}

// listsExtents reports whether a release row has its extents. Those of large objects and of uploads need a query.
func listsExtents(item *tablet.ReleaseItem) bool {
	kind := item.Release.Layout.Kind
	return kind != tablet.LayoutManifest && kind != tablet.LayoutUpload
}

func (w *Worker) sizeOf(ctx context.Context, item *tablet.ReleaseItem) (rowSize, error) {
	size, extents := rowSize{bytes: map[chain.ChainID]int64{}}, item.Release.Layout.Extents
	if !listsExtents(item) {
		j := &job{item: *item}
		if err := w.ask(ctx, j); err != nil || j.work == nil { // without work, it is already released
			return rowSize{}, err
		}
		extents, size.isPartial = j.work.Extents, !j.work.Last
	}
	for _, e := range tablet.Stored(extents) {
		size.bytes[e.Chain] += int64(e.Length)
	}
	return size, nil
}
