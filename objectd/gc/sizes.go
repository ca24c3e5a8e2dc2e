package gc

import (
	"context"
	"maps"

	"catena/chain"
	"catena/chain/tablet"
)

// The size of a deleted upload or large object takes a query of its own. Each status needs the sizes of all release rows, so
// the worker caches them. Each scan of the rows publishes a new cache, without the rows that no longer exist.

// rowSize is the space that a release row will free.
type rowSize struct {
	bytes map[chain.ChainID]int64
	// isPartial is set if the row has more parts than one query returns.
	isPartial bool
}

// needsQuery reports whether a release row lacks the list of its extents.
func needsQuery(item *tablet.ReleaseItem) bool {
	kind := item.Release.Layout.Kind
	return kind == tablet.LayoutManifest || kind == tablet.LayoutUpload
}

// sizeOf returns the space that a release row will free, or zero if it is already released.
func (w *Worker) sizeOf(ctx context.Context, item *tablet.ReleaseItem) (rowSize, error) {
	size, extents := rowSize{bytes: map[chain.ChainID]int64{}}, item.Release.Layout.Extents
	if needsQuery(item) {
		j := &job{item: *item}
		if err := w.ask(ctx, j); err != nil || j.work == nil {
			return rowSize{}, err
		}
		extents, size.isPartial = j.work.Extents, !j.work.Last
	}
	for _, e := range tablet.Stored(extents) {
		size.bytes[e.Chain] += int64(e.Length)
	}
	return size, nil
}

// sizeCache is immutable once it is published.
type sizeCache map[sizeKey]rowSize

type sizeKey struct {
	row string
	// hasUnlisted is set while an earlier row has yet to release the unlisted parts of the same upload. That will shrink this row.
	hasUnlisted bool
}

// sizeScan provides the sizes of release rows, which must come in the order of their keys.
type sizeScan struct {
	w            *Worker
	cached, next sizeCache
	// unlisted has the uploads with a row for their unlisted parts.
	unlisted map[chain.ID128]bool
}

func (w *Worker) beginSizeScan() *sizeScan {
	s := &sizeScan{w: w, next: sizeCache{}, unlisted: map[chain.ID128]bool{}}
	if cached := w.sizes.Load(); cached != nil {
		s.cached = *cached
	}
	return s
}

func (s *sizeScan) get(ctx context.Context, item *tablet.ReleaseItem) (size rowSize, err error) {
	if !needsQuery(item) {
		return s.w.sizeOf(ctx, item)
	}
	key := sizeKey{row: string(item.Row), hasUnlisted: s.unlisted[item.Release.Layout.Content()]}
	if item.Release.KeepListed {
		s.unlisted[item.Release.Layout.Content()] = true
	}
	size, isCached := s.cached[key]
	if !isCached {
		if size, err = s.w.sizeOf(ctx, item); err != nil {
			return size, err
		}
	}
	s.next[key] = size
	return size, nil
}

// end publishes the cache. An incomplete scan evicts nothing, unless the cache has reached its limit.
func (s *sizeScan) end(isComplete bool) {
	if !isComplete && len(s.cached) < maxPending {
		maps.Copy(s.next, s.cached)
	}
	next := s.next // a pointer into s would keep the old cache alive
	s.w.sizes.Store(&next)
}
