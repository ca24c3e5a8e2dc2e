package wal

import (
	"errors"

	"catena/objectd/store/internal/format"
)

// roll ends the active segment and starts the next. The end mark is written when all records
// of the segment are durable, so a missing record before a mark means damage. The mark is
// synced before the next segment is written, because a segment without a mark ends the log.
func (l *Log) roll() error {
	t := &l.tail
	if t.seg != nil {
		if err := errors.Join(l.writeBatch(), l.syncLog()); err != nil {
			return err
		}
		if err := l.mark(t.seg, t.synced); err != nil {
			return err
		}
		t.seg.SetFirst(t.seg.first)
		t.seg = nil // nothing may follow the mark, not even a second one
		l.supply.rolled.Store(true)
	}
	g, err := l.nextSegment()
	if err != nil {
		return err
	}
	l.beginWriting(g)
	l.cfg.Wake()
	return nil
}

// beginWriting moves the tail to the end of the active segment.
func (l *Log) beginWriting(g *logSegment) {
	l.tail.seg = g
	l.tail.buf = append(l.tail.buf[:0], zeros[:BatchHeaderSize]...)
	l.supply.end.Store(g.end)
}

// batchFits reports whether the active segment has space for the batch and the end mark. It grows a thin segment if it can.
func (l *Log) batchFits() (bool, error) {
	g, segs := l.tail.seg, l.cfg.Segments
	end := g.end + format.Align(int64(len(l.tail.buf))) + markReserve
	if end <= segs.Writable(g.File) {
		return true, nil
	}
	err := segs.Grow(g.File, end)
	return end <= segs.Writable(g.File), err
}

// mark writes the end mark of a segment, which contains its index, and syncs it.
func (l *Log) mark(g *logSegment, synced uint64) error {
	b := appendMark(make([]byte, BatchHeaderSize, markReserve), g)
	first, last := g.records()
	h := BatchHeader{Mark: true, Length: uint32(len(b) - BatchHeaderSize), SyncedTo: synced, First: last + 1}
	if first == 0 {
		h.First = 0
	}
	h.Put(b, g.UseNum, g.end)
	b = append(b, make([]byte, format.Align(int64(len(b)))-int64(len(b)))...)
	if _, err := g.WriteAt(b, g.end); err != nil {
		return l.cfg.Failure.Fail("write end mark", err)
	}
	if err := g.SyncData(); err != nil {
		return l.cfg.Failure.Fail("sync end mark", err)
	}
	g.mu.Lock()
	g.end += int64(len(b))
	g.index = nil
	g.mu.Unlock()
	return nil
}
