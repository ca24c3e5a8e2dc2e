package tablet

import "catena/chain"

// This file adds change rows to the entries of writes.

// maxChangeMeta is the size above which a change row omits the metadata. So the rows of all subscribers fit into an entry.
const maxChangeMeta = 64 << 10

// maxRowsForExpiry is the number of a key's rows that an expiry examines. If there are more, the key waits.
const maxRowsForExpiry = 10_000

// RecordsChanges reports whether an action can add change rows.
func RecordsChanges(a Action) bool {
	switch a := a.(type) {
	case *PutObject, *Complete, *DeleteObject, *DeleteMany, *UpdateObject, *Reinstate:
		return true
	case *Convert:
		return a.Envelope != nil
	}
	return false
}

// readBacklogs reads the backlog rows of all subscribers of a bucket, and what they imply for expiry.
func (x *gatherer) readBacklogs(c *Command, row *BucketRow) {
	x.read.backlogs = make([]backlogRow, len(row.Subscribers))
	for i := range row.Subscribers {
		s := &row.Subscribers[i]
		x.read.backlogs[i] = *loadBacklog(x, &x.m.keys.Tablet, c.Bucket, s, x.m.cfg.CountRows)
		if a, ok := c.Action.(*DeleteMany); ok && s.IsReplica {
			x.readUncopied(c.Bucket, a.Keys, s, &x.read.backlogs[i])
		}
	}
}

// readUncopied finds the expiring keys that a replica may still need. Removals do not count, or the expiry of some versions of a
// key would hold back that of the others.
func (x *gatherer) readUncopied(bucket chain.BucketID, deletes []DeleteKey, s *Subscriber, b *backlogRow) {
	for i := range deletes {
		key := deletes[i].Key
		if deletes[i].Expiry == nil || i > 0 && deletes[i-1].Key == key && deletes[i-1].Expiry != nil || !s.replicates(key) {
			continue
		}
		isNeeded, left := b.mayLackRows(s), maxRowsForExpiry
		b.scanKey(x, bucket, s.Slot, key, func(c *Change) bool {
			left--
			isNeeded = isNeeded || c.Kind&Removals == 0 || left == 0
			return !isNeeded
		})
		if isNeeded {
			x.read.noteKey(key)
		}
	}
}

// recordCreation records that the command has added a version.
func (x *eval) recordCreation(kind ChangeKind, o *Object) {
	switch {
	case o.DeleteMarker:
		kind = ChangeMarker
	case x.c.Origin != nil && x.c.Origin.Kind != 0:
		kind = x.c.Origin.Kind
	}
	x.record(kind, x.c.Key, o)
}

// changeKind returns the kind of change that the update is. Only imports change several things at once.
func (a *UpdateObject) changeKind() ChangeKind {
	switch {
	case a.Retention != nil:
		return ChangeRetention
	case a.Hold != HoldUnset:
		return ChangeLegalHold
	case a.SetTags && len(a.Tags) > 0:
		return ChangePutTags
	case a.SetTags:
		return ChangeDeleteTags
	}
	return ChangeACL
}

// kindOf returns expired for an expiry, and else requested.
func (d *DeleteKey) kindOf(requested, expired ChangeKind) ChangeKind {
	if d.Expiry != nil {
		return expired
	}
	return requested
}

// record adds a row for each subscriber that wants a change of a version, or counts the change as dropped.
func (x *eval) record(kind ChangeKind, key string, o *Object) {
	if len(x.bucket.Subscribers) == 0 {
		return
	}
	if len(x.backlogs) != len(x.bucket.Subscribers) {
		x.fail(errNotGathered)
		return
	}
	common := x.newChange(kind, key)
	common.VersionID, common.IsMarker, common.Size, common.ETag, common.Modified = o.VersionID, o.DeleteMarker, o.Size, o.ETag, o.Modified
	common.IsVersioned, common.IsImport = x.bucket.Versioning != Unversioned, x.c.Run != 0
	for i := range x.bucket.Subscribers {
		s, b, c := &x.bucket.Subscribers[i], &x.backlogs[i], common
		filter := s.match(kind, key)
		isEvent := !c.IsImport && kind != ChangeMarked
		if filter == nil || !isEvent && !s.IsReplica {
			continue
		}
		if !hasRoom(s, kind, b.Rows, b.Bytes) || !x.hasSpace(b, kind, o) {
			b.drop(x.time)
			continue
		}
		c.Subscriber, c.Rule = s.ID, filter.ID
		if !s.IsReplica {
			x.describe(&c, &o.Meta)
		}
		x.putChange(s.Slot, b, &c)
	}
}

// newChange returns the next change of the entry.
func (x *eval) newChange(kind ChangeKind, key string) Change {
	id := ChangeID{key, NewSequencer(x.time, x.rev, x.recorded)}
	x.recorded++
	return Change{ChangeID: id, Kind: kind, Time: x.wall}
}

// describe adds the fields that only messages need.
func (x *eval) describe(c *Change, m *Meta) {
	if x.c.Origin != nil {
		c.Origin = *x.c.Origin
	}
	size := 0
	for _, pairs := range [...][]Pair{m.Headers, m.User, m.Tags} {
		for _, p := range pairs {
			size += len(p.Name) + len(p.Value)
		}
	}
	if c.Kind&Removals == 0 && size <= maxChangeMeta {
		c.Headers, c.User, c.Tags = m.Headers, m.User, m.Tags
	}
}

// putChange writes a change row and counts it.
func (x *eval) putChange(slot uint8, b *backlogRow, c *Change) {
	if b.Rows == 0 {
		b.movedAt = x.time
	}
	row, value := changeKey(x.c.Bucket, slot, c.ChangeID), encChange(c)
	x.put(row, value)
	b.account(row, value, c, 1)
}

// writeBacklogs adds the changed backlog rows to an entry that changes anything else.
func (x *eval) writeBacklogs() {
	if len(x.changes) == 0 {
		return
	}
	for i := range x.backlogs {
		x.writeBacklog(x.bucket.Subscribers[i].Slot, &x.backlogs[i])
	}
}

func (x *eval) writeBacklog(slot uint8, b *backlogRow) {
	if b.isChanged {
		b.spare = x.at.Spare
		x.put(backlogKey(&x.m.keys.Tablet, x.c.Bucket, slot), encBacklogRow(b))
	}
}
