package wal

import (
	"encoding/binary"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// Gap is a place at which the log lacks durable records or an end mark.
type Gap struct {
	// FileNum and UseNum name the segment in which the log continues, or ends.
	FileNum uint32
	UseNum  uint64
	// From is the first missing record, or 0 at the beginning of the log. To is the next one that exists, or 0 at the end.
	// They are equal if only an end mark is missing.
	From, To uint64
}

// LacksRecords reports whether more than an end mark is missing.
func (g Gap) LacksRecords() bool { return g.From != g.To }

// Survey describes a log that may be damaged.
type Survey struct {
	// First and Last are the lowest and highest numbers of valid records. Synced is the highest one that was durable.
	First, Last, Synced uint64
	Gaps                []Gap
	// HasBothEnds is set if no absent segment can hold earlier or later records. Later ones would follow an end mark.
	HasBothEnds bool
	// HasEnd is set if nothing suggests records after Last.
	HasEnd bool
}

// walker is the state of Walk.
type walker struct {
	Survey
	visit func(Record) error
	// isBroken is set if something is missing before the next record, whatever its number is.
	isBroken bool
	// tailFrom and tailTo bound the last batch of the current segment and the block after it.
	tailFrom, tailTo int64
}

// Walk calls visit for every valid record, in order. Unlike Replay, it continues after damage and writes nothing. synced
// is a record that is known to have been durable, or 0.
func Walk(d *segment.Dir, synced uint64, visit func(Record) error) (Survey, error) {
	w := walker{Survey: Survey{Synced: synced}, visit: visit, isBroken: d.LacksBeginning()}
	var end Gap
	lacksEnd := false
	isOpen := false // the last segment so far has no end mark
	for _, f := range d.ByKind(segment.Record) {
		g := newLogSegment(f)
		before := w.Last
		marked, err := w.segment(g)
		if err != nil {
			return Survey{}, err
		}
		w.isBroken = w.isBroken || !marked
		if w.Last != before || end.UseNum == 0 {
			end, lacksEnd = Gap{FileNum: g.FileNum, UseNum: g.UseNum}, false
		}
		lacksEnd = lacksEnd || !marked && g.Length() < d.SegmentSize() || w.Last == before && d.FollowsGap(f)
		if wasActive := !marked && (w.Last != before || !isOpen); wasActive && g.hasUnreadable(w.tailFrom, w.tailTo) {
			lacksEnd = true
		}
		isOpen = !marked
	}
	w.Gaps = slices.DeleteFunc(w.Gaps, func(g Gap) bool { return g.From > w.Synced && g.LacksRecords() }) // an interrupted write
	if end.From = w.Last + 1; lacksEnd || w.Last < w.Synced {
		w.Gaps = append(w.Gaps, end)
	}
	w.HasEnd = isOpen && !lacksEnd && w.Last >= w.Synced
	w.HasBothEnds = isOpen && (w.First == 1 || d.HasBeginning())
	return w.Survey, nil
}

// segment walks one segment, and reports whether it has its end mark.
func (w *walker) segment(g *logSegment) (marked bool, err error) {
	w.tailFrom, w.tailTo = segment.HeaderBytes, segment.HeaderBytes+format.Block
	b, err := g.readSkippingErrors(0, g.Length())
	if err != nil {
		return false, err
	}
	for off := int64(segment.HeaderBytes); off < int64(len(b)); {
		h, ok, err := ReadBatchHeader(b[off:], g.UseNum, off)
		if err != nil {
			return false, err
		}
		if !ok {
			w.isBroken, off = true, off+format.Block
			continue
		}
		w.Synced = max(w.Synced, h.SyncedTo)
		end := min(off+BatchHeaderSize+int64(h.Length), int64(len(b)))
		if h.Mark {
			return markOK(b[off+BatchHeaderSize:end], g.UseNum, off), nil
		}
		if err := w.batch(g, h, b[:end], off+BatchHeaderSize); err != nil {
			return false, err
		}
		w.tailFrom, w.tailTo = off, format.Align(end)+format.Block
		off = format.Align(end)
	}
	return false, nil
}

// batch walks the records in b[off:]. The lengths of an invalid record may still lead to the next one.
func (w *walker) batch(g *logSegment, h BatchHeader, b []byte, off int64) error {
	for no := h.First; no < h.First+uint64(h.Count) && off+recordHeader <= int64(len(b)); no++ {
		r, n := ReadRecord(b[off:], no, g.UseNum, off)
		off += recordHeader + int64(binary.LittleEndian.Uint32(b[off:])) + int64(binary.LittleEndian.Uint32(b[off+4:]))
		if n == 0 || no <= w.Last {
			w.isBroken = true
			continue
		}
		w.advance(g, no)
		r.At.FileNum = g.FileNum
		if err := w.visit(r); err != nil {
			return err
		}
	}
	return nil
}

// advance notes a valid record, and the gap before it if there is one.
func (w *walker) advance(g *logSegment, no uint64) {
	gap := Gap{FileNum: g.FileNum, UseNum: g.UseNum, From: w.Last + 1, To: no}
	if w.First == 0 {
		w.First, gap.From = no, 0
	}
	if w.isBroken || gap.From != 0 && gap.From != no {
		w.Gaps = append(w.Gaps, gap)
	}
	w.Last, w.isBroken = no, false
}
