package tablet

import "slices"

func (x *eval) setRecord(a *SetRecord) Answer {
	key := recordKey(x.c.Key)
	cur := load(x, key, decRecord)
	if x.failure == "" && cur.Version() != a.Old {
		return Answer{Status: CompareFailed, Record: cur}
	}
	if a.New == nil {
		x.deleteRecord(cur)
		return Answer{Status: StatusOK}
	}
	if cur != nil && !cur.mayBecome(a.New) {
		return Answer{Status: Locked}
	}
	if a.MoveTo != "" {
		key = recordKey(a.MoveTo)
		if !x.contains(a.MoveTo) || x.get(key) != nil {
			return Answer{Status: PreconditionFailed}
		}
		x.deleteRecord(cur)
	}
	r := *a.New
	if r.Created == 0 {
		r.Created = x.wall
	}
	x.put(key, encRecord(&r))
	return Answer{Status: StatusOK, Record: &r}
}

// deleteRecord deletes the command's record, which may be nil, and its settings.
func (x *eval) deleteRecord(cur *Record) {
	if cur != nil {
		x.delete(recordKey(x.c.Key))
	}
	for _, row := range x.read.settings {
		x.delete(row)
	}
}

// mayBecome reports whether next keeps what cannot be turned off: versions, object lock and the end of a migration. A rewind may
// return to a time without the first two.
func (r *Record) mayBecome(next *Record) bool {
	keepsAll := (r.Versioning == Unversioned || next.Versioning != Unversioned) && (!r.Lock.Enabled || next.Lock.Enabled)
	return (keepsAll || r.Migration.State == ReplicaRewinding) && r.Migration.mayBecome(next.Migration)
}

func (x *eval) setSetting(a *SetSetting) Answer {
	if rec := load(x, recordKey(x.c.Key), decRecord); rec == nil || rec.ID != a.Bucket {
		return Answer{Status: NotFound}
	} else if x.c.Run != 0 && x.c.Run != rec.Migration.Run {
		return Answer{Status: WrongWriter}
	}
	key := settingKey(x.c.Key, a.Name)
	var rev uint64
	if cur := load(x, key, decSetting); cur != nil {
		rev = cur.Rev
	}
	switch {
	case a.Compare && a.IfRev != rev:
		return Answer{Status: CompareFailed}
	case len(a.Value) > 0:
		x.put(key, encSetting(&Setting{Rev: x.rev, Value: a.Value}))
		return Answer{Status: StatusOK, Rev: x.rev}
	case rev != 0:
		x.delete(key)
	}
	return Answer{Status: StatusOK}
}

func (x *eval) setBucket(a *SetBucket) Answer {
	cur := x.bucketRow()
	switch {
	case cur != nil && cur.Generation > a.Row.Generation:
		return Answer{Status: NewerBucket, Bucket: cur}
	case cur != nil && cur.Generation == a.Row.Generation:
		return Answer{Status: StatusOK}
	case x.m.keys.Child != nil: // the row is also the child's
		return Answer{Status: RefusedTablet}
	case a.Row.Closed && x.hasContent():
		return Answer{Status: NotEmpty}
	}
	x.put(bucketKey(x.c.Bucket), encBucketRow(&a.Row))
	if key := usageKey(x.c.Bucket); a.Row.Closed && x.get(key) != nil {
		x.delete(key)
	}
	return Answer{Status: StatusOK}
}

// contentKinds are the kinds of rows that keep a bucket from being closed.
var contentKinds = []rowKind{kindCurrent, kindVersion, kindKept, kindUpload}

// hasContent reports whether the tablet contains an object, version or upload of the bucket, taking
// pending puts and deletes into account.
func (x *eval) hasContent() bool {
	if x.read.live {
		return true
	}
	for key, im := range x.m.overlay {
		k, err := parseRowKey([]byte(key))
		if err == nil && !im.deleted && k.bucket == x.c.Bucket && slices.Contains(contentKinds, k.kind) {
			x.dependsOn = max(x.dependsOn, im.seq)
			return true
		}
	}
	return false
}
