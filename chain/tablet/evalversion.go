package tablet

import "slices"

// The methods in this file are the only ones that write current, version and lookup rows. They keep the invariants in version.go.

// current returns the object in the current row of a key, or nil.
func (x *eval) current(key string) *Object { return load(x, currentKey(x.c.Bucket, key), decObject) }

// rowOf returns the key of a version's row.
func (x *eval) rowOf(key string, v version) []byte {
	if v.isCurrent {
		return currentKey(x.c.Bucket, key)
	}
	return versionKey(x.c.Bucket, key, v.Rev)
}

// link writes the rows of a version. A version row must be newer than all others of its key.
func (x *eval) link(key string, v version) {
	row := x.rowOf(key, v)
	x.put(row, encObject(v.Object))
	x.account(row, v, 1)
	if v.isCurrent {
		return
	}
	for _, name := range v.lookupNames() {
		x.put(lookupKey(x.c.Bucket, key, name), encLookup(lookup{v.Rev}))
	}
	if revs, ok := x.newest[key]; ok {
		x.newest[key] = slices.Insert(slices.Clip(revs), 0, v.Rev)
	}
}

// unlink deletes the rows of a version, but keeps its bytes.
func (x *eval) unlink(key string, v version) {
	row := x.rowOf(key, v)
	x.delete(row)
	x.account(row, v, -1)
	if v.isCurrent {
		return
	}
	for _, name := range v.lookupNames() {
		x.delete(lookupKey(x.c.Bucket, key, name))
	}
	if i := slices.Index(x.newest[key], v.Rev); i >= 0 {
		x.newest[key] = slices.Concat(x.newest[key][:i], x.newest[key][i+1:])
	}
}

// destroy removes a version with its bytes, unless it is protected or must be kept. All removals of versions go through it.
func (x *eval) destroy(key string, v version, bypass bool) Status {
	if x.lockOf(v, bypass).Protects(x.timeFor(v.Meta.Lock.Retention), bypass) {
		return Locked
	}
	x.unlink(key, v)
	if x.mustKeep(v.Object) {
		x.keep(key, *v.Object)
	} else {
		x.drop(key, &v.Layout)
	}
	return StatusOK
}

// supersede makes room for a new version of a key whose current object is old, and returns the new version's id. Afterwards
// the key has no current row. If the status is not OK, nothing has changed.
func (x *eval) supersede(key string, old *Object) (id string, s Status) {
	var replaced version
	switch {
	case x.bucket.Versioning == VersioningEnabled:
		id = newVersionID(x.rev, x.c.Op)
	case old != nil && old.VersionID == NullVersion:
		id, replaced, old = NullVersion, version{old, true}, nil
	case x.bucket.Versioning == VersioningSuspended:
		id, replaced.Object = NullVersion, findVersionRow(x, x.c.Bucket, key, NullVersion)
	default:
		id = NullVersion
	}
	if replaced.Object != nil {
		if s := x.destroy(key, replaced, false); s != StatusOK {
			return "", s
		}
	}
	if old != nil {
		x.unlink(key, version{old, true})
		x.link(key, version{old, false})
	}
	return id, StatusOK
}

// write makes o the current version of the command's key. If the status is not OK, nothing has changed.
func (x *eval) write(o *Object, old *Object) Answer {
	if o.Meta.Lock != (Lock{}) && !x.bucket.Lock.Enabled {
		return Answer{Status: NoObjectLock}
	}
	x.startTrace(o)
	if x.c.Run != 0 {
		return x.importVersion(o)
	}
	id, s := x.supersede(x.c.Key, old)
	if s != StatusOK {
		return Answer{Status: s}
	}
	o.Rev, o.VersionID, o.DeleteMarker, o.Updates = x.rev, id, false, 0
	if o.Modified == 0 {
		o.Modified = x.creationTime()
	}
	if o.Meta.Lock.Retention.Mode == NoRetention {
		// A head whose clock is behind must not shorten the retention.
		o.Meta.Lock.Retention = x.bucket.Lock.defaultRetention(max(x.time, x.c.Clock))
	}
	x.link(x.c.Key, version{o, true})
	return Answer{Status: StatusOK, Rev: o.Rev, Modified: o.Modified, VersionID: o.VersionID, Existed: old != nil}
}

// importVersion is write for a version of another store. It replaces a different version with the same id.
func (x *eval) importVersion(o *Object) Answer {
	if x.bucket.Versioning == Unversioned && (o.VersionID != NullVersion || o.DeleteMarker) {
		return Answer{Status: NoVersioning}
	}
	if old := findVersion(x, x.c.Bucket, x.c.Key, o.VersionID); old.Object != nil {
		if isSameImport(old.Object, o) {
			return Answer{Status: AlreadyImported, Rev: old.Rev, Modified: old.Modified, VersionID: old.VersionID, Existed: true}
		}
		if s := x.destroy(x.c.Key, old, false); s != StatusOK {
			return Answer{Status: s}
		}
	}
	return x.linkNewest(o)
}

// makeNewest moves a version above the others of its key.
func (x *eval) makeNewest(id string) Answer {
	v := findVersion(x, x.c.Bucket, x.c.Key, id)
	if v.Object == nil {
		return Answer{Status: NotFound}
	}
	x.unlink(x.c.Key, v)
	x.keepBeforeChange(v.Object)
	x.record(ChangeReorder, x.c.Key, v.Object)
	return x.linkNewest(v.Object)
}

// linkNewest writes o as the newest version of the command's key. No other version may have its id.
func (x *eval) linkNewest(o *Object) Answer {
	if old := x.current(x.c.Key); old != nil {
		x.unlink(x.c.Key, version{old, true})
		x.link(x.c.Key, version{old, false})
	}
	o.Rev = x.rev
	x.link(x.c.Key, version{o, !o.DeleteMarker})
	return Answer{Status: StatusOK, Rev: o.Rev, Modified: o.Modified, VersionID: o.VersionID}
}

// deleteKey evaluates one delete. If the status is not OK, nothing has changed.
func (x *eval) deleteKey(d *DeleteKey) KeyAnswer {
	if d.Version != "" {
		return x.deleteVersion(d)
	}
	old := x.current(d.Key)
	if s := x.checkDelete(d, version{old, true}); s != StatusOK {
		return KeyAnswer{Status: s}
	}
	addsMarker := x.bucket.Versioning != Unversioned
	if addsMarker && x.wrote(versionKey(x.c.Bucket, d.Key, x.rev)) {
		return KeyAnswer{Status: RefusedEntryFull} // a second marker would have the same rev
	}
	id, s := x.supersede(d.Key, old)
	if s != StatusOK {
		return KeyAnswer{Status: s}
	}
	switch {
	case addsMarker:
		x.markerID = id
		marker := &Object{Rev: x.rev, VersionID: id, DeleteMarker: true, Modified: x.creationTime(), Meta: Meta{Owner: x.c.Account}}
		x.startTrace(marker)
		x.link(d.Key, version{Object: marker})
		x.record(d.kindOf(ChangeMarker, ChangeExpireMarker), d.Key, marker)
	case old != nil:
		x.record(d.kindOf(ChangeDelete, ChangeExpire), d.Key, old)
	}
	return KeyAnswer{Status: StatusOK, Existed: old != nil, Marker: addsMarker}
}

// deleteVersion permanently removes a version. If it was the newest, the next one takes its place.
func (x *eval) deleteVersion(d *DeleteKey) KeyAnswer {
	v := findVersion(x, x.c.Bucket, d.Key, d.Version)
	if s := x.checkDelete(d, v); s != StatusOK || v.Object == nil {
		return KeyAnswer{Status: s}
	}
	if s := x.destroy(d.Key, v, d.Bypass); s != StatusOK {
		return KeyAnswer{Status: s}
	}
	x.record(d.kindOf(ChangeDelete, ChangeExpire), d.Key, v.Object)
	if x.bucket.Versioning != Unversioned && x.get(currentKey(x.c.Bucket, d.Key)) == nil {
		x.promote(d.Key)
	}
	return KeyAnswer{Status: StatusOK, Existed: true, Marker: v.DeleteMarker}
}

// promote moves the newest version row of a key to the current row, unless it is a delete marker.
func (x *eval) promote(key string) {
	revs := x.newestRevs(key)
	if len(revs) == 0 {
		return
	}
	if o := load(x, versionKey(x.c.Bucket, key, revs[0]), decObject); o != nil && !o.DeleteMarker {
		x.unlink(key, version{o, false})
		o.Updates++ // its time as a noncurrent version ends, so an expiry that is under way must fail
		x.link(key, version{o, true})
	}
}

// newestRevs returns the revs of the newest version rows of a key, newest first. If there are enough, it returns at least two
// before a delete, and at least one after it.
func (x *eval) newestRevs(key string) []uint64 {
	revs, ok := x.newest[key]
	if !ok {
		x.fail(errNotGathered)
	}
	x.dependsOn = x.m.lastPending() // any pending entry may have added or removed one
	return revs
}

// checkDelete checks the conditions of a delete against its target version.
func (x *eval) checkDelete(d *DeleteKey, v version) Status {
	if s := d.If.Check(v.Object); s != StatusOK || d.Expiry == nil {
		return s
	}
	switch {
	case v.Object == nil:
		return NotFound
	case v.Rev != d.Expiry.Rev || v.Updates != d.Expiry.Updates || x.roleOf(d.Key, v) != d.Expiry.Role:
		return PreconditionFailed
	case x.agreedTime() < d.Expiry.Due:
		return NotDue
	case x.read.keysWithRows[d.Key]:
		x.dependsOn = x.m.lastPending() // the rows may be pending
		return Uncopied
	}
	return StatusOK
}

// roleOf returns the role that a version has among those of its key.
func (x *eval) roleOf(key string, v version) Role {
	switch {
	case v.isCurrent:
		return RoleCurrent
	case x.get(currentKey(x.c.Bucket, key)) != nil:
		return RoleNoncurrent
	}
	switch revs := x.newestRevs(key); {
	case len(revs) == 0 || revs[0] != v.Rev:
		return RoleNoncurrent
	case len(revs) == 1:
		return RoleOnlyMarker
	}
	return RoleLatestMarker
}

// versionToUpdate returns the version of the command's key with an id, or the current one if id is empty. If the version is missing
// or is a delete marker, it also returns the answer with which the command fails.
func (x *eval) versionToUpdate(id string) (v version, _ *Answer) {
	if id == "" {
		v = version{x.current(x.c.Key), true}
	} else {
		v = findVersion(x, x.c.Bucket, x.c.Key, id)
	}
	switch {
	case v.Object == nil:
		return v, &Answer{Status: NotFound}
	case v.DeleteMarker:
		return v, &Answer{Status: IsDeleteMarker, VersionID: v.VersionID, Modified: v.Modified}
	}
	return v, nil
}

// changeStorage replaces v with next, which differs only in how it is stored. kept is as in NamedVersion.
func (x *eval) changeStorage(v version, kept KeptID, next *Object) {
	next.LayoutGen++
	if kept != (KeptID{}) {
		x.put(keptKey(x.c.Bucket, x.c.Key, kept), encObject(next))
		return
	}
	row := x.rowOf(x.c.Key, v)
	x.account(row, v, -1)
	x.account(row, version{next, v.isCurrent}, 1)
	x.put(row, encObject(next))
}

// updateObject changes the tags or the lock of a version in place.
func (x *eval) updateObject(a *UpdateObject) Answer {
	if a.MakeNewest {
		return x.makeNewest(a.Version)
	}
	replacesAll := x.c.Run != 0
	setsRetention := a.Retention != nil && (!replacesAll || a.Retention.Mode != NoRetention)
	if (setsRetention || a.Hold != HoldUnset) && !x.bucket.Lock.Enabled {
		return Answer{Status: NoObjectLock}
	}
	v, absent := x.versionToUpdate(a.Version)
	switch {
	case absent != nil:
		return *absent
	case a.Retention != nil && !v.Meta.Lock.Retention.mayBecome(*a.Retention, x.timeFor(v.Meta.Lock.Retention), a.Bypass):
		return Answer{Status: Locked}
	case a.ACL != "" && v.Meta.Owner != a.IfOwner:
		return Answer{Status: CompareFailed}
	}
	x.keepBeforeChange(v.Object)
	if a.ACL != "" || replacesAll {
		v.Meta.ACL = a.ACL
	}
	if a.SetTags {
		v.Meta.Tags = a.Tags
	}
	if a.Retention != nil {
		v.Meta.Lock.Retention = *a.Retention
	}
	if a.Hold != HoldUnset || replacesAll {
		v.Meta.Lock.Hold = a.Hold
	}
	v.Updates++
	x.put(x.rowOf(x.c.Key, v), encObject(v.Object))
	x.record(a.changeKind(), x.c.Key, v.Object)
	return Answer{Status: StatusOK, Rev: v.Rev, Modified: v.Modified, VersionID: v.VersionID, Existed: true}
}
