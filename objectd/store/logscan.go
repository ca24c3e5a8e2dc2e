package store

import (
	"bytes"
	"cmp"
	"context"
	"hash/maphash"
	"io"
	"slices"
	"sync"
	"time"

	"catena/objectd/store/internal/segment"
)

const (
	// stepBytes is the part of the log that a log scan reads in one turn. It reads through gaps below seekBytes.
	stepBytes = 4 << 20
	// logScanMemory is about the size of the payloads that wait for all pagers.
	logScanMemory = 64 << 20
	// A replica is small if a seek for each payload takes less time than a pass over the log, divided by smallDivisor.
	smallDivisor = 32
	// maxChanges limits the memory of a cursor for changed rows. A new cursor then takes its place.
	maxChanges = 1 << 17
	// A new cursor also begins once lookups have cost as much as it does: minLookups seeks, and one for rowsPerSeek rows.
	minLookups, rowsPerSeek = 64, 2048
	// cursorLife is how long a cursor outlasts the last request of its pager.
	cursorLife = 5 * time.Minute
)

// logScan reads the log in its order, for all pagers at once. A tablet has a small part of each segment, so a pass of its own would
// mostly read the payloads of others.
//
// Each step continues the most urgent cursor that is furthest behind, and serves all cursors at that position. So a new cursor catches up
// with the others, and then they move together. A cursor whose joiner is slow falls behind, and delays nobody meanwhile.
type logScan struct {
	segs   *segment.Dir
	status *status
	tasks  *tasks
	// inDiskOrder is Store.InDiskOrder.
	inDiskOrder func(ctx context.Context, replicas []Key, after []byte) *DiskOrder

	once sync.Once
	// wake holds a token if a step may be possible.
	wake chan struct{}
	// buf is reused by the steps.
	buf []byte
	// mu is never held during a call to the disk.
	mu      sync.Mutex
	cursors []*cursor
}

// cursor has the payloads of one replica. It pins nothing: checksums detect a segment that was reused.
type cursor struct {
	// rep owns the rows. The cursor has those from the key from on that covers selects, in the segments up to until.
	rep    *replica
	covers func(row []byte) bool
	from   []byte
	until  uint64
	// order lists the payloads, and head is the next one. Only list uses them, and after it only the log scan's goroutine.
	order *DiskOrder
	head  Located
	// cancel interrupts the scans of order.
	cancel context.CancelFunc
	// progress holds a token after a step.
	progress chan struct{}

	// logScan.mu guards the other fields.
	query   PageQuery
	askedAt time.Time
	// at is the position of the first payload that is not read yet. queue has those before it that the pager has yet to take.
	at     Location
	queue  []scannedPayload
	queued int
	// changed has the hashes of the body rows that entries have changed since the cursor began. A row that is not among them is
	// current. Without it, each row would need a lookup, and in this order that is a seek.
	changed map[uint64]bool
	// lookups is the number of lookups that are left before the cursor is outdated.
	lookups int
	// isListed is set once order is sorted, hasEnded if no step follows, and hasLeft if the pager takes no more.
	isListed, hasEnded, hasLeft bool
	err                         error
}

// scannedPayload is a payload that was read. bytes is nil if it did not verify, or if its row may have changed.
type scannedPayload struct {
	Located
	bytes  []byte
	cursor *cursor
}

var rowSeed = maphash.MakeSeed()

func (l *Located) position() Location { return Location{l.Segment, l.Offset} }

func notify(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// join adds a cursor that continues at a bookmark.
func (w *logScan) join(rep *replica, m *bookmark, q PageQuery) *cursor {
	w.once.Do(func() {
		w.wake = make(chan struct{}, 1)
		w.tasks.running.Go(w.run)
	})
	c := &cursor{
		rep: rep, covers: coveredByLogScan(rep), from: m.key, until: m.Until, at: m.Sent,
		query: q, askedAt: time.Now(), progress: make(chan struct{}, 1), changed: map[uint64]bool{},
	}
	w.update(func() { w.cursors = append(w.cursors, c) }) // before the scan, so that it misses no change
	after := appendPosition(nil, m.Sent.Segment, m.Sent.Offset)
	ctx, cancel := context.WithCancel(context.Background())
	c.order, c.cancel = w.inDiskOrder(ctx, []Key{rep.key}, after), cancel
	w.tasks.running.Go(func() { w.list(c) })
	return c
}

func (w *logScan) leave(c *cursor) {
	w.update(func() { c.hasLeft = true })
	c.cancel()
}

func (w *logScan) update(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
	notify(w.wake)
}

// list sorts the payloads of a cursor. It ends the cursor of a small replica, which must not wait for a pass over the whole log.
func (w *logScan) list(c *cursor) {
	err := c.advance()
	isSmall := int64(c.order.found)*seekBytes*smallDivisor < w.segs.Allocated(segment.Record)
	w.update(func() {
		c.isListed, c.lookups = true, minLookups+c.order.found/rowsPerSeek
		c.noteAdvance(err)
		c.hasEnded = c.hasEnded || isSmall
	})
}

// advance sets head to the next payload that the joiner lacks. After the last one, its position follows the last segment.
func (c *cursor) advance() (err error) {
	for {
		c.head, err = c.order.Next()
		if err == io.EOF || c.head.Segment > c.until {
			c.head = Located{Segment: c.until + 1}
			return nil
		}
		if err != nil || bytes.Compare(c.head.Row, c.from) >= 0 {
			return err
		}
	}
}

// noteAdvance publishes the result of advance. The caller holds logScan.mu.
func (c *cursor) noteAdvance(err error) {
	if c.err = err; err == nil {
		c.at = c.head.position()
	}
	c.hasEnded = err != nil || c.at.Segment > c.until
	notify(c.progress)
}

// noteChanges must be called after the rows reflect the entries, and before Apply returns.
func (w *logScan) noteChanges(rep *replica, entries []Committed) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.cursors {
		if c.rep == rep {
			c.noteChanges(entries)
		}
	}
}

func (c *cursor) noteChanges(entries []Committed) {
	note := func(row []byte) {
		if c.covers(row) {
			c.changed[maphash.Bytes(rowSeed, row)] = true
		}
	}
	for _, e := range entries {
		for _, put := range e.Rows.Puts {
			note(put.Key)
		}
		for _, row := range e.Rows.Deletes {
			note(row)
		}
	}
}

// taken is the result of take.
type taken struct {
	payloads []scannedPayload
	// sent is the position of the first payload that is left.
	sent Location
	// isLast is set if the remaining payloads follow by key, and isOutdated if they need a new cursor.
	isLast, isOutdated bool
	err                error
}

// take waits for the payloads of a page, but at most for pageWithin.
func (w *logScan) take(c *cursor, q PageQuery) (got taken) {
	deadline := time.After(pageWithin)
	for isReady := false; !isReady; {
		w.update(func() {
			c.query, c.askedAt = q, time.Now()
			isReady = c.hasEnded || c.hasLeft || c.queued >= w.pageBytes(c)
		})
		if !isReady {
			select {
			case <-c.progress:
			case <-deadline:
				isReady = true
			case <-w.status.closingSoon:
				isReady = true
			}
		}
	}
	w.update(func() {
		if !c.hasLeft { // otherwise changed is incomplete
			got = c.pop()
		}
		got.isOutdated = got.isOutdated || c.hasLeft
		if got.sent, got.err = c.at, c.err; len(c.queue) > 0 {
			got.sent = c.queue[0].position()
		}
	})
	return got
}

// pop removes a page from the queue. The caller holds logScan.mu.
func (c *cursor) pop() (got taken) {
	for size := 0; len(c.queue) > 0 && size < c.query.MaxBytes && len(got.payloads) < c.query.MaxRows; c.queue = c.queue[1:] {
		l := c.queue[0]
		c.queue[0] = scannedPayload{}
		size += len(l.Row) + int(l.Size)
		c.queued -= int(l.Size)
		if l.bytes == nil || c.changed[maphash.Bytes(rowSeed, l.Row)] {
			l.bytes = nil
			c.lookups--
		}
		got.payloads = append(got.payloads, l)
	}
	got.isLast = c.hasEnded && len(c.queue) == 0
	got.isOutdated = c.isListed && (len(c.changed) > maxChanges || c.lookups < 0)
	return got
}

// pageBytes returns the size at which a page is complete. A cursor has room for two. The caller holds mu.
func (w *logScan) pageBytes(c *cursor) int {
	return min(c.query.MaxBytes, logScanMemory/2/max(len(w.cursors), 1))
}

func (w *logScan) run() {
	defer func() {
		for w.removeUnused() > 0 {
			<-w.wake // a scan has yet to end
		}
	}()
	for w.status.usable() == nil {
		var expired <-chan time.Time
		if w.removeUnused() > 0 {
			expired = time.After(cursorLife)
		}
		if from, cursors, turn := w.plan(); len(cursors) > 0 {
			w.step(from, cursors, turn)
			continue
		}
		select {
		case <-w.wake:
		case <-expired:
		case <-w.tasks.quit:
		case <-w.status.Done():
		}
	}
}

// removeUnused removes the cursors that nobody takes from, and returns the number of the others.
func (w *logScan) removeUnused() (left int) {
	var unused []*cursor
	w.mu.Lock()
	w.cursors = slices.DeleteFunc(w.cursors, func(c *cursor) bool {
		c.hasLeft = c.hasLeft || c.isListed && (time.Since(c.askedAt) >= cursorLife || w.status.usable() != nil)
		if c.hasLeft && c.isListed {
			unused = append(unused, c)
		}
		return c.hasLeft && c.isListed
	})
	left = len(w.cursors)
	w.mu.Unlock()
	for _, c := range unused {
		c.order.Close()
	}
	return left
}

// plan returns the position of the next step, the cursors that it serves, and the turn that it needs. The others also wait for a
// cursor that is being listed, because it would have to read the same segments again.
func (w *logScan) plan() (from Location, cursors []*cursor, turn func(int) func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	cursors = slices.DeleteFunc(slices.Clone(w.cursors), func(c *cursor) bool { return c.hasEnded || c.hasLeft || c.queued >= 2*w.pageBytes(c) })
	if len(cursors) == 0 {
		return from, nil, nil
	}
	first := slices.MinFunc(cursors, func(a, b *cursor) int {
		return cmp.Or(cmp.Compare(a.query.Urgency, b.query.Urgency), a.at.compare(b.at))
	})
	if !first.isListed {
		return from, nil, nil
	}
	return first.at, slices.DeleteFunc(cursors, func(c *cursor) bool { return !c.isListed || !isInStep(c.at, first.at) }), first.query.Turn
}

func isInStep(p, from Location) bool {
	return p.Segment == from.Segment && p.Offset >= from.Offset && p.Offset < from.Offset+stepBytes
}

// step reads the payloads that the cursors have in one part of a segment.
func (w *logScan) step(from Location, cursors []*cursor, turn func(int) func()) {
	var all []scannedPayload
	errs := make([]error, len(cursors))
	for i, c := range cursors {
		for errs[i] == nil && isInStep(c.head.position(), from) {
			all = append(all, scannedPayload{Located: c.head, cursor: c})
			errs[i] = c.advance()
		}
	}
	slices.SortFunc(all, func(a, b scannedPayload) int { return cmp.Compare(a.Offset, b.Offset) })
	end := turn(int(all[len(all)-1].Offset-from.Offset) + seekBytes)
	w.read(all)
	end()
	w.update(func() {
		for _, l := range all {
			l.cursor.queue, l.cursor.queued = append(l.cursor.queue, l), l.cursor.queued+int(l.Size)
		}
		for i, c := range cursors {
			c.noteAdvance(errs[i])
		}
	})
}

// read sets the bytes of the payloads that verify. It bypasses the page cache, so that it does not evict what clients read.
func (w *logScan) read(all []scannedPayload) {
	g := w.segs.Get(all[0].place.FileNum, all[0].Segment)
	for len(all) > 0 && g != nil {
		n, start, end := 0, all[0].Offset, all[0].Offset
		for ; n < len(all) && all[n].Offset-end < seekBytes; n++ {
			end = max(end, all[n].end())
		}
		w.buf = slices.Grow(w.buf[:0], int(end-start))[:end-start]
		_, err := g.ReadDirect(w.buf, start)
		for i, l := range all[:n] {
			if b := w.buf[l.Offset-start:][:l.Size]; err == nil && l.place.CRCDiff(b) == 0 {
				all[i].bytes = slices.Clone(b)
			}
		}
		all = all[n:]
	}
}
