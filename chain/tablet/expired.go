package tablet

import (
	"bytes"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/lifecycle"
)

// AskExpired requests a page of what the lifecycle rules of a bucket have made due in this tablet, in Result.Expired. It judges by
// the tablet time or the tail's clock, whichever is earlier. The status is RefusedTime if that is before NotBefore.
type AskExpired struct {
	// Rules is the value of the setting lifecycle.SettingName.
	Rules     []byte
	Day       lifecycle.Day
	NotBefore int64
	From      ExpiryCursor
	// Max and MaxSteps are as in AskList.
	Max, MaxSteps int
	// MinCoded is the cluster's bound. Smaller versions have no transition.
	MinCoded chain.Bound
}

func (AskExpired) isAsk() {}

// ExpiryCursor is a position in a scan of all versions and then all uploads. The zero value is the start.
type ExpiryCursor struct {
	InUploads bool
	// Key is the first key to scan.
	Key string
	// If Rev is set, the scan continues with the older versions of Key. Modified is the time of the version Rev, and Kept is
	// the number of noncurrent versions up to it that stay.
	Rev            uint64
	Modified, Kept int64
	// If Upload is set, the scan continues with the later uploads of Key.
	Upload chain.ID128
}

// ExpiredResult is a page of what is due. It may be empty although there is more.
type ExpiredResult struct {
	// Deletes must be applied in order.
	Deletes []DeleteKey
	Uploads []ExpiredUpload
	// Transitions has the versions that are due for a SetCode.
	Transitions []NamedVersion
	// Scanned is the number of rows that were examined, and Locked the number of versions that are due but locked.
	Scanned, Locked int64
	More            bool
	Next            ExpiryCursor
}

// ExpiredUpload is an upload to abort.
type ExpiredUpload struct {
	Key string
	ID  chain.ID128
}

// expiryScan is the state of an AskExpired.
type expiryScan struct {
	x     *queryRun
	day   lifecycle.Day
	now   int64
	at    ExpiryCursor
	room  room
	steps budget
	out   *ExpiredResult
	tags  []lifecycle.Tag // reused for each version
	bound chain.Bound
}

// expired answers AskExpired.
func (x *queryRun) expired(a AskExpired) {
	config, err := lifecycle.Decode(a.Rules)
	now := min(x.v.Applied.Time, x.v.WallMs)
	switch {
	case err != nil:
		x.refuse(err.Error())
		return
	case a.Day <= 0 || a.Day > lifecycle.RealDay || a.Max <= 0:
		x.refuse("invalid length of the day or size of the page")
		return
	case now < a.NotBefore:
		x.res.Status = RefusedTime
		return
	}
	x.res.Expired = &ExpiredResult{}
	s := &expiryScan{x: x, day: a.Day, now: now, at: a.From, room: newRoom(min(a.Max, MaxDeleteKeys)), steps: x.budget(a.MaxSteps), out: x.res.Expired}
	s.bound = a.MinCoded
	if !s.at.InUploads {
		if s.scan(lifecycle.Scopes(config.Rules, ^lifecycle.Upload), s.versions); s.out.More {
			return
		}
		s.at = ExpiryCursor{InUploads: true}
	}
	s.scan(lifecycle.Scopes(config.Rules, lifecycle.Upload), s.uploads)
}

// scan calls fn for each scope that the cursor has not passed, until the page ends.
func (s *expiryScan) scan(scopes []lifecycle.Scope, fn func(*lifecycle.Scope)) {
	for i := range scopes {
		scope := &scopes[i]
		if s.at.Key >= afterPrefix(scope.Prefix) {
			continue
		}
		if s.at.Key < scope.Prefix {
			s.at = ExpiryCursor{InUploads: s.at.InUploads, Key: scope.Prefix}
			if s.spend() { // an empty scope costs a seek too
				return
			}
		}
		if fn(scope); s.out.More || s.x.err != nil {
			return
		}
	}
}

// spend counts a step, and reports whether the page ends at the cursor.
func (s *expiryScan) spend() bool {
	if s.out.More = s.steps.spend() || s.room.items <= 0 || s.room.bytes <= 0; s.out.More {
		s.out.Next = s.at
	}
	return s.out.More
}

// versions scans the versions of a scope from the cursor.
func (s *expiryScan) versions(scope *lifecycle.Scope) {
	h := s.history(scope)
	for s.x.err == nil {
		if scope.Targets&lifecycle.Current == 0 { // only keys with version rows matter
			older := h.older.peek()
			if older == nil {
				return
			}
			if cur := h.current.peek(); cur != nil && cur.key < older.key {
				h.current.skipTo(older.key)
			}
		}
		row := h.next()
		if row == nil {
			return
		}
		s.out.Scanned++
		s.version(scope, h, row)
		if scope.Targets&lifecycle.Noncurrent == 0 {
			s.skipOlder(h)
		}
		if s.spend() {
			return
		}
	}
}

// history returns the versions of a scope from the cursor. It omits the version rows unless a rule can remove one.
func (s *expiryScan) history(scope *lifecycle.Scope) *history {
	if s.at.Rev != 0 && scope.Targets&lifecycle.Noncurrent == 0 {
		s.at = ExpiryCursor{Key: s.at.Key + "\x00"}
	}
	h, _ := s.x.history(scope.Prefix, s.at.Key)
	if s.at.Rev != 0 {
		h.current.skipTo(s.at.Key + "\x00")
		h.startBelow(s.at.Key, s.at.Rev)
	}
	if scope.Targets&(lifecycle.Noncurrent|lifecycle.OnlyMarker) == 0 {
		h.older.lo = h.older.hi
	}
	return h
}

// skipOlder drops the remaining versions of the cursor's key.
func (s *expiryScan) skipOlder(h *history) {
	if s.hasOlder(h) {
		h.older.skipTo(s.at.Key + "\x00")
	}
}

// hasOlder reports whether the cursor's key has more versions. It invalidates the last row of h.
func (s *expiryScan) hasOlder(h *history) bool {
	older := h.older.peek()
	return older != nil && older.key == s.at.Key
}

// version adds the version in a row to the page if it is due, and moves the cursor to it.
func (s *expiryScan) version(scope *lifecycle.Scope, h *history, row *historyRow) {
	key, value, isCurrent := row.key, row.value, row.isCurrent
	var o Object
	s.x.fail(decodeForExpiry(&o, value, scope.UsesTags))
	v := lifecycle.Version{Key: key, Size: o.Size, Tags: s.tagsOf(&o), Since: o.Modified}
	newer := s.at
	s.at = ExpiryCursor{Key: key, Rev: o.Rev, Modified: o.Modified}
	switch {
	case isCurrent:
		v.Target = lifecycle.Current
		if !s.expire(scope, &v, RoleCurrent, value) {
			s.transition(scope, &v, value)
		}
	case newer.Key == key && newer.Rev != 0:
		v.Target, v.Since, v.Newer = lifecycle.Noncurrent, newer.Modified, newer.Kept
		s.at.Kept = newer.Kept
		if !s.expire(scope, &v, RoleNoncurrent, value) && !o.DeleteMarker {
			s.at.Kept++
			s.transition(scope, &v, value)
		}
	default:
		if value = bytes.Clone(value); !s.hasOlder(h) {
			v.Target = lifecycle.OnlyMarker
			s.expire(scope, &v, RoleOnlyMarker, value)
		}
	}
}

func (s *expiryScan) tagsOf(o *Object) []lifecycle.Tag {
	s.tags = s.tags[:0]
	for _, t := range o.Meta.Tags {
		s.tags = append(s.tags, lifecycle.Tag{Key: t.Name, Value: t.Value})
	}
	return s.tags
}

// decodeForExpiry decodes only the fields that rules depend on, because most rows of a scan are not due.
func decodeForExpiry(o *Object, row []byte, withTags bool) error {
	return decodeValue("object row", row, MaxValue, func(f codec.Field) error {
		switch f.Num {
		case 1:
			return f.Uint(&o.Rev)
		case 3:
			return f.Bool(&o.DeleteMarker)
		case 4:
			return f.Size(&o.Size)
		case 6:
			return f.Sint(&o.Modified)
		case 8:
			if withTags {
				return f.Fields(func(f codec.Field) error { return decMeta(&o.Meta, f) })
			}
		}
		return nil
	})
}

// expire adds a delete to the page if the version is due, and reports whether it has.
func (s *expiryScan) expire(scope *lifecycle.Scope, v *lifecycle.Version, role Role, row []byte) bool {
	due, rule := lifecycle.Due(scope.Rules, v, s.day)
	if rule == nil || due > s.now {
		return false
	}
	o, err := decObject(row)
	s.x.fail(err)
	d := DeleteKey{Key: v.Key, Expiry: &Expiry{Due: due, Rev: o.Rev, Updates: o.Updates, Role: role}}
	// A current version can have a lock only if versioning is enabled. Its expiry then adds a marker and removes nothing.
	if role != RoleCurrent {
		if o.Meta.Lock.Protects(s.now, false) {
			s.out.Locked++
			return false
		}
		d.Version = o.VersionID
	}
	s.room.take(v.Key)
	s.out.Deletes = append(s.out.Deletes, d)
	return true
}

// transition adds a replicated version to the page if it is due to be coded. It leaves out small ones, which would stay replicated.
func (s *expiryScan) transition(scope *lifecycle.Scope, v *lifecycle.Version, row []byte) {
	if v.Size < s.bound.Bytes() || !lifecycle.IsTransitionDue(scope.Rules, v, s.day, s.now) {
		return
	}
	o, err := decObject(row)
	s.x.fail(err)
	if o.Meta.Code.IsZero() || o.Size < o.Meta.MinCoded.Bytes() {
		s.room.take(v.Key)
		s.out.Transitions = append(s.out.Transitions, NamedVersion{Key: v.Key, VersionID: o.VersionID, Rev: o.Rev})
	}
}

// uploads scans the uploads of a scope from the cursor.
func (s *expiryScan) uploads(scope *lifecycle.Scope) {
	x := s.x
	lo, hi, _ := x.keySpan(kindUpload, s.at.Key, scope.Prefix)
	if !s.at.Upload.IsZero() {
		lo = laterKey(lo, append(uploadKey(x.q.Bucket, s.at.Key, s.at.Upload), 0))
	}
	if bytes.Compare(lo, hi) >= 0 {
		return
	}
	x.fail(x.r.Scan(lo, hi, func(row, value []byte) bool {
		k, badKey := parseRowKey(row)
		u, badValue := decUpload(value)
		if x.fail(badKey, badValue); x.err != nil {
			return false
		}
		s.out.Scanned++
		s.at.Key, s.at.Upload = k.key, k.id
		v := lifecycle.Version{Target: lifecycle.Upload, Key: k.key, Since: u.Initiated}
		if due, rule := lifecycle.Due(scope.Rules, &v, s.day); rule != nil && due <= s.now {
			s.room.take(k.key)
			s.out.Uploads = append(s.out.Uploads, ExpiredUpload{Key: k.key, ID: k.id})
		}
		return !s.spend()
	}))
}
