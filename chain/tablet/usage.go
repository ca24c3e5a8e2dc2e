package tablet

import (
	"bytes"

	"catena/chain"
)

// Usage is what a bucket, or its part in one tablet, contains. Unfinished uploads do not count.
type Usage struct {
	// Objects and Bytes are the number and size of current versions.
	Objects, Bytes int64
	// Versions and VersionBytes are the number and size of noncurrent versions, without delete markers.
	Versions, VersionBytes int64
	Markers                int64
	Coding                 CodingUsage `json:",omitzero"`
}

// Add adds v to u.
func (u *Usage) Add(v Usage) {
	u.Objects += v.Objects
	u.Bytes += v.Bytes
	u.Versions += v.Versions
	u.VersionBytes += v.VersionBytes
	u.Markers += v.Markers
	u.Coding.Add(v.Coding)
}

// usageOf returns the usage of v, multiplied by n.
func usageOf(v version, n int64) Usage {
	switch {
	case v.isCurrent:
		return Usage{Objects: n, Bytes: n * v.Size, Coding: codingUsageOf(v.Object, n)}
	case v.DeleteMarker:
		return Usage{Markers: n}
	}
	return Usage{Versions: n, VersionBytes: n * v.Size, Coding: codingUsageOf(v.Object, n)}
}

// usageRow is a tablet's count of a bucket. Invariant: Usage is the sum over the bucket's current and version rows with keys
// below next. CountUsage advances next, and every other entry keeps the invariant. So a bucket can be counted while it changes.
type usageRow struct {
	Usage
	// next is nil once all rows are counted.
	next []byte
	// tablet and generation identify the range that was counted. The children of a split count again.
	tablet     chain.TabletID
	generation uint64
}

// loadUsage returns the usage row of a bucket, or nil if there is none for the tablet's current range.
func loadUsage(rows rowSource, t *chain.Tablet, bucket chain.BucketID) *usageRow {
	u := load(rows, usageKey(bucket), decUsageRow)
	if u == nil || u.tablet != t.ID || u.generation != t.Generation {
		return nil
	}
	return u
}

// usageCache has the committed values of the usage and backlog rows that a head has read, or nil for those that do not exist. Every write
// reads one, and reading it from the store took a few percent of a small PUT.
type usageCache map[string][]byte

// maxCachedUsage is the size at which a usageCache is cleared.
const maxCachedUsage = 4096

// add caches a committed row if it is a usage or backlog row.
func (c *usageCache) add(key, value []byte) {
	if kind := rowKind(key[0]); kind != kindUsage && kind != kindBacklog {
		return
	}
	if *c == nil || len(*c) == maxCachedUsage {
		*c = usageCache{}
	}
	(*c)[string(key)] = value
}

// commit applies an entry to the cached rows.
func (c usageCache) commit(rows *Rows) {
	for _, p := range rows.Puts {
		if _, ok := c[string(p.Key)]; ok {
			c[string(p.Key)] = bytes.Clone(p.Value)
		}
	}
	for _, key := range rows.Deletes {
		delete(c, string(key))
	}
}

// account adds a version to the counters if n is 1, and removes it if n is -1. row is the key of its row.
func (x *eval) account(row []byte, v version, n int64) {
	change := usageOf(v, n)
	x.rows.Objects += change.Objects
	x.rows.Bytes += change.Bytes
	if !x.usageLoaded {
		x.usage, x.usageLoaded = loadUsage(x, &x.m.keys.Tablet, x.c.Bucket), true
		if x.usage != nil {
			x.usageBefore = x.usage.Usage
		}
	}
	if u := x.usage; u != nil && (u.next == nil || bytes.Compare(row, u.next) < 0) {
		u.Add(change)
	}
}

// writeUsage writes the usage row if account has changed it.
func (x *eval) writeUsage() {
	if x.usage != nil && x.usage.Usage != x.usageBefore {
		x.put(usageKey(x.c.Bucket), encUsageRow(x.usage))
	}
}

// countUsage writes the row that Gather has computed. The answer's Existed reports whether the count is complete.
func (x *eval) countUsage() Answer {
	x.dependsOn = x.m.lastPending()
	u := x.read.counted
	if u != nil {
		x.put(usageKey(x.c.Bucket), encUsageRow(u))
	}
	return Answer{Status: StatusOK, Existed: u == nil || u.next == nil}
}

// count returns the usage row of a bucket with the next rows added, or nil if the count was complete already.
func (x *gatherer) count(bucket chain.BucketID) *usageRow {
	t := &x.m.keys.Tablet
	u := loadUsage(x, t, bucket)
	switch {
	case u == nil:
		u = &usageRow{next: []byte{0}, tablet: t.ID, generation: t.Generation}
	case u.next == nil:
		return nil
	}
	from, to := bucketSpan(bucket)
	start, left := u.next, x.m.cfg.CountRows
	u.next = nil
	var dec listDecoder
	for _, kind := range []rowKind{kindCurrent, kindVersion} {
		lo, hi := span(kind, t, from, to)
		x.scan(laterKey(lo, start), hi, func(key, value []byte) bool {
			if left == 0 {
				u.next = bytes.Clone(key)
				return false
			}
			left--
			_, err := dec.decode(value)
			x.fail(err)
			u.Add(usageOf(version{&dec.last, kind == kindCurrent}, 1))
			return err == nil
		})
		if u.next != nil {
			break
		}
	}
	return u
}

// usage answers AskUsage.
func (x *queryRun) usage() {
	u := loadUsage(x, &x.v.Tablet, x.q.Bucket)
	if u == nil || u.next != nil {
		x.res.Status = NotFound
		return
	}
	x.res.Usage = &u.Usage
}
