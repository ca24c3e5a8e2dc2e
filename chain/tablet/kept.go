package tablet

import (
	"bytes"
	"cmp"
	"fmt"

	"catena/chain"
)

// This file lets a standby go back to an earlier time. A standby is a second site that receives the writes of a source site. If an
// intruder or a mistake destroys objects at the source, those writes arrive here too. So for a set time (Migration.Keep), a standby's
// bucket does not destroy a version that is removed or replaced. It moves the version to a kept row, which no client sees. A change of
// a version's tags, lock or ACL leaves a kept row too, with the old attributes and without the bytes.
//
// A promotion makes the standby writable. It can first rewind each key to an earlier time, with Reinstate. Migration.Finished is the time
// of the promotion. The source and a rewind name a Run in their commands: a random number, which the bucket replaces to shut out the
// previous writer. This site's clients name none. See "Kept versions" in DESIGN.md.
//
// Three times occur (clock.go). creationTime dates what happens, and follows the head's clock. eval.time is the tablet's own time, which
// never goes back. agreedTime decides what has ended, and needs the clocks of two replicas.
//
// Invariants, while a bucket keeps versions:
//   - Each state that a version has had is in exactly one row: its current or version row, or a kept row.
//   - Of all rows of one version, at most one owns its bytes. The others have only attributes: see Trace.IsNote.

// Trace records when one state of a version was in effect at this site. It is zero if the version was last changed while its bucket
// kept nothing.
//
// The order of the states is that of their revs, which are positions in the tablet's log. The times only let an operator choose a point
// in that order. They come from this site's clock, so the source cannot forge them. They are not the tablet's own time, which never
// goes back, and so stays in the future once a clock has been ahead.
type Trace struct {
	// Birth is the rev of the entry that first wrote the version here, and identifies it: see Object.Birth. Arrived is the time of that
	// entry.
	Birth   uint64
	Arrived int64
	// IsCopy is set if another site has sent the version. Otherwise a client of this site has written it. It is unrelated to
	// IsOnlyCopy.
	IsCopy bool
	// Since is when this state began: when the version got its tags, its lock, its ACL and its place among the versions of its key.
	Since int64

	// The remaining fields are set only in a kept row. Until is when the state ended, and Expires is when the row may be removed.
	Until, Expires int64
	// IsNote is set if the row has only the version's id, tags, lock and ACL. The version existed beyond this state, so a later row got
	// its bytes.
	IsNote bool
	// IsOnlyCopy is set if the version may exist at no other site, and no client has asked for its removal. Such a row does not expire.
	// Only an operator removes it.
	IsOnlyCopy bool
}

// ownsBytes reports whether a row has the version's content, and not only its attributes.
func (t *Trace) ownsBytes() bool { return !t.IsNote }

// wasWrittenHere reports whether a client of this site has written the version.
func (t *Trace) wasWrittenHere() bool { return !t.IsCopy }

// Birth returns the rev with which the version was first written. That identifies it among all versions that its key has had. The
// version id does not, because the id "null" is reused. Nor does Rev, which changes when the version becomes the newest again.
func (o *Object) Birth() uint64 { return cmp.Or(o.Trace.Birth, o.Rev) }

// KeptID identifies a kept row among those of its key. It is unique because each change of a version changes its rev or its count of
// updates.
type KeptID struct{ Rev, Updates uint64 }

// KeptID returns the id of the row that keeps this state of the version.
func (o *Object) KeptID() KeptID { return KeptID{Rev: o.Rev, Updates: o.Updates} }

const keptIDFormat = "kept.%d.%d"

// String returns the form that ParseKeptID accepts.
func (id KeptID) String() string { return fmt.Sprintf(keptIDFormat, id.Rev, id.Updates) }

// ParseKeptID is the inverse of KeptID.String.
func ParseKeptID(text string) (id KeptID, ok bool) {
	_, err := fmt.Sscanf(text, keptIDFormat, &id.Rev, &id.Updates)
	return id, err == nil && id.String() == text
}

type (
	// Reinstate makes a version the newest of its key, with the given tags, lock and ACL. If it replaces a version with the same id,
	// that one moves to a kept row.
	Reinstate struct {
		// From is the kept row that owns the version's bytes. It is zero if the version was never removed. Only a rewind may reinstate
		// such a version.
		From    KeptID
		Version string
		// Birth is the Object.Birth of the version. If it differs, the id now names another version, and the status is NotFound.
		Birth uint64
		Tags  []Pair
		Lock  Lock
		ACL   string
	}
	// DropKept removes a kept row with its bytes. The status is NotDue before it expires.
	DropKept struct {
		ID KeptID
		// Force is an operator's decision to remove the row before it expires. It does not override a retention in the mode Compliance
		// on a version that was written at this site.
		Force bool
	}
	// AskKept requests a page of kept rows in Result.Kept, ordered by key and id. Result.More reports whether the tablet has more.
	AskKept struct {
		AfterKey string
		After    KeptID
		Max      int
	}
)

// KeptItem is a kept row.
type KeptItem struct {
	Key string
	Row Object
}

func (*Reinstate) isAction() {}
func (*DropKept) isAction()  {}
func (AskKept) isAsk()       {}

func (a *Reinstate) check() string {
	if a.Version == "" || a.Birth == 0 {
		return "no version"
	}
	return first(checkVersionID(a.Version), checkPairs(a.Tags), checkLen(a.ACL, maxBlob), a.Lock.check())
}

// keepsHistory reports whether the bucket keeps the earlier states of its versions. It goes on for the time Keep after a promotion,
// because the operator may have rewound to the wrong time, and may want to try another.
func (x *eval) keepsHistory() bool {
	m := &x.bucket.Migration
	return m.Keep > 0 && (m.IsReplica() || x.creationTime() < m.Finished+m.Keep)
}

// startTrace sets the Trace of a version that this entry writes.
func (x *eval) startTrace(o *Object) {
	o.Trace = Trace{}
	if x.keepsHistory() {
		now := x.creationTime()
		o.Trace = Trace{Birth: x.rev, Arrived: now, Since: now, IsCopy: x.c.Run != 0}
	}
}

// mustKeep reports whether the removal of a version only moves it to a kept row. After a promotion, that holds only for the versions
// from before it. A rewind needs no others, so clients can free the space of what they have written since.
func (x *eval) mustKeep(o *Object) bool {
	m := &x.bucket.Migration
	isNewSincePromotion := !m.IsReplica() && o.Trace.wasWrittenHere() && o.Trace.Arrived > m.Finished
	return x.keepsHistory() && !isNewSincePromotion
}

// keep writes the kept row for a state of a version that ends with this entry.
func (x *eval) keep(key string, o Object) {
	t := &o.Trace
	t.Birth, t.Until, t.IsOnlyCopy = o.Birth(), x.creationTime(), x.removesOnlyCopy(&o)
	t.Expires = x.time + x.bucket.Migration.Keep // a clock that is behind must not shorten this
	x.put(keptKey(x.c.Bucket, key, o.KeptID()), encObject(&o))
}

// removesOnlyCopy reports whether this command removes a version that may exist at no other site, without a client having asked for
// that. The version's kept row must then not expire, or its bytes would be lost without anybody's consent.
func (x *eval) removesOnlyCopy(o *Object) bool {
	isByOwnClient := x.c.Run == 0
	if isByOwnClient || !o.Trace.ownsBytes() {
		return false
	}
	// The source lacks the version, and has no record that anybody deleted it. It may have lost it.
	if a, isDelete := x.c.Action.(*DeleteObject); isDelete && a.IsOnlyCopy {
		return true
	}
	// A client of the source has deleted or replaced the key. That is no consent to the loss of a version that the source has never
	// had. Shared is the time up to which it has got the writes of this site's clients.
	neverReachedSource := o.Trace.wasWrittenHere() && o.Modified > x.bucket.Migration.Shared
	return neverReachedSource
}

// withoutBytes returns the id and the attributes of a version, for a kept row that does not own the bytes.
func withoutBytes(o *Object) Object {
	state := Object{
		Rev: o.Rev, Updates: o.Updates, VersionID: o.VersionID, DeleteMarker: o.DeleteMarker, Modified: o.Modified, Trace: o.Trace,
		Meta: Meta{Tags: o.Meta.Tags, Lock: o.Meta.Lock, ACL: o.Meta.ACL},
	}
	state.Trace.IsNote, state.Trace.IsOnlyCopy = true, false
	return state
}

// keepBeforeChange writes a kept row with the present attributes of a version of the command's key. The caller then changes them, and
// with them the version's rev or its count of updates.
//
// After a promotion, only the state before a version's first change is kept. A full store still accepts changes of locks, so clients
// could otherwise use up its reserve with kept rows.
func (x *eval) keepBeforeChange(o *Object) {
	if !x.keepsHistory() {
		return
	}
	m := &x.bucket.Migration
	// Finished comes from a gateway's clock, and Since from the head's. The margin keeps a state if the head's is ahead.
	beganBeforePromotion := o.Trace.Since <= m.Finished+ClockTolerance
	if m.IsReplica() || beganBeforePromotion {
		x.keep(x.c.Key, withoutBytes(o))
	}
	o.Trace.Birth, o.Trace.Since = o.Birth(), x.creationTime()
}

func (x *gatherer) readForReinstate(c *Command, a *Reinstate) {
	x.readForUpdate(c, a.Version)
	x.get(keptKey(c.Bucket, c.Key, a.From))
}

func (x *eval) reinstate(a *Reinstate) Answer {
	o, s := x.takeVersion(a)
	if s != StatusOK {
		return Answer{Status: s}
	}
	o.Meta.Tags, o.Meta.Lock, o.Meta.ACL = a.Tags, a.Lock, a.ACL
	x.recordCreation(ChangeCopy, o) // subscribers see it like the result of CopyObject
	return x.linkNewest(o)
}

// takeVersion takes the version that a Reinstate names out of its row, so that the caller can link it as the newest. If the status is
// not OK, nothing has changed.
func (x *eval) takeVersion(a *Reinstate) (*Object, Status) {
	key := x.c.Key
	live := findVersion(x, x.c.Bucket, key, a.Version)
	if a.From == (KeptID{}) {
		if x.bucket.Migration.State != ReplicaRewinding {
			return nil, WrongWriter
		}
		if live.Object == nil || live.Birth() != a.Birth {
			return nil, NotFound
		}
		x.unlink(key, live)
		x.keepBeforeChange(live.Object)
		return live.Object, StatusOK
	}
	row := keptKey(x.c.Bucket, key, a.From)
	o := load(x, row, decObject)
	const bypassGovernance = false
	switch {
	case o == nil || !o.Trace.ownsBytes() || o.Birth() != a.Birth || o.VersionID != a.Version:
		return nil, NotFound
	case x.bucket.Versioning == Unversioned && (o.VersionID != NullVersion || o.DeleteMarker):
		return nil, NoVersioning
	case live.Object != nil && x.lockOf(live, bypassGovernance).Protects(x.timeFor(live.Meta.Lock.Retention), bypassGovernance):
		return nil, Locked
	}
	if live.Object != nil {
		x.unlink(key, live)
		x.keep(key, *live.Object)
	}
	// The kept row gives up the bytes, but stays as the record of that state. So another rewind can follow this one.
	x.put(row, encObject(new(withoutBytes(o))))
	o.Trace = Trace{Birth: o.Birth(), Arrived: o.Trace.Arrived, IsCopy: o.Trace.IsCopy, Since: x.creationTime()}
	return o, StatusOK
}

func (x *eval) dropKept(a *DropKept) Answer {
	row := keptKey(x.c.Bucket, x.c.Key, a.ID)
	o := load(x, row, decObject)
	if o == nil {
		return Answer{Status: StatusOK}
	}
	switch {
	case !a.Force && !x.hasExpired(&o.Trace):
		return Answer{Status: NotDue}
	case x.isLockedOriginal(o):
		return Answer{Status: Locked}
	}
	x.delete(row)
	x.drop(x.c.Key, &o.Layout)
	return Answer{Status: StatusOK, Existed: true}
}

// hasExpired reports whether the time of a kept row is over. The only copy of a version never expires. The clocks of two replicas must
// agree, so that one clock that is ahead frees nothing.
func (x *eval) hasExpired(t *Trace) bool { return !t.IsOnlyCopy && x.agreedTime() >= t.Expires }

// isLockedOriginal reports whether a retention in the mode Compliance protects the bytes of a kept row. It protects only versions
// that were written at this site. Otherwise an intruder at the source could fill this site's disks with locked versions.
func (x *eval) isLockedOriginal(o *Object) bool {
	const bypassGovernance = true
	retention := o.Meta.Lock.Retention
	return o.Trace.ownsBytes() && o.Trace.wasWrittenHere() && retention.binds(x.timeFor(retention), bypassGovernance)
}

// kept answers AskKept.
func (x *queryRun) kept(a AskKept) {
	lo, hi, _ := x.keySpan(kindKept, a.AfterKey, "")
	lo = laterKey(lo, append(keptKey(x.q.Bucket, a.AfterKey, a.After), 0))
	if bytes.Compare(lo, hi) >= 0 {
		return
	}
	left := newRoom(max(a.Max, 1))
	x.fail(x.r.Scan(lo, hi, func(row, value []byte) bool {
		k, keyErr := parseRowKey(row)
		x.res.More = !left.take(k.key)
		if x.res.More {
			return false
		}
		o, err := decObject(value)
		x.fail(keyErr, err)
		left.bytes -= len(value) / rowsPerKeyBytes // the rows share the page's limit with the keys
		x.res.Kept = append(x.res.Kept, KeptItem{Key: k.key, Row: *o})
		return x.err == nil
	}))
}

// keptVersion returns the kept version whose KeptID is name, or nil. Only a reader of stopped replicas, such as an export, may see one.
func (x *queryRun) keptVersion(name string) *Object {
	if !x.v.AnyBucket {
		return nil
	}
	id, ok := ParseKeptID(name)
	if !ok {
		return nil
	}
	return load(x, keptKey(x.q.Bucket, x.q.Key, id), decObject)
}

// keepsUpload reports whether a kept version consists of the parts of an upload.
func (x *rowFinder) keepsUpload(id chain.ID128) bool {
	return !x.eachLayoutOf(kindKept, func(_ rowKey, l *Layout) bool { return l.Kind != LayoutUpload || l.Upload != id })
}

// salvageKeptRows decides which kept rows of a key stay when a salvage repairs a tablet that has lost log entries. No client sees these
// rows, so they stay even if a lost entry may have removed them.
//
// A lost entry may also have moved a version's bytes to another row, so that two rows now claim them. A version that clients see then
// owns the bytes, or else the kept row with the highest rev. The other rows keep only their attributes. A row whose
// content is missing is dropped, unless other damage to the key makes it unclear what belongs to which row.
func (x *keySalvage) salvageKeptRows() {
	var found []foundVersion
	x.eachRow(func(row, value []byte) {
		o, err := decObject(value)
		if err != nil || !o.Trace.ownsBytes() {
			x.keep(row)
			return
		}
		found = append(found, foundVersion{version: version{Object: o}, row: row})
	}, kindKept)
	for i := len(found) - 1; i >= 0; i-- {
		v := found[i]
		rows, isWhole := x.contentRows(v.Object)
		switch {
		case x.hasOwner[v.Birth()]:
			x.put(v.row, encObject(new(withoutBytes(v.Object))))
		case isWhole || x.isUnclear:
			x.keep(append(rows, v.row)...)
			x.hasOwner[v.Birth()] = true
		}
	}
}
