package tablet

import (
	"bytes"
	"maps"
	"slices"

	"catena/chain"
)

// readForWrite reads the rows that a new version of a key needs, and returns the current row.
func (x *gatherer) readForWrite(bucket chain.BucketID, key string) []byte {
	x.get(usageKey(bucket))
	if x.versioning == VersioningSuspended {
		findVersionRow(x, bucket, key, NullVersion)
	}
	return x.get(currentKey(bucket, key))
}

// readVersion reads the rows that findVersion needs. It reads all of them even if the current row has the version, because an
// earlier delete of the same command may remove that row.
func (x *gatherer) readVersion(bucket chain.BucketID, key, name string) {
	x.get(currentKey(bucket, key))
	if rev := revOf(name); rev != 0 {
		x.get(versionKey(bucket, key, rev))
	}
	if l := load(x, lookupKey(bucket, key, name), decLookup); l != nil {
		x.get(versionKey(bucket, key, l.rev))
	}
}

// readForDeletes reads the rows that the deletes of a command need.
func (x *gatherer) readForDeletes(bucket chain.BucketID, deletes []DeleteKey) {
	var byKey map[string][]*DeleteKey
	if x.versioning != Unversioned {
		byKey = map[string][]*DeleteKey{}
	}
	for i := range deletes {
		d := &deletes[i]
		if !x.m.keys.Contains(chain.OwnerKey(bucket, d.Key)) {
			continue
		}
		x.readForWrite(bucket, d.Key)
		if d.Version != "" {
			x.readVersion(bucket, d.Key, d.Version)
		}
		if byKey != nil {
			byKey[d.Key] = append(byKey[d.Key], d)
		}
	}
	if byKey == nil {
		return // sorting allocates even without keys
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		x.readNewest(bucket, key, byKey[key])
	}
}

// readNewest reads the versions that the deletes of one key can uncover. Each delete removes at most one, so it needs one
// more than there are deletes, including the current row. It reads no further, because many tombstones may follow.
func (x *gatherer) readNewest(bucket chain.BucketID, key string, deletes []*DeleteKey) {
	prefix := versionPrefix(bucket, key)
	from, rows := prefix, len(deletes)+1
	cur := load(x, currentKey(bucket, key), decObject)
	removesCurrent := func(d *DeleteKey) bool { return d.Version == "" || d.Version == cur.VersionID }
	if len(deletes) == 1 && deletes[0].Version == "" || cur != nil && !slices.ContainsFunc(deletes, removesCurrent) {
		return // uncovers nothing
	}
	if cur != nil {
		from, rows = belowVersion(bucket, key, cur.Rev), rows-1 // skips the tombstones of newer versions
	}
	var revs []uint64
	x.scan(from, prefixEnd(prefix), func(row, value []byte) bool {
		x.read.rows[string(row)] = bytes.Clone(value)
		revs = append(revs, revOfRow(row))
		return len(revs) < rows
	})
	if x.read.newest == nil {
		x.read.newest = map[string][]uint64{}
	}
	x.read.newest[key] = revs
}

// scan calls fn for the rows in [from, to) as the pending entries leave them, in order, until fn returns false.
func (x *gatherer) scan(from, to []byte, fn func(key, value []byte) bool) {
	if x.err != nil || bytes.Compare(from, to) >= 0 {
		return
	}
	if x.pendingKeys == nil {
		x.pendingKeys = slices.Sorted(maps.Keys(x.m.overlay))
	}
	i, _ := slices.BinarySearch(x.pendingKeys, string(from))
	pending, more := x.pendingKeys[i:], true
	// pendingBelow passes on the pending rows before a key.
	pendingBelow := func(key []byte) {
		for ; more && len(pending) > 0 && pending[0] < string(key); pending = pending[1:] {
			if im := x.m.overlay[pending[0]]; !im.deleted {
				more = fn([]byte(pending[0]), im.value)
			}
		}
	}
	x.fail(x.r.Scan(from, to, func(key, value []byte) bool {
		pendingBelow(key)
		if more && (len(pending) == 0 || pending[0] != string(key)) {
			more = fn(key, value)
		}
		return more
	}))
	pendingBelow(to)
}
