package tablet

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/index"
)

// maxExpired is the maximum number of expired op rows that an entry deletes. It is more than the
// one that the entry adds, so that the window shrinks again after a burst.
const maxExpired = 3

// Evaluate implements index.Machine. It checks the format, owner, known opIDs, observed time, stamp
// and bucket, in this order, and then the conditions of the action.
func (m *Machine) Evaluate(cmd index.Command, read index.ReadSet, at index.Position) index.Evaluation {
	switch c := cmd.(type) {
	case *SetRange:
		return m.setRange(c, at)
	case ExpireOps:
		return m.expireOps(at)
	}
	c, ok := cmd.(*Command)
	set, isSet := read.(*ReadSet)
	if !ok || !isSet {
		return m.refuse(Answer{Status: RefusedInvalid, Detail: "not a tablet command"}, 0)
	}
	m.updateOverlay()
	if detail := c.check(); detail != "" {
		return m.refuse(Answer{Status: RefusedInvalid, Detail: detail}, 0)
	}
	if !m.owns(c) {
		return m.refuse(Answer{Status: RefusedTablet}, 0)
	}
	if m.keys.AwaitsRecords && needsRecords(c.Action) {
		return m.refuse(Answer{Status: RefusedTablet}, 0)
	}
	if mark, ok := m.ops.lookup(c.Op, m.time); ok {
		return m.repeatAnswer(c, set, mark)
	}
	// A refusal may return T only once the entry with time T is committed, so it depends on the
	// last pending entry.
	if c.ObservedTime > m.time || c.ObservedTime < m.time-MaxObservedAge {
		return m.refuse(Answer{Status: RefusedObservedTime, ResponseHeader: ResponseHeader{Time: m.time}}, m.lastPending())
	}
	if c.Stamp != 0 && c.Stamp < m.time-StampAge {
		return m.refuse(Answer{Status: RefusedStamp, ResponseHeader: ResponseHeader{Time: m.time}}, m.lastPending())
	}
	if slices.ContainsFunc(m.keys.Fences, func(f CodeFence) bool { return f.refuses(c) }) {
		return m.refuse(Answer{Status: RefusedStamp, Detail: "the cluster has left the code of its chunks", ResponseHeader: ResponseHeader{Time: m.time}}, m.lastPending())
	}
	return m.evaluateNew(c, set, at)
}

// owns reports whether the command is for this tablet.
func (m *Machine) owns(c *Command) bool {
	return accepts(&m.keys.Tablet, c.Tablet, c.Generation, c.Owner())
}

func (m *Machine) header(time int64) ResponseHeader {
	t := &m.keys.Tablet
	return ResponseHeader{Tablet: t.ID, Generation: t.Generation, Start: t.Start, End: t.End, Time: time}
}

// refuse returns a verdict without an entry.
func (m *Machine) refuse(a Answer, dependsOn uint64) index.Evaluation {
	time := a.Time
	if time == 0 {
		time = m.committed
	}
	a.ResponseHeader = m.header(time)
	return index.Evaluation{Answer: a, DependsOn: dependsOn}
}

// repeatAnswer returns the recorded answer for a command whose opID is known. If its entry is still
// pending, the answer waits for it.
func (m *Machine) repeatAnswer(c *Command, read *ReadSet, mark opMark) index.Evaluation {
	key := opKey(mark.time, c.Op)
	v, dependsOn := read.rows[string(key)], uint64(0)
	if im, ok := m.overlay[string(key)]; ok {
		v, dependsOn = im.value, im.seq
	}
	a, err := DecodeAnswer(v)
	if err != nil {
		return m.refuse(Answer{Status: RefusedInvalid, Detail: "op row: " + err.Error()}, dependsOn)
	}
	a.ResponseHeader, a.Recorded = m.header(mark.time), true
	return index.Evaluation{Answer: a, DependsOn: dependsOn}
}

// nextTime returns the time of a new entry.
func (m *Machine) nextTime(wallMs int64) int64 {
	isWindowFull := wallMs < m.time && len(m.ops.marks) >= m.cfg.MaxOps
	isSplitTime := m.keys.Child != nil && m.time == m.keys.Since.Time // the child inherits the op rows up to this time
	if isWindowFull || isSplitTime {
		return max(wallMs, m.time+1)
	}
	return max(wallMs, m.time)
}

// evaluateNew evaluates the action to an entry, or to an answer without one.
func (m *Machine) evaluateNew(c *Command, read *ReadSet, at index.Position) index.Evaluation {
	x := &eval{m: m, c: c, read: read, at: at, rev: m.rev + 1, wall: at.WallMs, time: m.nextTime(at.WallMs), newest: maps.Clone(read.newest)}
	x.backlogs = slices.Clone(read.backlogs)
	a := x.action()
	if x.needsClock {
		return index.Evaluation{NotReady: true}
	}
	x.finish()
	if x.failure != "" {
		return m.refuse(Answer{Status: RefusedInvalid, Detail: x.failure}, x.dependsOn)
	}
	if _, setsBucket := c.Action.(*SetBucket); setsBucket && a.Status == StatusOK && m.keys.Child != nil {
		return m.confirmBucket(x.dependsOn)
	}
	_, empty := c.Action.(*Empty)
	if a.Status.Refused() || len(x.changes) == 0 && !empty && !c.Repeat {
		return m.refuse(a, x.dependsOn)
	}
	x.rows.Puts = append(x.rows.Puts, Put{Key: opKey(x.time, c.Op), Value: EncodeAnswer(&a)})
	if m.keys.Child == nil { // the child's time stands still, so its op rows do not expire
		x.rows.Deletes = append(x.rows.Deletes, m.ops.expired(x.time, maxExpired)...)
	}
	a.ResponseHeader = m.header(x.time)
	return index.Evaluation{
		Entry:  &index.Entry{Rev: x.rev, Time: x.time, OpID: c.Op, Body: encodeRows(&x.rows), Payload: x.payload},
		Answer: a,
	}
}

// eval is the state of one evaluation: the rows read through the overlay, and those written.
type eval struct {
	m          *Machine
	c          *Command
	read       *ReadSet
	at         index.Position
	rev        uint64
	wall, time int64
	rows       Rows
	changes    []change
	changed    map[string]int // the index of each row in changes; nil up to maxSearched rows
	size       int            // the bytes in changes, at least
	payload    []byte
	dependsOn  uint64
	released   uint16
	failure    string // damage, or a row that Gather did not read
	needsClock bool   // the verdict depends on the successor's clock, which is not known yet

	bucket   *BucketRow
	newest   map[string][]uint64 // ReadSet.newest with the changes of this evaluation
	markerID string              // the id of the delete markers that were added

	usage       *usageRow // nil if the bucket is not being counted
	usageLoaded bool
	usageBefore Usage

	backlogs []backlogRow // ReadSet.backlogs with the changes of this evaluation
	recorded uint16       // the number of changes that have got a sequencer
}

var errNotGathered = errors.New("a required row was not gathered")

func (x *eval) action() Answer {
	if a, ok := x.checkBucket(); !ok {
		return a
	}
	switch a := x.c.Action.(type) {
	case *PutObject:
		return x.putObject(a)
	case *DeleteObject:
		return x.deleteObject(a)
	case *UpdateObject:
		return x.updateObject(a)
	case *Reinstate:
		return x.reinstate(a)
	case *DropKept:
		return x.dropKept(a)
	case *SetCode:
		return x.setCode(a)
	case *Convert:
		return x.convert(a)
	case *CodeFence:
		return x.fenceCode(a)
	case *CountUsage:
		return x.countUsage()
	case *SetIdentities:
		return x.setIdentities(a)
	case *SetSetting:
		return x.setSetting(a)
	case *DeleteMany:
		return x.deleteMany(a)
	case *CreateUpload:
		return x.createUpload(a)
	case *PutPart:
		return x.putPart(a)
	case *Complete:
		return x.complete(a)
	case *Abort:
		return x.abort(a)
	case *AbortIdle:
		return x.abortIdle(a)
	case *ReleaseDone:
		return x.releaseDone(a)
	case *SetRecord:
		return x.setRecord(a)
	case *RestoreRecord:
		return x.restoreRecord(a)
	case *SetBucket:
		return x.setBucket(a)
	case *EditChanges:
		return x.editChanges(a)
	}
	return Answer{Status: StatusOK} // Empty
}

// checkBucket checks the bucket generation that the command was based on. If this tablet has an
// older row, the command is refused too, and the caller must update the row first.
func (x *eval) checkBucket() (Answer, bool) {
	switch x.c.Action.(type) {
	case *SetBucket, *SetRecord, *RestoreRecord, *SetSetting, *SetIdentities, *ReleaseDone, *EditChanges, *CodeFence, *Empty:
		return Answer{}, true
	}
	row := x.bucketRow()
	if row == nil || row.Closed || row.Generation != x.c.BucketGen {
		return Answer{Status: RefusedBucket, Bucket: row}, false
	}
	if !row.Migration.admitsCommand(x.c) {
		return Answer{Status: WrongWriter}, false
	}
	x.bucket = row
	return Answer{}, true
}

func (x *eval) bucketRow() *BucketRow { return load(x, bucketKey(x.c.Bucket), decBucketRow) }

// get returns a row as written by this evaluation, as pending, or as committed, in this order.
func (x *eval) get(key []byte) []byte {
	if i, ok := x.findChange(key); ok {
		return x.changes[i].Value
	}
	if im, ok := x.m.overlay[string(key)]; ok {
		x.dependsOn = max(x.dependsOn, im.seq)
		return im.value
	}
	v, ok := x.read.rows[string(key)]
	if !ok {
		x.fail(errNotGathered)
	}
	return v
}

// fail implements rowSource. A failure refuses the command.
func (x *eval) fail(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		x.failure = err.Error()
	}
}

func (x *eval) put(key, value []byte) { x.change(change{Put: Put{Key: key, Value: value}}) }

func (x *eval) delete(key []byte) { x.change(change{Put: Put{Key: key}, deletes: true}) }

func (x *eval) body(key, bytes []byte) {
	x.change(change{Put: Put{Key: key, Payload: true}})
	x.payload = bytes
}

// change is the final state of a row that an evaluation writes.
type change struct {
	Put
	deletes bool
}

// change records a change of a row. It replaces an earlier one, because an entry does not keep the order of its puts and deletes.
func (x *eval) change(c change) {
	x.size += len(c.Key) + len(c.Value)
	if i, ok := x.findChange(c.Key); ok {
		x.changes[i] = c
		return
	}
	if x.changes == nil {
		x.changes = make([]change, 0, typicalRows)
	}
	x.changes = append(x.changes, c)
	if len(x.changes) <= maxSearched {
		return
	}
	if x.changed == nil {
		x.changed = map[string]int{}
	}
	for i := len(x.changed); i < len(x.changes); i++ {
		x.changed[string(x.changes[i].Key)] = i
	}
}

// maxSearched is the number of changes up to which a linear search replaces the map. A map allocates each of its keys.
const maxSearched = 8

// findChange returns the index of a row in x.changes.
func (x *eval) findChange(key []byte) (i int, ok bool) {
	if x.changed != nil {
		i, ok = x.changed[string(key)]
		return i, ok
	}
	i = slices.IndexFunc(x.changes, func(c change) bool { return bytes.Equal(c.Key, key) })
	return i, i >= 0
}

// wrote reports whether this evaluation has put or deleted a row.
func (x *eval) wrote(key []byte) bool {
	_, ok := x.findChange(key)
	return ok
}

// finish moves the changes to x.rows.
func (x *eval) finish() {
	x.writeUsage()
	x.writeBacklogs()
	x.rows.Puts = make([]Put, 0, typicalRows)
	for _, c := range x.changes {
		if c.deletes {
			x.rows.Deletes = append(x.rows.Deletes, c.Key)
		} else {
			x.rows.Puts = append(x.rows.Puts, c.Put)
		}
	}
}

// drop releases a layout. A body row is deleted immediately; its readers then read the object's row
// again. Chunks are released by a release row.
func (x *eval) drop(key string, l *Layout) {
	switch l.Kind {
	case LayoutEmpty:
	case LayoutInline:
		x.delete(bodyKey(x.c.Bucket, key, l.Blob))
	default:
		x.release(key, &Release{Layout: *l})
	}
}

func (x *eval) release(key string, r *Release) {
	r.Time, r.Layout.Ciphertext = cmp.Or(r.Time, x.time), nil
	x.put(releaseKey(x.c.Bucket, key, x.rev, x.released), encRelease(r))
	x.released++
}

// Check returns the status of the condition for the current object, which may be nil.
func (c *Condition) Check(o *Object) Status {
	switch {
	case c.IfAbsent && o != nil:
		return PreconditionFailed
	case o == nil:
		if c.IfMatch != "" || c.IfSize != nil || c.IfModified != nil || c.IfRev != 0 {
			return NotFound
		}
		return StatusOK
	case c.IfMatch != "" && c.IfMatch != "*" && c.IfMatch != o.ETag,
		c.IfNotETag != "" && c.IfNotETag == o.ETag,
		c.IfSize != nil && *c.IfSize != o.Size,
		c.IfModified != nil && floorSecond(*c.IfModified) != floorSecond(o.Modified),
		c.IfRev != 0 && c.IfRev != o.Rev:
		return PreconditionFailed
	}
	return StatusOK
}

func floorSecond(ms int64) int64 { return ms - (ms%1000+1000)%1000 }

// contains reports whether a key of the command's bucket is in the tablet.
func (x *eval) contains(key string) bool {
	return x.m.keys.Contains(chain.OwnerKey(x.c.Bucket, key))
}
