package tablet

import "catena/chain"

// Limits of EditChanges.
const (
	// MaxEdits is the number of edits in one command. Each costs the head a read, during which other commands wait.
	MaxEdits = 512
	// MaxReason is the length to which the reason for setting a row aside is cut.
	MaxReason = 512
)

// EditChanges changes the rows of a feed. It works in any state of the bucket, and on a full store. Command.Key is any key in the
// intended range. The answer has a status for each edit, which is RefusedTablet for keys of other tablets. Its Existed reports
// whether all rows are counted, so a command without edits serves to count more. It needs chain.FeatureChanges.
type EditChanges struct {
	Slot       uint8
	Subscriber uint64
	Edits      []Edit
	Progress   Progress
	// Acknowledged raises Backlog.Acknowledged.
	Acknowledged int64
}

func (*EditChanges) isAction() {}

// Progress is what the reader of a feed knows about the rows that remain in a tablet after its edits. It may be zero.
type Progress struct {
	// Seen is ChangeCursor.Seen. Of the rows that were pending then, none before Oldest remains.
	Seen, Oldest int64
}

// Edit changes one row. It does nothing if the row is gone, or is not in the state that the verb needs.
type Edit struct {
	ChangeID
	Verb EditVerb
	// Reason is for EditSetAside.
	Reason string
}

// EditVerb is the effect of an Edit. The numbers are sent between nodes.
type EditVerb uint8

// The verbs.
const (
	// EditRemove removes a row.
	EditRemove EditVerb = 1
	// EditSetAside hides a pending row from readers. Past the bound, it drops the row instead.
	EditSetAside EditVerb = 2
	// EditResend makes a row that is set aside pending again, and EditDiscard removes it.
	EditResend  EditVerb = 3
	EditDiscard EditVerb = 4
	// EditMark adds a row of the kind ChangeMarked for a replica, unless the key has a row. It ignores the sequencer and the bound.
	// The status is NotFound if the subscriber is gone.
	EditMark EditVerb = 5
)

func (a *EditChanges) check(c *Command) string {
	if c.Bucket.IsZero() || a.Slot >= MaxSubscribers || len(a.Edits) > MaxEdits || min(a.Progress.Seen, a.Progress.Oldest, a.Acknowledged) < 0 {
		return "invalid edit of changes"
	}
	for i := range a.Edits {
		e := &a.Edits[i]
		if e.Key == "" || len(e.Key) > MaxKey || e.Verb < EditRemove || e.Verb > EditMark {
			return "invalid edit of a change"
		}
	}
	return checkLen(c.Key, MaxKey)
}

// readForEdits reads the rows of an EditChanges. row may be nil.
func (x *gatherer) readForEdits(bucket chain.BucketID, row *BucketRow, a *EditChanges) {
	b := &backlogRow{}
	if s := row.subscriberAt(a.Slot); s != nil {
		b = loadBacklog(x, &x.m.keys.Tablet, bucket, s, x.m.cfg.CountRows)
	}
	x.read.backlogs = []backlogRow{*b}
	for i := range a.Edits {
		switch e := &a.Edits[i]; {
		case !x.m.keys.Contains(chain.OwnerKey(bucket, e.Key)):
		case e.Verb == EditMark:
			b.scanKey(x, bucket, a.Slot, e.Key, func(*Change) bool { x.read.noteKey(e.Key); return false })
		default:
			x.get(changeKey(bucket, a.Slot, e.ChangeID))
		}
	}
}

// feedEditor is the state of an EditChanges.
type feedEditor struct {
	*eval
	slot uint8
	// subscriber is nil if the slot is free. backlog then belongs to no subscriber, and is not written.
	subscriber *Subscriber
	backlog    *backlogRow
	// isCurrent reports whether the command names subscriber.
	isCurrent bool
	marked    map[string]bool
}

func (x *eval) editChanges(a *EditChanges) Answer {
	x.dependsOn = x.m.lastPending() // the gathered counts include all pending entries
	b, s := &x.backlogs[0], x.bucketRow().subscriberAt(a.Slot)
	x.backlogs = nil
	f := &feedEditor{eval: x, slot: a.Slot, subscriber: s, backlog: b, isCurrent: s != nil && s.ID == a.Subscriber, marked: map[string]bool{}}
	ans := Answer{Status: StatusOK, Keys: make([]KeyAnswer, len(a.Edits))}
	for i := range a.Edits {
		ans.Keys[i].Status = f.edit(&a.Edits[i])
	}
	if f.isCurrent {
		b.advance(a.Progress)
		b.acknowledge(a.Acknowledged)
	}
	if s != nil {
		x.writeBacklog(a.Slot, b)
	}
	ans.Existed = b.next == nil
	return ans
}

func (f *feedEditor) edit(e *Edit) Status {
	if !f.contains(e.Key) {
		return RefusedTablet
	}
	if e.Verb == EditMark {
		return f.mark(e.Key)
	}
	row := changeKey(f.c.Bucket, f.slot, e.ChangeID)
	c := load(f, row, decChange)
	if c == nil {
		return StatusOK
	}
	c.ChangeID = e.ChangeID
	switch isAside := c.AsideAt != 0; {
	case e.Verb == EditRemove, e.Verb == EditDiscard && isAside:
		f.remove(row, c)
	case e.Verb == EditSetAside && !isAside:
		f.remove(row, c)
		f.setAside(c, e.Reason)
	case e.Verb == EditResend && isAside:
		f.remove(row, c)
		c.AsideAt, c.Reason, f.backlog.resentAt = 0, "", f.time
		f.putChange(f.slot, f.backlog, c)
	}
	return StatusOK
}

func (f *feedEditor) remove(row []byte, c *Change) {
	f.backlog.account(row, f.get(row), c, -1)
	f.delete(row)
	if c.AsideAt == 0 {
		f.backlog.movedAt = f.time
	}
}

// setAside writes a row again with its reason, if there is room.
func (f *feedEditor) setAside(c *Change, reason string) {
	s := f.subscriber
	if s == nil || s.ID != c.Subscriber {
		return
	}
	if !hasRoom(s, c.Kind, f.backlog.Aside, f.backlog.AsideBytes) || !f.hasSpaceAside(f.backlog) {
		f.backlog.drop(c.Sequencer.Time())
		return
	}
	c.AsideAt, c.Reason = f.time, shorten(reason, MaxReason)
	f.putChange(f.slot, f.backlog, c)
}

func (f *feedEditor) mark(key string) Status {
	if !f.isCurrent || !f.subscriber.IsReplica {
		return NotFound
	}
	if !f.read.keysWithRows[key] && !f.marked[key] {
		f.marked[key] = true
		c := f.newChange(ChangeMarked, key)
		c.Subscriber = f.subscriber.ID
		f.putChange(f.slot, f.backlog, &c)
	}
	return StatusOK
}

// advance raises Oldest, unless the reader may have missed a row that was sent again.
func (b *backlogRow) advance(p Progress) {
	oldest := min(p.Oldest, p.Seen)
	if b.next == nil && b.Rows > 0 && p.Seen > b.resentAt && oldest > b.Oldest {
		b.Oldest, b.isChanged = oldest, true
	}
}

func (b *backlogRow) acknowledge(dropped int64) {
	if dropped <= b.Acknowledged || dropped > b.Dropped {
		return
	}
	b.Acknowledged, b.isChanged = dropped, true
	if dropped == b.Dropped {
		b.DroppedSince = 0
	}
}
