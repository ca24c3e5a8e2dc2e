package tablet

import (
	"bytes"

	"catena/chain"
)

// The queries in this file need chain.FeatureChanges. They work in any state of the bucket.

// LogPosition is a rev in the log of one tail. Positions of different ranges or epochs cannot be compared.
type LogPosition struct {
	Tablet     chain.TabletID
	Generation uint64
	Epoch      chain.Epoch
	Rev        uint64
}

// position returns the position of the rows.
func (v *View) position() LogPosition {
	return LogPosition{v.Tablet.ID, v.Tablet.Generation, v.Epoch, v.Applied.Rev}
}

// readJournal calls read with the journal, if that can know what has happened since a position.
func (v *View) readJournal(since LogPosition, read func(*Journal)) {
	now := v.position()
	isLater := now.Rev >= since.Rev
	since.Rev = now.Rev
	if since == now && isLater && v.WithJournal != nil {
		v.WithJournal(read)
	}
}

// AskChanges requests the next pending rows of a slot in this tablet, in Result.Changes. A series of queries, each with the
// cursor of the previous result, returns every pending row, and those of one key in order. A row is returned again only if it is
// still there when the cursor starts another scan.
type AskChanges struct {
	Slot   uint8
	Cursor ChangeCursor
	// Max is the number of rows after which the page ends. It may be exceeded by the rows of one entry. If it is 0, the
	// result has only the feed.
	Max int
}

// ChangeCursor is the position of a reader. The zero value is the start.
//
// Invariant: unless HasGap is set, the reader has got all rows that were pending at At, up to After or to the end of the scan.
type ChangeCursor struct {
	At LogPosition
	// IsScanning is set until the scan has reached the end. After is its last row, and ScanBegan the tablet time of its start.
	IsScanning bool
	After      []byte
	ScanBegan  int64
	// HasGap makes another scan follow this one. A reader sets it to get all rows again.
	HasGap bool
	// Seen is a tablet time. The reader has got all rows that were pending before it.
	Seen int64
}

// AskChangeList requests a page of the rows of a slot, by key, in Result.Changes. Unlike AskChanges, it always scans.
type AskChangeList struct {
	Slot uint8
	// Aside selects the rows that are set aside, instead of the pending ones.
	Aside bool
	// After is exclusive. OneKey limits the page to its key.
	After  ChangeID
	OneKey bool
	Max    int
}

// ChangesResult is a page of change rows. It may be empty although there is more.
type ChangesResult struct {
	// Feed is nil if the slot has no subscriber.
	Feed    *Feed
	Changes []Change
	// Stale has rows of earlier subscribers of the slot. The reader removes them.
	Stale []ChangeID
	More  bool
	// Cursor continues an AskChanges, and Next an AskChangeList.
	Cursor ChangeCursor
	Next   ChangeID
}

// AskActivity requests the slots of all buckets in the tablet that may have got rows since a position, in Result.Activity.
type AskActivity struct {
	// Since is the position of the previous result. With the zero value, the result has all slots with rows.
	Since LogPosition
	// WaitMs is how long the driver waits for activity before it runs the query, at most MaxWaitMs.
	WaitMs int64
}

// MaxWaitMs limits AskActivity.WaitMs.
const MaxWaitMs = 20_000

// WaitMs returns how long the driver may wait before it runs the query.
func (q *Query) WaitMs() int64 {
	a, _ := q.Ask.(AskActivity)
	return min(max(a.WaitMs, 0), MaxWaitMs)
}

// ActivityResult is the result of AskActivity. A slot may occur twice.
type ActivityResult struct {
	Slots []ActiveSlot
	At    LogPosition
}

// ActiveSlot is a slot that may have new rows.
type ActiveSlot struct {
	BucketSlot
	// IsChanged reports that its subscriber may have changed too.
	IsChanged bool
}

// AskBacklogs requests the backlogs of the query's bucket in this tablet, in Result.Backlogs.
type AskBacklogs struct {
	// All requests a page of all buckets from the query's on. It omits the feeds of deleted ones that have nothing unhandled.
	All bool
}

// BacklogsResult is a page of backlogs. If More is set, the next page begins with the bucket Next.
type BacklogsResult struct {
	Items []BacklogItem
	More  bool
	Next  chain.BucketID
}

// BacklogItem is the backlog of a feed in one tablet.
type BacklogItem struct {
	Feed    Feed
	Backlog Backlog
	// IsPartial reports that not all rows are counted. EditChanges counts more.
	IsPartial bool
	// SpaceBound is the limit that the free space sets for Backlog.Bytes.
	SpaceBound int64
	// LacksSpace reports that the feed is behind on disks with so little space that it may lose changes long before its own bound.
	LacksSpace bool
}

func (AskChanges) isAsk()    {}
func (AskChangeList) isAsk() {}
func (AskActivity) isAsk()   {}
func (AskBacklogs) isAsk()   {}

// maxPageValues is the size of the rows after which a page of changes, records or buckets ends early.
const maxPageValues = 1 << 20

// scan implements rowScanner.
func (x *queryRun) scan(from, to []byte, fn func(key, value []byte) bool) {
	if x.err == nil && bytes.Compare(from, to) < 0 {
		x.fail(x.r.Scan(from, to, fn))
	}
}

// changePage fills a ChangesResult.
type changePage struct {
	x     *queryRun
	out   *ChangesResult
	slot  uint8
	aside bool
	room  room
	// hasBucket reports whether the tablet has the bucket's row. Without it, no row counts as stale.
	hasBucket bool
}

// newChangePage returns a page with the feed of a slot, or nil if it has refused the query.
func (x *queryRun) newChangePage(slot uint8, limit int) *changePage {
	if slot >= MaxSubscribers {
		x.refuse("no such slot")
		return nil
	}
	row := load(x, bucketKey(x.q.Bucket), decBucketRow)
	p := &changePage{x: x, out: &ChangesResult{}, slot: slot, room: room{min(limit, MaxPage), maxPageValues}, hasBucket: row != nil}
	if s := row.subscriberAt(slot); s != nil {
		p.out.Feed = new(row.Feed(x.q.Bucket, s))
	}
	x.res.Changes = p.out
	return p
}

func (p *changePage) isFull() bool { return p.room.items <= 0 || p.room.bytes <= 0 || p.x.err != nil }

// add adds a row if it is of the wanted state.
func (p *changePage) add(row, value []byte) {
	c, err := decChangeRow(row, value)
	if err != nil {
		p.x.fail(err)
		return
	}
	p.out.Next = c.ChangeID
	isCurrent := p.out.Feed != nil && p.out.Feed.Subscriber.ID == c.Subscriber
	switch {
	case !isCurrent && p.hasBucket:
		p.out.Stale = append(p.out.Stale, c.ChangeID)
	case isCurrent && p.aside == (c.AsideAt != 0):
		p.out.Changes = append(p.out.Changes, *c)
	default:
		return
	}
	p.room.items--
	p.room.bytes -= len(row) + len(value)
}

// scanAfter adds the rows after one, up to a bound. It sets More if it has stopped earlier, at Next.
func (p *changePage) scanAfter(after, to []byte) {
	lo, hi := changeSpan(&p.x.v.Tablet, p.x.q.Bucket, p.slot)
	if to != nil && bytes.Compare(to, hi) < 0 {
		hi = to
	}
	steps := p.x.budget(0)
	p.x.scan(laterKey(lo, append(bytes.Clone(after), 0)), hi, func(row, value []byte) bool {
		p.add(row, value)
		p.out.More = p.isFull() || steps.spend()
		return !p.out.More
	})
}

// changeList answers AskChangeList.
func (x *queryRun) changeList(a AskChangeList) {
	p := x.newChangePage(a.Slot, max(a.Max, 1))
	if p == nil {
		return
	}
	p.aside = a.Aside
	var to []byte
	if a.OneKey {
		to = changeKey(x.q.Bucket, a.Slot, ChangeID{a.After.Key, LastSequencer})
	}
	p.scanAfter(changeKey(x.q.Bucket, a.Slot, a.After), to)
}

// changes answers AskChanges. The rows that have arrived behind the scan come from the journal. They come first, because the scan may go
// on only when the cursor is at the position of the rows.
func (x *queryRun) changes(a AskChanges) {
	p := x.newChangePage(a.Slot, a.Max)
	if p == nil {
		return
	}
	p.out.Cursor = a.Cursor
	c := &p.out.Cursor
	if p.isFull() || !p.addRecent(c) {
		p.out.More = true
		return
	}
	c.At = x.v.position()
	if c.HasGap && !c.IsScanning {
		c.HasGap, c.IsScanning, c.After, c.ScanBegan = false, true, nil, x.v.Applied.Time
	}
	if c.IsScanning {
		p.scanAfter(c.After, nil)
		if p.out.More {
			c.After = changeKey(x.q.Bucket, a.Slot, p.out.Next)
			return
		}
		c.IsScanning, c.After, c.Seen = false, nil, c.ScanBegan
	}
	p.out.More = c.HasGap
	if !c.HasGap {
		c.Seen = x.v.Applied.Time
	}
}

// addRecent adds the rows that have arrived behind the cursor's scan, or sets its HasGap. It returns false if the page has ended first.
func (p *changePage) addRecent(c *ChangeCursor) bool {
	x := p.x
	var recent []journalRow
	isKnown := c.At == x.v.position()
	x.v.readJournal(c.At, func(j *Journal) { recent, isKnown = j.take(BucketSlot{x.q.Bucket, p.slot}, c.At.Rev) })
	c.HasGap = c.HasGap || !isKnown
	if c.HasGap {
		return true
	}
	_, end := changeSpan(&x.v.Tablet, x.q.Bucket, p.slot) // the range may be newer than the rows
	for _, r := range recent {
		if r.rev > x.v.Applied.Rev {
			break
		}
		if r.rev != c.At.Rev && p.isFull() {
			return false
		}
		c.At.Rev = r.rev
		if c.IsScanning && bytes.Compare(r.row, c.After) > 0 || bytes.Compare(r.row, end) >= 0 {
			continue
		}
		if value := x.get(r.row); value != nil {
			p.add(r.row, value)
		}
	}
	return true
}

// activity answers AskActivity.
func (x *queryRun) activity(a AskActivity) {
	out := &ActivityResult{At: x.v.position()}
	x.res.Activity = out
	var slots []BucketSlot
	var buckets []chain.BucketID
	isKnown := a.Since == out.At
	x.v.readJournal(a.Since, func(j *Journal) { slots, buckets, isKnown = j.activity(a.Since.Rev) })
	if !isKnown {
		x.findSlots(nil, nil)
		return
	}
	for _, at := range slots {
		out.Slots = append(out.Slots, ActiveSlot{BucketSlot: at})
	}
	for _, id := range buckets {
		x.findSlots(bucketSpan(id))
	}
}

// findSlots adds the slots that have rows in a range of owners. It reads one row of each.
func (x *queryRun) findSlots(from, to []byte) {
	out := x.res.Activity
	for slot := range uint8(MaxSubscribers) {
		lo, hi := span(changeKind(slot), &x.v.Tablet, from, to)
		for isFound := true; isFound; {
			isFound = false
			x.scan(lo, hi, func(row, _ []byte) bool {
				k, err := parseRowKey(row)
				x.fail(err)
				out.Slots = append(out.Slots, ActiveSlot{BucketSlot{k.bucket, slot}, true})
				lo, isFound = prefixEnd(append([]byte{row[0]}, k.bucket[:]...)), true
				return false
			})
		}
	}
}

// countRowsInQuery is the number of rows of one feed that AskBacklogs counts by itself.
const countRowsInQuery = 100

// backlogs answers AskBacklogs.
func (x *queryRun) backlogs(a AskBacklogs) {
	out := &BacklogsResult{}
	x.res.Backlogs = out
	from, to := bucketKey(x.q.Bucket), []byte{byte(kindBucket) + 1}
	if !a.All {
		to = prefixEnd(from)
	}
	left := room{MaxPage, maxPageValues}
	x.scan(from, to, func(key, value []byte) bool {
		k, err := parseRowKey(key)
		x.fail(err)
		if _, hasKeys := x.v.Tablet.FirstKeyOf(k.bucket); !hasKeys || incompatibleFlags(value)&flagChanges == 0 {
			return x.err == nil
		}
		if left.items <= 0 || left.bytes <= 0 {
			out.More, out.Next = true, k.bucket
			return false
		}
		row, err := decBucketRow(value)
		x.fail(err)
		for i := range row.Subscribers {
			s := &row.Subscribers[i]
			b := loadBacklog(x, &x.v.Tablet, k.bucket, s, countRowsInQuery)
			it := BacklogItem{Feed: row.Feed(k.bucket, s), Backlog: b.Backlog, IsPartial: b.next != nil}
			if a.All && row.Closed && !it.IsPartial && b.UnhandledSince() == 0 {
				continue
			}
			x.describeSpace(&it, b)
			out.Items = append(out.Items, it)
			left.items--
		}
		left.bytes -= len(value)
		return x.err == nil
	})
}
