package wal

import (
	"fmt"
	"slices"

	"catena/objectd/store/internal/segment"
)

// replay is a pass over the log.
type replay struct {
	l     *Log
	from  uint64
	visit func(Record) error
	// next is the expected number of the next record, or 0 before the first.
	next uint64
}

// last returns the number of the last record that was read, or of the one before the start.
func (rp *replay) last() uint64 {
	if rp.next == 0 {
		return rp.from - 1
	}
	return rp.next - 1
}

// Replay calls visit for the records of the log, in order. It starts at the segment that contains
// the record before from, so it also visits some earlier records. It returns the number of the
// last record, or 0 if there was none. Everything that it reads is durable.
//
// The caller must know that the record before from was synced. So all earlier end marks were
// durable, and the log ends in the first segment without one.
func (l *Log) Replay(from uint64, visit func(Record) error) (last uint64, err error) {
	rp := &replay{l: l, from: from, visit: visit}
	start := 0
	for i, g := range l.segs {
		if g.first != 0 && g.first < from {
			start = i
		}
	}
	for _, g := range l.segs[start:] {
		marked, err := rp.segment(g)
		if err != nil {
			return 0, err
		}
		l.end = g
		if !marked {
			break
		}
	}
	if rp.next == 0 {
		return 0, nil
	}
	return rp.last(), nil
}

// segment replays one segment and reports whether the log continues after it.
func (rp *replay) segment(g *logSegment) (marked bool, err error) {
	sc := newScanner(g, segment.HeaderBytes)
	sc.synced = max(rp.from-1, rp.l.cfg.Synced)
	g.index, g.end, g.marked = nil, segment.HeaderBytes, false
	for {
		b, err := rp.nextBatch(sc)
		if err != nil {
			return false, err
		}
		if b == nil {
			return rp.endWithoutMark(sc)
		}
		g.noteBatch(b.h, b.off, rp.l.cfg.Segments.SegmentSize())
		g.end = sc.off
		if b.h.Mark {
			_, last := g.records()
			if want := b.h.First; g.first != 0 && want != last+1 {
				return false, damage(g, b.off, fmt.Sprintf("end mark expects record %d to be the last, found %d", want-1, last))
			}
			g.marked = true
			return true, nil
		}
		if rp.next != 0 && b.h.First != rp.next {
			return false, damage(g, b.off, fmt.Sprintf("record %d follows record %d", b.h.First, rp.next-1))
		}
		if rp.next == 0 && b.h.First > rp.from {
			return false, damage(g, b.off, fmt.Sprintf("rows reflect the log up to record %d, but it begins at %d", rp.from, b.h.First))
		}
		rp.next = b.h.First + uint64(b.h.Count)
		for _, r := range b.records {
			if err := rp.visit(r); err != nil {
				return false, err
			}
		}
	}
}

// endWithoutMark handles the invalid batch at which the scan of a segment stopped. It reports whether the log continues, which
// is the case if only the end mark is damaged.
func (rp *replay) endWithoutMark(sc *scanner) (continues bool, err error) {
	g := sc.g
	if later := rp.l.segs[slices.Index(rp.l.segs, g)+1:]; len(later) > 0 && later[0].afterMark && later[0].first == rp.next {
		rp.l.cfg.Skipped(g.File)
		return true, nil
	}
	if g.hasUnreadable(sc.off, sc.examined) {
		return false, damage(g, sc.off, "cannot read a batch that may have been synced")
	}
	return false, rp.checkEnd(g, sc.off)
}
