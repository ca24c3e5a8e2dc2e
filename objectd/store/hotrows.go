package store

import (
	"slices"
	"sync"
	"sync/atomic"

	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/rows"
)

// hotRows caches the rows of an index replica that almost every request reads: the applied position and the rows of
// buckets. Readers fill it from their snapshots.
//
// Invariant: these rows do not change while a rowCache holds their hotRows. So a writer calls invalidate before it changes
// them, and a reader may use the hotRows that were current both before and after it took its snapshot.
type hotRows struct {
	applied atomic.Pointer[index.Applied] // nil until it is known
	// buckets maps the keys of existing bucket rows to their values. The next hotRows shares the map unless a bucket
	// row changed.
	buckets *sync.Map
}

// rowCache holds the current hotRows of a replica. It holds none while entries are applied or a snapshot is installed.
type rowCache struct{ current atomic.Pointer[hotRows] }

// invalidate makes readers bypass the cache until reset or advance. It returns the previous hotRows, which may be nil.
func (c *rowCache) invalidate() *hotRows { return c.current.Swap(nil) }

// reset starts an empty cache.
func (c *rowCache) reset() { c.current.Store(&hotRows{buckets: &sync.Map{}}) }

// advance starts the cache for the rows after some entries. previous is the result of invalidate.
func (c *rowCache) advance(previous *hotRows, entries []Committed) {
	next, applied := &hotRows{}, entries[len(entries)-1].After
	next.applied.Store(&applied)
	if previous == nil || slices.ContainsFunc(entries, changesBucket) {
		next.buckets = &sync.Map{}
	} else {
		next.buckets = previous.buckets
	}
	c.current.Store(next)
}

func changesBucket(c Committed) bool {
	return slices.ContainsFunc(c.Rows.Deletes, tablet.IsBucketRow) ||
		slices.ContainsFunc(c.Rows.Puts, func(p tablet.Put) bool { return tablet.IsBucketRow(p.Key) })
}

// snapshot returns a snapshot and the hotRows that match it. They are nil if a writer was active meanwhile.
func (c *rowCache) snapshot(db *rowDB) (*rows.Snapshot, *hotRows) {
	before := c.current.Load()
	snap := db.Snapshot()
	if c.current.Load() != before {
		return snap, nil
	}
	return snap, before
}

// getCached is Get for a bucket row. The value is shared with other readers.
func (r *Reader) getCached(key []byte) (value []byte, ok bool, err error) {
	if v, ok := r.hot.buckets.Load(string(key)); ok {
		return v.([]byte), true, r.s.Failed()
	}
	value, ok, err = r.getUncached(key)
	if ok {
		r.hot.buckets.Store(string(key), value)
	}
	return value, ok, err
}
