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
	// stepBytes is the part of the log that a sweep reads in one turn. It reads through gaps below seekBytes.
	stepBytes = 4 << 20
	// sweepMemory is about the size of the payloads that wait for all pagers.
	sweepMemory = 64 << 20
	// A replica is small if a seek for each payload takes less time than a pass over the log, divided by smallDivisor.
	smallDivisor = 32
	// maxChanges limits the memory of a feed for changed rows. A new feed then takes its place.
	maxChanges = 1 << 17
	// A new feed also begins once lookups have cost as much as it does: minLookups seeks, and one for rowsPerSeek rows.
	minLookups, rowsPerSeek = 64, 2048
	// feedLife is how long a feed outlasts the last request of its pager.
	feedLife = 5 * time.Minute
)

// sweep reads the log in its order, for all pagers at once. A tablet has a small part of each segment, so a pass of its own would
// mostly read the payloads of others.
//
// Each step continues the most urgent feed that is furthest behind, and serves all feeds at that position. So a new feed catches up
// with the others, and then they move together. A feed whose joiner is slow falls behind, and delays nobody meanwhile.
type sweep struct {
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
	mu    sync.Mutex
	feeds []*feed
}

// feed has the payloads of one replica. It pins nothing: checksums detect a segment that was reused.
type feed struct {
	// rep owns the rows. The feed has those from the key from on that covers selects, in the segments up to until.
	rep    *replica
	covers func(row []byte) bool
	from   []byte
	until  uint64
	// order lists the payloads, and head is the next one. Only list uses them, and after it only the sweep's goroutine.
	order *DiskOrder
	head  Located
	// cancel interrupts the scans of order.
	cancel context.CancelFunc
	// progress holds a token after a step.
	progress chan struct{}

	// sweep.mu guards the other fields.
	query   PageQuery
	askedAt time.Time
	// at is the position of the first payload that is not read yet. queue has those before it that the pager has yet to take.
	at     Spot
	queue  []sweptPayload
	queued int
	// changed has the hashes of the body rows that entries have changed since the feed began. A row that is not among them is
	// current. Without it, each row would need a lookup, and in this order that is a seek.
	changed map[uint64]bool
	// lookups is the number of lookups that are left before the feed is outdated.
	lookups int
	// isListed is set once order is sorted, hasEnded if no step follows, and hasLeft if the pager takes no more.
	isListed, hasEnded, hasLeft bool
	err                         error
}

// sweptPayload is a payload that was read. bytes is nil if it did not verify, or if its row may have changed.
type sweptPayload struct {
	Located
	bytes []byte
	feed  *feed
}

var rowSeed = maphash.MakeSeed()

func (l *Located) position() Spot { return Spot{l.Segment, l.Offset} }

func notify(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// join adds a feed that continues at a bookmark.
func (w *sweep) join(rep *replica, m *bookmark, q PageQuery) *feed {
	w.once.Do(func() {
		w.wake = make(chan struct{}, 1)
		w.tasks.running.Go(w.run)
	})
	f := &feed{
		rep: rep, covers: coveredBySweep(rep), from: m.key, until: m.Until, at: m.Sent,
		query: q, askedAt: time.Now(), progress: make(chan struct{}, 1), changed: map[uint64]bool{},
	}
	w.update(func() { w.feeds = append(w.feeds, f) }) // before the scan, so that it misses no change
	after := appendPosition(nil, m.Sent.Segment, m.Sent.Offset)
	ctx, cancel := context.WithCancel(context.Background())
	f.order, f.cancel = w.inDiskOrder(ctx, []Key{rep.key}, after), cancel
	w.tasks.running.Go(func() { w.list(f) })
	return f
}

func (w *sweep) leave(f *feed) {
	w.update(func() { f.hasLeft = true })
	f.cancel()
}

func (w *sweep) update(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
	notify(w.wake)
}

// list sorts the payloads of a feed. It ends the feed of a small replica, which must not wait for a pass over the whole log.
func (w *sweep) list(f *feed) {
	err := f.advance()
	isSmall := int64(f.order.found)*seekBytes*smallDivisor < w.segs.Allocated(segment.Record)
	w.update(func() {
		f.isListed, f.lookups = true, minLookups+f.order.found/rowsPerSeek
		f.settle(err)
		f.hasEnded = f.hasEnded || isSmall
	})
}

// advance sets head to the next payload that the joiner lacks. After the last one, its position follows the last segment.
func (f *feed) advance() (err error) {
	for {
		f.head, err = f.order.Next()
		if err == io.EOF || f.head.Segment > f.until {
			f.head = Located{Segment: f.until + 1}
			return nil
		}
		if err != nil || bytes.Compare(f.head.Row, f.from) >= 0 {
			return err
		}
	}
}

// settle publishes the result of advance. The caller holds sweep.mu.
func (f *feed) settle(err error) {
	if f.err = err; err == nil {
		f.at = f.head.position()
	}
	f.hasEnded = err != nil || f.at.Segment > f.until
	notify(f.progress)
}

// noteChanges must be called after the rows reflect the entries, and before Apply returns.
func (w *sweep) noteChanges(rep *replica, entries []Committed) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.feeds {
		if f.rep == rep {
			f.noteChanges(entries)
		}
	}
}

func (f *feed) noteChanges(entries []Committed) {
	note := func(row []byte) {
		if f.covers(row) {
			f.changed[maphash.Bytes(rowSeed, row)] = true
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
	payloads []sweptPayload
	// sent is the position of the first payload that is left.
	sent Spot
	// isLast is set if the remaining payloads follow by key, and isOutdated if they need a new feed.
	isLast, isOutdated bool
	err                error
}

// take waits for the payloads of a page, but at most for pageWithin.
func (w *sweep) take(f *feed, q PageQuery) (got taken) {
	deadline := time.After(pageWithin)
	for isReady := false; !isReady; {
		w.update(func() {
			f.query, f.askedAt = q, time.Now()
			isReady = f.hasEnded || f.hasLeft || f.queued >= w.pageBytes(f)
		})
		if !isReady {
			select {
			case <-f.progress:
			case <-deadline:
				isReady = true
			case <-w.status.closingSoon:
				isReady = true
			}
		}
	}
	w.update(func() {
		if !f.hasLeft { // otherwise changed is incomplete
			got = f.pop()
		}
		got.isOutdated = got.isOutdated || f.hasLeft
		if got.sent, got.err = f.at, f.err; len(f.queue) > 0 {
			got.sent = f.queue[0].position()
		}
	})
	return got
}

// pop removes a page from the queue. The caller holds sweep.mu.
func (f *feed) pop() (got taken) {
	for size := 0; len(f.queue) > 0 && size < f.query.MaxBytes && len(got.payloads) < f.query.MaxRows; f.queue = f.queue[1:] {
		l := f.queue[0]
		f.queue[0] = sweptPayload{}
		size += len(l.Row) + int(l.Size)
		f.queued -= int(l.Size)
		if l.bytes == nil || f.changed[maphash.Bytes(rowSeed, l.Row)] {
			l.bytes = nil
			f.lookups--
		}
		got.payloads = append(got.payloads, l)
	}
	got.isLast = f.hasEnded && len(f.queue) == 0
	got.isOutdated = f.isListed && (len(f.changed) > maxChanges || f.lookups < 0)
	return got
}

// pageBytes returns the size at which a page is complete. A feed has room for two. The caller holds mu.
func (w *sweep) pageBytes(f *feed) int {
	return min(f.query.MaxBytes, sweepMemory/2/max(len(w.feeds), 1))
}

func (w *sweep) run() {
	defer func() {
		for w.removeUnused() > 0 {
			<-w.wake // a scan has yet to end
		}
	}()
	for w.status.usable() == nil {
		var expired <-chan time.Time
		if w.removeUnused() > 0 {
			expired = time.After(feedLife)
		}
		if from, feeds, turn := w.plan(); len(feeds) > 0 {
			w.step(from, feeds, turn)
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

// removeUnused removes the feeds that nobody takes from, and returns the number of the others.
func (w *sweep) removeUnused() (left int) {
	var unused []*feed
	w.mu.Lock()
	w.feeds = slices.DeleteFunc(w.feeds, func(f *feed) bool {
		f.hasLeft = f.hasLeft || f.isListed && (time.Since(f.askedAt) >= feedLife || w.status.usable() != nil)
		if f.hasLeft && f.isListed {
			unused = append(unused, f)
		}
		return f.hasLeft && f.isListed
	})
	left = len(w.feeds)
	w.mu.Unlock()
	for _, f := range unused {
		f.order.Close()
	}
	return left
}

// plan returns the position of the next step, the feeds that it serves, and the turn that it needs. The others also wait for a
// feed that is being listed, because it would have to read the same segments again.
func (w *sweep) plan() (from Spot, feeds []*feed, turn func(int) func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	feeds = slices.DeleteFunc(slices.Clone(w.feeds), func(f *feed) bool { return f.hasEnded || f.hasLeft || f.queued >= 2*w.pageBytes(f) })
	if len(feeds) == 0 {
		return from, nil, nil
	}
	first := slices.MinFunc(feeds, func(a, b *feed) int { return cmp.Or(cmp.Compare(a.query.Urgency, b.query.Urgency), a.at.compare(b.at)) })
	if !first.isListed {
		return from, nil, nil
	}
	return first.at, slices.DeleteFunc(feeds, func(f *feed) bool { return !f.isListed || !isInStep(f.at, first.at) }), first.query.Turn
}

func isInStep(p, from Spot) bool {
	return p.Segment == from.Segment && p.Offset >= from.Offset && p.Offset < from.Offset+stepBytes
}

// step reads the payloads that the feeds have in one part of a segment.
func (w *sweep) step(from Spot, feeds []*feed, turn func(int) func()) {
	var all []sweptPayload
	errs := make([]error, len(feeds))
	for i, f := range feeds {
		for errs[i] == nil && isInStep(f.head.position(), from) {
			all = append(all, sweptPayload{Located: f.head, feed: f})
			errs[i] = f.advance()
		}
	}
	slices.SortFunc(all, func(a, b sweptPayload) int { return cmp.Compare(a.Offset, b.Offset) })
	end := turn(int(all[len(all)-1].Offset-from.Offset) + seekBytes)
	w.read(all)
	end()
	w.update(func() {
		for _, l := range all {
			l.feed.queue, l.feed.queued = append(l.feed.queue, l), l.feed.queued+int(l.Size)
		}
		for i, f := range feeds {
			f.settle(errs[i])
		}
	})
}

// read sets the bytes of the payloads that verify. It bypasses the page cache, so that it does not evict what clients read.
func (w *sweep) read(all []sweptPayload) {
	g := w.segs.Get(all[0].place.Slot, all[0].Segment)
	for len(all) > 0 && g != nil {
		n, start, end := 0, all[0].Offset, all[0].Offset
		for ; n < len(all) && all[n].Offset-end < seekBytes; n++ {
			end = max(end, all[n].end())
		}
		w.buf = slices.Grow(w.buf[:0], int(end-start))[:end-start]
		_, err := g.ReadDirect(w.buf, start)
		for i, l := range all[:n] {
			if b := w.buf[l.Offset-start:][:l.Size]; err == nil && l.place.Flaw(b) == 0 {
				all[i].bytes = slices.Clone(b)
			}
		}
		all = all[n:]
	}
}
