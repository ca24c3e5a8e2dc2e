package tablet

import (
	"catena/chain"
	"catena/chain/index"
)

// maxExpired is the maximum number of expired op rows that an entry deletes. It is more than the
// one that the entry adds, so that the window shrinks again after a burst.
const maxExpired = 3

// Evaluate implements index.Machine. It checks the format, owner, known opIDs, observed time, stamp
// and bucket, in this order, and then the conditions of the action.
func (m *Machine) Evaluate(cmd index.Command, read index.ReadSet, at index.Position) index.Evaluation {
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
	return m.evaluateNew(c, set, at)
}

// owns reports whether the command is for this tablet and generation.
func (m *Machine) owns(c *Command) bool {
	t := &m.cfg.Tablet
	return c.Tablet == t.ID && c.Generation == t.Generation && t.Contains(c.Owner())
}

func (m *Machine) header(time int64) ResponseHeader {
	t := &m.cfg.Tablet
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

// evaluateNew evaluates the action to an entry, or to an answer without one.
func (m *Machine) evaluateNew(c *Command, read *ReadSet, at index.Position) index.Evaluation {
	x := &eval{m: m, c: c, read: read, rev: m.rev + 1, wall: at.WallMs, time: max(at.WallMs, m.time)}
	x.rows.Puts = make([]Put, 0, typicalRows)
	if at.WallMs < m.time && len(m.ops.marks) >= m.cfg.MaxOps {
		x.time = m.time + 1
	}
	a := x.action()
	if x.failure != "" {
		return m.refuse(Answer{Status: RefusedInvalid, Detail: x.failure}, x.dependsOn)
	}
	_, empty := c.Action.(*Empty)
	if a.Status.Refused() || len(x.rows.Puts)+len(x.rows.Deletes) == 0 && !empty && !c.Repeat {
		return m.refuse(a, x.dependsOn)
	}
	x.rows.Puts = append(x.rows.Puts, Put{Key: opKey(x.time, c.Op), Value: EncodeAnswer(&a)})
	x.rows.Deletes = append(x.rows.Deletes, m.ops.expired(x.time, maxExpired)...)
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
	rev        uint64
	wall, time int64
	rows       Rows
	written    map[string][]byte // rows written by this evaluation, nil for deleted
	payload    []byte
	dependsOn  uint64
	released   uint16
	failure    string // damage, or a row that Gather did not read
}

func (x *eval) action() Answer {
	if a, ok := x.checkBucket(); !ok {
		return a
	}
	switch a := x.c.Action.(type) {
	case *PutObject:
		return x.putObject(a)
	case *DeleteObject:
		existed, s := x.deleteObject(x.c.Key, &a.If)
		return Answer{Status: s, Existed: existed}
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
	case *ReleaseDone:
		return x.releaseDone(a)
	case *SetRecord:
		return x.setRecord(a)
	case *SetBucket:
		return x.setBucket(a)
	}
	return Answer{Status: StatusOK} // Empty
}

// checkBucket checks the bucket generation that the command was based on. If this tablet has an
// older row, the command is refused too, and the caller must update the row first.
func (x *eval) checkBucket() (Answer, bool) {
	switch x.c.Action.(type) {
	case *SetBucket, *SetRecord, *ReleaseDone, *Empty:
		return Answer{}, true
	}
	row := x.bucketRow()
	if row == nil || row.Closed || row.Generation != x.c.BucketGen {
		return Answer{Status: RefusedBucket, Bucket: row}, false
	}
	return Answer{}, true
}

func (x *eval) bucketRow() *BucketRow { return load(x, bucketKey(x.c.Bucket), decBucketRow) }

// get returns a row as written by this evaluation, as pending, or as committed, in this order.
func (x *eval) get(key []byte) []byte {
	if v, ok := x.written[string(key)]; ok {
		return v
	}
	if im, ok := x.m.overlay[string(key)]; ok {
		x.dependsOn = max(x.dependsOn, im.seq)
		return im.value
	}
	v, ok := x.read.rows[string(key)]
	if !ok {
		x.failure = "Gather did not read a required row"
	}
	return v
}

// load reads and decodes a row. It returns nil if there is none.
func load[T any](x *eval, key []byte, dec func([]byte) (*T, error)) *T {
	v := x.get(key)
	if v == nil {
		return nil
	}
	t, err := dec(v)
	if err != nil {
		x.failure = err.Error()
		return nil
	}
	return t
}

func (x *eval) put(key, value []byte) {
	x.rows.Puts = append(x.rows.Puts, Put{Key: key, Value: value})
	x.note(key, value)
}

func (x *eval) body(key, bytes []byte) {
	x.rows.Puts = append(x.rows.Puts, Put{Key: key, Payload: true})
	x.payload = bytes
}

func (x *eval) delete(key []byte) {
	x.rows.Deletes = append(x.rows.Deletes, key)
	x.note(key, nil)
}

func (x *eval) note(key, value []byte) {
	if x.written == nil {
		x.written = map[string][]byte{}
	}
	x.written[string(key)] = value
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
	r.Time = x.time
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

// current returns the current object of a key, or nil if there is none or only a delete marker.
func (x *eval) current(key string) *Object {
	o := load(x, currentKey(x.c.Bucket, key), decObject)
	if o != nil && o.DeleteMarker {
		return nil
	}
	return o
}

// write writes the current row of the command's key.
func (x *eval) write(o *Object, old *Object) Answer {
	o.Rev, o.VersionID, o.DeleteMarker = x.rev, NullVersion, false
	if o.Modified == 0 {
		o.Modified = x.wall
	}
	x.put(currentKey(x.c.Bucket, x.c.Key), encObject(o))
	x.rows.Bytes += o.Size
	x.rows.Objects++
	if old != nil {
		x.removeObject(x.c.Key, old)
	}
	return Answer{Status: StatusOK, Rev: o.Rev, Modified: o.Modified, VersionID: o.VersionID, Existed: old != nil}
}

// removeObject releases an object's layout and subtracts the object from the counters.
func (x *eval) removeObject(key string, old *Object) {
	x.drop(key, &old.Layout)
	x.rows.Objects--
	x.rows.Bytes -= old.Size
}

func (x *eval) setRecord(a *SetRecord) Answer {
	key := recordKey(x.c.Key)
	cur := load(x, key, decRecord)
	if x.failure == "" && cur.Version() != a.Old {
		return Answer{Status: CompareFailed, Record: cur}
	}
	if a.New == nil {
		if cur != nil {
			x.delete(key)
		}
		return Answer{Status: StatusOK}
	}
	r := *a.New
	if r.Created == 0 {
		r.Created = x.wall
	}
	x.put(key, encRecord(&r))
	return Answer{Status: StatusOK, Record: &r}
}

func (x *eval) setBucket(a *SetBucket) Answer {
	cur := x.bucketRow()
	switch {
	case cur != nil && cur.Generation > a.Row.Generation:
		return Answer{Status: NewerBucket, Bucket: cur}
	case cur != nil && cur.Generation == a.Row.Generation:
		return Answer{Status: StatusOK}
	case a.Row.Closed && x.hasContent():
		return Answer{Status: NotEmpty}
	}
	x.put(bucketKey(x.c.Bucket), encBucketRow(&a.Row))
	return Answer{Status: StatusOK}
}

// hasContent reports whether the tablet contains an object, version or upload of the bucket, taking
// pending puts and deletes into account.
func (x *eval) hasContent() bool {
	if x.read.live {
		return true
	}
	for key, im := range x.m.overlay {
		k, err := parseRowKey([]byte(key))
		if err != nil || im.deleted || k.bucket != x.c.Bucket {
			continue
		}
		switch k.kind {
		case kindCurrent, kindVersion, kindUpload:
			x.dependsOn = max(x.dependsOn, im.seq)
			return true
		}
	}
	return false
}

// contains reports whether a key of the command's bucket is in the tablet.
func (x *eval) contains(key string) bool {
	return x.m.cfg.Tablet.Contains(chain.OwnerKey(x.c.Bucket, key))
}
