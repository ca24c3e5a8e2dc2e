package tablet

import (
	"bytes"

	"catena/chain"
)

// Backlog counts the change rows of a feed. Times are tablet times, or 0 if their count is 0. They may be too early, but never too late.
type Backlog struct {
	// Rows and Bytes count the pending rows. Oldest is the time of the oldest one.
	Rows, Bytes, Oldest int64
	// Aside and AsideBytes count the rows that are set aside. AsideSince is the time of the oldest change among them.
	Aside, AsideBytes, AsideSince int64
	// Dropped counts all changes that a bound has ever excluded, and Acknowledged those of them that were dealt with.
	// DroppedSince is the time of the first of the others.
	Dropped, Acknowledged, DroppedSince int64
}

// Add adds the backlog of another tablet.
func (b *Backlog) Add(o Backlog) {
	b.Rows += o.Rows
	b.Bytes += o.Bytes
	b.Aside += o.Aside
	b.AsideBytes += o.AsideBytes
	b.Dropped += o.Dropped
	b.Acknowledged += o.Acknowledged
	b.Oldest = earlier(b.Oldest, o.Oldest)
	b.AsideSince = earlier(b.AsideSince, o.AsideSince)
	b.DroppedSince = earlier(b.DroppedSince, o.DroppedSince)
}

// UnhandledSince returns a time before which all changes are handled, or 0 if all are.
func (b *Backlog) UnhandledSince() int64 {
	return earlier(b.Oldest, earlier(b.AsideSince, b.DroppedSince))
}

// earlier returns the earlier of two times, of which 0 stands for none.
func earlier(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// backlogRow is a tablet's count for one slot of a bucket. Its owner is the tablet's first key of the bucket. So after a split, exactly one
// tablet has it, and no dropped change is forgotten or counted twice.
//
// Invariant: Rows, Bytes, Aside and AsideBytes count the subscriber's rows below next, in the range that ends at end.
type backlogRow struct {
	Backlog
	subscriber uint64
	// end is the tablet's end if that is within the bucket, or else empty. If it changes, the rows are counted again.
	end []byte
	// next is nil once all rows are counted.
	next []byte
	// movedAt is the time at which a pending row last left, or at which the first one arrived.
	movedAt int64
	// resentAt is the time at which a row last became pending again.
	resentAt int64
	// deletionBytes is the part of Bytes that belongs to deletions.
	deletionBytes int64
	// spare is index.Position.Spare at the row's last change.
	spare int64

	// isChanged reports whether the row differs from the stored one.
	isChanged bool
}

func backlogKey(t *chain.Tablet, bucket chain.BucketID, slot uint8) []byte {
	key, _ := t.FirstKeyOf(bucket)
	return append(ownerPrefix(kindBacklog, bucket, key, 1), slot)
}

// endWithin returns backlogRow.end for a tablet.
func endWithin(t *chain.Tablet, bucket chain.BucketID) []byte {
	if bytes.HasPrefix(t.End, bucket[:]) {
		return t.End
	}
	return nil
}

// restart discards the counts that follow from the rows.
func (b *backlogRow) restart(end []byte) {
	b.Backlog = Backlog{Dropped: b.Dropped, Acknowledged: b.Acknowledged, DroppedSince: b.DroppedSince}
	b.end, b.next, b.deletionBytes = end, []byte{0}, 0
}

// account adds a row to the counts if n is 1, and removes it if n is -1.
func (b *backlogRow) account(row, value []byte, c *Change, n int64) {
	if c.Subscriber != b.subscriber || b.next != nil && bytes.Compare(row, b.next) >= 0 {
		return
	}
	count, size, since := &b.Rows, &b.Bytes, &b.Oldest
	if c.AsideAt != 0 {
		count, size, since = &b.Aside, &b.AsideBytes, &b.AsideSince
	}
	*count += n
	*size += n * int64(len(row)+len(value))
	if c.AsideAt == 0 && c.Kind&deletions != 0 {
		b.deletionBytes += n * int64(len(row)+len(value))
	}
	switch {
	case *count == 0:
		*since = 0
	case n > 0:
		*since = earlier(*since, c.Sequencer.Time())
	}
	b.isChanged = true
}

// drop counts a change as dropped.
func (b *backlogRow) drop(time int64) {
	b.Dropped++
	b.DroppedSince = earlier(b.DroppedSince, time)
	b.isChanged = true
}

// rowScanner is a rowSource that can also scan.
type rowScanner interface {
	rowSource
	scan(from, to []byte, fn func(key, value []byte) bool)
}

// loadBacklog returns the backlog row of a subscriber for the tablet's current range. It counts up to limit more rows if necessary.
func loadBacklog(rows rowScanner, t *chain.Tablet, bucket chain.BucketID, s *Subscriber, limit int) *backlogRow {
	b, end := load(rows, backlogKey(t, bucket, s.Slot), decBacklogRow), endWithin(t, bucket)
	if b == nil || b.subscriber != s.ID {
		b = &backlogRow{subscriber: s.ID}
		b.restart(end)
	}
	if !bytes.Equal(b.end, end) {
		b.restart(end)
	}
	if b.next == nil || limit == 0 {
		return b
	}
	lo, hi := changeSpan(t, bucket, s.Slot)
	lo = laterKey(lo, b.next)
	b.next, b.isChanged = nil, true
	rows.scan(lo, hi, func(row, value []byte) bool {
		if limit == 0 {
			b.next = bytes.Clone(row)
			return false
		}
		limit--
		c, err := decChangeRow(row, value)
		if err != nil {
			rows.fail(err)
			return false
		}
		b.account(row, value, c, 1)
		return true
	})
	return b
}

// scanKey calls fn for the subscriber's rows of one key, until it returns false. The counts let it skip most tombstones.
func (b *backlogRow) scanKey(rows rowScanner, bucket chain.BucketID, slot uint8, key string, fn func(*Change) bool) {
	var since int64
	if b.next == nil {
		if b.Rows == 0 && b.Aside == 0 {
			return
		}
		since = earlier(b.Oldest, b.AsideSince)
	}
	from, to := changeKey(bucket, slot, ChangeID{key, NewSequencer(since, 0, 0)}), changeKey(bucket, slot, ChangeID{key, LastSequencer})
	rows.scan(from, to, func(_, value []byte) bool {
		c, err := decChange(value)
		if err != nil {
			rows.fail(err)
			return false
		}
		return c.Subscriber != b.subscriber || fn(c)
	})
}

// mayLackRows reports whether a replica may be missing versions for which it has no row.
func (b *backlogRow) mayLackRows(s *Subscriber) bool {
	return s.IsIncomplete || b.Dropped > b.Acknowledged
}

// Replication is the state of a version at the replicas of its bucket. A higher number is worse.
type Replication uint8

// The states.
const (
	NotReplicated        Replication = 0
	ReplicationCompleted Replication = 1
	ReplicationPending   Replication = 2
	// ReplicationFailed means that a row of the version is set aside.
	ReplicationFailed Replication = 3
)

// maxRowsForRead is the number of a key's rows that a read examines. If there are more, its version counts as pending.
const maxRowsForRead = 64

// replication returns the state of a version of the query's key.
func (x *queryRun) replication(version string) (state Replication) {
	for i := range x.bucket.Subscribers {
		s := &x.bucket.Subscribers[i]
		if !s.replicates(x.q.Key) {
			continue
		}
		state = max(state, ReplicationCompleted)
		b := loadBacklog(x, &x.v.Tablet, x.q.Bucket, s, 0)
		if b.mayLackRows(s) {
			state = max(state, ReplicationPending)
		}
		left := maxRowsForRead
		b.scanKey(x, x.q.Bucket, s.Slot, x.q.Key, func(c *Change) bool {
			left--
			isOfVersion := c.VersionID == version || c.Kind == ChangeMarked
			switch {
			case isOfVersion && c.AsideAt != 0:
				state = ReplicationFailed
			case isOfVersion || left == 0 || c.Kind&Removals != 0: // a removal can uncover a version that a target has never needed
				state = max(state, ReplicationPending)
			}
			return left > 0
		})
	}
	return state
}
