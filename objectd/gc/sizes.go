package gc

import (
	"context"
	"maps"

	"catena/chain"
	"catena/chain/tablet"
)

// Computing the size of a deleted upload or large object requires a query. Each status needs the sizes of all release rows, so
// the worker caches them. Each scan of the rows publishes a new cache, without the rows that no longer exist.

// rowSize is the space that a release row will free.
type rowSize struct {
	// extents is the list in the row itself. Most rows have one, and a map for each would cost an allocation in every status.
	extents []tablet.Extent
	// totals sums the extents that a query has returned, because the list is too long to cache.
	totals map[chain.ChainID]int64
	// isPartial is set if the row has more parts than one query returns.
	isPartial bool
}

// all yields (chain, bytes) pairs. A chain may appear more than once.
func (s rowSize) all(yield func(chain.ChainID, int64) bool) {
	for _, e := range s.extents {
		for _, stored := range e.Stored() {
			if !yield(stored.Chain, int64(stored.Length)) {
				return
			}
		}
	}
	maps.All(s.totals)(yield)
}

// needsQuery reports whether a release row lacks the list of its extents.
func needsQuery(item *tablet.ReleaseItem) bool {
	kind := item.Release.Layout.Kind
	return kind == tablet.LayoutManifest || kind == tablet.LayoutUpload
}

// sizeOf returns the space that a release row will free, or zero if it is already released.
func (w *Worker) sizeOf(ctx context.Context, item *tablet.ReleaseItem) (rowSize, error) {
	if !needsQuery(item) {
		return rowSize{extents: item.Release.Layout.Extents}, nil
	}
	j := &job{item: *item}
	if err := w.ask(ctx, j); err != nil || j.work == nil {
		return rowSize{}, err
	}
	size := rowSize{totals: map[chain.ChainID]int64{}, isPartial: !j.work.Last}
	for _, e := range tablet.Stored(j.work.Extents) {
		size.totals[e.Chain] += int64(e.Length)
	}
	return size, nil
}

// sizeCache maps the keys of release rows to their sizes. It is immutable once it is published.
type sizeCache map[string]rowSize

// forgetSizes empties the cache. Scans in progress then publish nothing.
func (w *Worker) forgetSizes() { w.sizes.Store(&sizeCache{}) }

// sizeScan provides the sizes of the release rows for one count.
type sizeScan struct {
	w            *Worker
	cached, next *sizeCache
}

func (w *Worker) beginSizeScan() sizeScan {
	return sizeScan{w: w, cached: w.sizes.Load(), next: &sizeCache{}}
}

// visit returns the size of a row, and keeps it for the next scan.
func (s sizeScan) visit(ctx context.Context, item *tablet.ReleaseItem) (size rowSize, err error) {
	size, isCached := (*s.cached)[string(item.Row)]
	if !isCached {
		size, err = s.w.sizeOf(ctx, item)
	}
	if err == nil && needsQuery(item) {
		(*s.next)[string(item.Row)] = size
	}
	return size, err
}

// end publishes the cache. An incomplete scan evicts nothing, unless the cache has reached its limit.
func (s sizeScan) end(isComplete bool) {
	if !isComplete && len(*s.cached) < maxPending {
		maps.Copy(*s.next, *s.cached)
	}
	s.w.sizes.CompareAndSwap(s.cached, s.next)
}
