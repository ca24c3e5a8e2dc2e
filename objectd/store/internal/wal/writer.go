package wal

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// maxBatch is the size at which a batch is written even if more records are pending.
const maxBatch = 1 << 20

// Log is the log of a store. It implements group commit: all pending records are written and
// synced together.
//
// Invariants:
//   - Items are written, and their Done functions called, in the order of the ready queue.
//     All items of a replica take the same path to it, so this is the order of Append.
//   - Done gets nil only if the item's records are synced and published.
//   - Record numbers have no gaps. A segment's end mark is written when all its records are
//     durable, and the next segment is written when the mark is durable.
//   - Nothing is written after a failed write or sync, or after the store closed while the
//     log waited for space.
type Log struct {
	cfg Config
	// ready holds the items to write. Bulk items go to bulk first, until their chunks are
	// synced. Others go to ready directly.
	bulk, ready *queue
	tail        tail
	supply      supply
	pace        pace
	// written is the number of bytes written since Open, and copied the share of maintenance in it.
	written, copied atomic.Int64
	// calls measures the writes and syncs of the log. On a frozen file system, writes hang. Chunk syncs
	// are left out, because their duration depends on the size of the chunks.
	calls vfs.Calls
	// abandoned is set if the store closed while the log waited for space. After that
	// nothing is written or published, so that no record exists without its predecessors.
	abandoned atomic.Bool
	// leaving is a segment that gets no more records.
	leaving atomic.Pointer[logSegment]
	// running waits for the goroutines of both queues.
	running sync.WaitGroup
	// started is set by Start.
	started atomic.Bool

	mu sync.Mutex // guards segs, from Start on
	// segs holds the segments of the log, oldest first. Its elements are never overwritten, so list needs no copy.
	segs []*logSegment
	// end is the segment in which Replay found the end of the log.
	end *logSegment
}

// tail is the write position of the log. Only the goroutine that reads ready uses it, and
// Finish before that goroutine starts.
type tail struct {
	// seg is the active segment. It is nil before the first record since Open, unless
	// the log has resumed a replayed segment.
	seg *logSegment
	// buf holds the current batch, which will be written at seg.end.
	buf []byte
	// first is the number of the first record in the batch, next that of the next record.
	first, next uint64
	// synced is the number of the last durable record. dirty is set if records were written
	// since. visible is the number of the last published record.
	synced, visible uint64
	dirty           bool
	// hasZeros is set from zeroAhead until uncacheZeros.
	hasZeros bool
}

// Start starts the writer. Finish must have been called.
func (l *Log) Start() {
	l.started.Store(true)
	l.running.Go(l.syncChunks)
	l.running.Go(l.writeItems)
}

// Stop stops the writer after all items are written or refused.
func (l *Log) Stop() {
	l.bulk.close()
	l.running.Wait()
}

// Append queues an item.
func (l *Log) Append(it Item) {
	q := l.ready
	if it.Bulk {
		q = l.bulk
	}
	if !q.put(l.split(it)...) && it.Done != nil {
		it.Done(&storeerr.Error{Kind: storeerr.Closed, Op: "append"})
	}
}

// TryAppend appends records of maintenance and waits until they are durable. They precede all items whose chunks are
// not synced yet, and all others while the log waits for disk space. If there is no space for these records either,
// TryAppend returns storeerr.Full, but they may still be written later. prepare is called as in Item.
func (l *Log) TryAppend(records []Encoder, prepare func()) error {
	done := make(chan error, 1)
	it := Item{Records: records, Prepare: prepare, Done: func(err error) { done <- err }, urgent: true, size: size(records)}
	urgent := l.supply.urgent // nil once the log has the item
	queued := false
	poll := time.NewTicker(50 * time.Millisecond)
	defer poll.Stop()
	for {
		if urgent != nil && !l.WaitingForSpace() {
			if !l.ready.put(it) {
				return &storeerr.Error{Kind: storeerr.Closed, Op: "append"}
			}
			urgent, queued = nil, true
		}
		select {
		case urgent <- it:
			urgent = nil
		case err := <-done:
			return err
		case <-l.cfg.Failure.Done():
			return l.cfg.Failure.Err()
		case <-poll.C:
			if l.supply.blocked.Load() || queued && l.WaitingForSpace() {
				return &storeerr.Error{Kind: storeerr.Full, Op: "append"}
			}
		}
	}
}

// Written returns the number of bytes written since Open.
func (l *Log) Written() int64 { return l.written.Load() }

// Grown returns the number of bytes written since Open, except by maintenance.
func (l *Log) Grown() int64 { return l.written.Load() - l.copied.Load() }

// Copied returns the number of bytes that maintenance has written since Open.
func (l *Log) Copied() int64 { return l.copied.Load() }

// DiskWait returns the average wait for writes and syncs of the log since its last call: see vfs.Calls.
func (l *Log) DiskWait() time.Duration { return l.calls.Wait() }

// Abandoned reports whether the log has ended because the disk was full while the store closed.
func (l *Log) Abandoned() bool { return l.abandoned.Load() }

// urgentShare returns the part of a group's written bytes that belongs to items of maintenance.
func urgentShare(items []Item, written int64) int64 {
	var urgent, all int64
	for i := range items {
		all += items[i].size
		if items[i].urgent {
			urgent += items[i].size
		}
	}
	return written * urgent / max(all, 1)
}

// commit makes a group durable and visible, and calls its Done functions.
func (l *Log) commit(items []Item) {
	before := l.written.Load()
	n, err := l.writeAndPublish(items)
	l.copied.Add(urgentShare(items, l.written.Load()-before))
	for i := range items {
		it := &items[i]
		switch {
		case it.Done == nil:
		case it.Err != nil:
			it.Done(it.Err)
		case i < n:
			it.Done(nil)
		default:
			it.Done(err)
		}
	}
}

// writeAndPublish makes a group durable and visible. It returns the number of items for which this
// succeeded, which can be more than 0 despite an error: if the disk becomes full while the
// store closes, the items that are durable also become visible.
func (l *Log) writeAndPublish(items []Item) (n int, err error) {
	if err := l.endError(); err != nil {
		return 0, err
	}
	werr := l.write(items)
	n, last := len(items), l.tail.synced
	switch {
	case errors.Is(werr, storeerr.Closed):
		l.abandon()
		n, last = l.countDurable(items)
	case werr != nil:
		return 0, werr
	}
	if n == 0 {
		return 0, werr
	}
	if err := l.cfg.Publish(items[:n], last); err != nil {
		if errors.Is(err, storeerr.Closed) {
			l.abandon()
		}
		return 0, err
	}
	l.tail.visible = last
	return n, werr
}

// countDurable returns how many of the first items are durable, and the number of their last
// record.
func (l *Log) countDurable(items []Item) (n int, last uint64) {
	last = l.tail.visible
	for ; n < len(items); n++ {
		it := &items[n]
		if it.Err != nil || len(it.Records) == 0 {
			continue
		}
		if it.last == 0 || it.last > l.tail.synced {
			return n, last
		}
		last = it.last
	}
	return n, last
}

// endError returns why the log has ended, or nil.
func (l *Log) endError() error {
	if l.abandoned.Load() {
		return storeerr.ClosedFull("append")
	}
	return l.cfg.Failure.Err()
}

// abandon ends the log without failing the store.
func (l *Log) abandon() {
	if l.abandoned.Swap(true) {
		return
	}
	l.cfg.Logger.Warn("store closed on a full disk; pending writes are refused")
	l.cfg.Abandoned()
}

// write writes the records of a group to the log and syncs them.
func (l *Log) write(items []Item) error {
	start, before := l.cfg.Now(), l.written.Load()
	n := 0
	for i := range items {
		it := &items[i]
		if it.Err != nil {
			continue
		}
		if it.Prepare != nil {
			it.Prepare()
		}
		for _, r := range it.Records {
			if err := l.add(r); err != nil {
				return err
			}
			n++
		}
		it.last = l.tail.next - 1
	}
	if n == 0 {
		return nil
	}
	if err := l.writeBatch(); err != nil {
		return err
	}
	if err := l.zeroAhead(l.written.Load() - before); err != nil {
		return err
	}
	if err := l.syncLog(); err != nil {
		return err
	}
	m := &l.cfg.Metrics
	m.Records.Add(float64(n))
	m.Batches.Inc()
	m.CommitSeconds.Observe(l.cfg.Now().Sub(start).Seconds())
	return nil
}

// add adds a record to the batch.
func (l *Log) add(r Encoder) error {
	t := &l.tail
	var payload Place
	for {
		if t.seg == nil || t.seg == l.leaving.Load() && t.seg.end > segment.HeaderBytes {
			if err := l.roll(); err != nil {
				return err
			}
		}
		start := len(t.buf)
		t.buf, payload = AppendRecord(t.buf, r, t.next, t.seg.UseNum, t.seg.end)
		fits, err := l.batchFits()
		if err != nil {
			return err
		}
		if fits {
			break
		}
		t.buf = t.buf[:start]
		if err := l.roll(); err != nil {
			return err
		}
	}
	payload.FileNum = t.seg.FileNum
	r.Placed(t.next, payload)
	t.next++
	if len(t.buf) >= maxBatch {
		return l.writeBatch()
	}
	return nil
}

// writeBatch writes the batch, padded to whole blocks, with one system call.
func (l *Log) writeBatch() error {
	t := &l.tail
	if t.next == t.first {
		return nil
	}
	g := t.seg
	h := BatchHeader{Length: uint32(len(t.buf) - BatchHeaderSize), Count: uint32(t.next - t.first), First: t.first, SyncedTo: t.synced, AfterMark: true}
	h.Put(t.buf, g.UseNum, g.end)
	size := format.Align(int64(len(t.buf)))
	for int64(len(t.buf)) < size {
		t.buf = append(t.buf, zeros[:min(format.Block, size-int64(len(t.buf)))]...)
	}
	end := l.calls.Begin()
	_, err := g.WriteAt(t.buf, g.end)
	end()
	if err != nil {
		return l.cfg.Failure.Fail("write log", err)
	}
	g.noteBatch(h, g.end, l.cfg.Segments.SegmentSize())
	g.end += size
	l.supply.end.Store(g.end)
	if half := l.cfg.Segments.SegmentSize() / 2; g.end-size < half && half <= g.end {
		l.cfg.Wake() // Prepare finds a full disk while deletes still have room
	}
	t.dirty, t.first = true, t.next
	t.buf = t.buf[:BatchHeaderSize]
	l.cfg.Metrics.Bytes.Add(float64(size))
	l.written.Add(size)
	return nil
}

var zeros [format.Block]byte

func (l *Log) syncLog() error {
	t := &l.tail
	if !t.dirty {
		return nil
	}
	start, began := l.cfg.Now(), time.Now()
	end := l.calls.Begin()
	err := t.seg.SyncData()
	end()
	l.pace.noteSync(time.Since(began))
	if err != nil {
		return l.cfg.Failure.Fail("sync log", err)
	}
	l.cfg.Metrics.SyncSeconds.Observe(l.cfg.Now().Sub(start).Seconds())
	t.dirty, t.synced = false, t.next-1
	l.uncacheZeros()
	return nil
}
