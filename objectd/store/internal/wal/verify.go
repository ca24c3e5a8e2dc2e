package wal

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"catena/objectd/store/internal/segment"
)

// Verify checks about limit bytes of batches in a view of a segment, starting at the batch at off. It returns the offset of the
// next batch, and whether that remains to be checked. durable is the number of a synced record. Verify expects no later one.
func (l *Log) Verify(view *segment.File, off, limit int64, durable uint64) (next int64, more bool, err error) {
	last := l.lastExpected(view.UseNum, durable)
	if last == 0 {
		return off, false, nil
	}
	sc := newScanner(newLogSegment(view), off)
	sc.synced = math.MaxUint64
	for sc.off-off < limit {
		switch b, err := sc.next(); {
		case err != nil:
			return sc.off, false, fmt.Errorf("%s at %d: %w", segment.Name(view.FileNum), sc.off, err)
		case b == nil:
			return sc.off, false, fmt.Errorf("%s at %d: invalid batch", segment.Name(view.FileNum), sc.off)
		case slices.ContainsFunc(b.records, func(r Record) bool { return r.Damaged }):
			return sc.off, false, fmt.Errorf("%s at %d: bad checksum of a payload", segment.Name(view.FileNum), b.off)
		case b.h.Mark || b.h.First+uint64(b.h.Count) > last:
			return sc.off, false, nil
		}
	}
	return sc.off, true, nil
}

// lastExpected returns the last record that the segment with a use number must have on disk, or 0 if there is none. It returns
// math.MaxUint64 if a later segment has records, because this one must then be complete up to its end mark.
func (l *Log) lastExpected(useNum, durable uint64) uint64 {
	segs := l.list()
	i, found := slices.BinarySearchFunc(segs, useNum, func(g *logSegment, useNum uint64) int { return cmp.Compare(g.useNum, useNum) })
	if !found {
		return 0
	}
	if slices.ContainsFunc(segs[i+1:], func(g *logSegment) bool { first, _ := g.records(); return first != 0 }) {
		return math.MaxUint64
	}
	if first, last := segs[i].records(); first <= durable {
		return min(last, durable)
	}
	return 0
}
