package store

import (
	"slices"
	"sync"
	"sync/atomic"

	"catena/chain/index"
	"catena/chain/tablet"
)

// hotRows caches the rows of an index replica that almost every request reads: the applied position and the rows of
// buckets. Readers fill it from their snapshots.
//
// Invariant: while replica.hot points to a hotRows, these rows do not change. A writer sets replica.hot to nil before it
// changes them, and to a new hotRows afterwards. So a reader that sees the same pointer before and after it takes
// its snapshot may use the cache with that snapshot.
type hotRows struct {
	applied atomic.Pointer[index.Applied] // nil until it is known
	// buckets maps the keys of existing bucket rows to their values. The next hotRows inherits it unless one has changed.
	buckets *sync.Map
}

func newHotRows() *hotRows { return &hotRows{buckets: &sync.Map{}} }

// next returns the cache for the rows after some entries. h may be nil.
func (h *hotRows) next(entries []Committed) *hotRows {
	next, applied := &hotRows{}, entries[len(entries)-1].After
	next.applied.Store(&applied)
	if h == nil || slices.ContainsFunc(entries, changesBucket) {
		next.buckets = &sync.Map{}
	} else {
		next.buckets = h.buckets
	}
	return next
}

func changesBucket(c Committed) bool {
	return slices.ContainsFunc(c.Rows.Deletes, tablet.IsBucketRow) ||
		slices.ContainsFunc(c.Rows.Puts, func(p tablet.Put) bool { return tablet.IsBucketRow(p.Key) })
}

// bucketRow is Get for a bucket row. The value is shared.
func (r *Reader) bucketRow(key []byte) (value []byte, ok bool, err error) {
	if v, ok := r.hot.buckets.Load(string(key)); ok {
		return v.([]byte), true, r.s.Failed()
	}
	if value, ok, err = r.value(key); ok {
		r.hot.buckets.Store(string(key), value)
	}
	return value, ok, err
}
