package wal

import (
	"encoding/binary"
	"errors"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Gap is a place at which the log lacks durable records or an end mark.
type Gap struct {
	// Slot and Inc name the segment in which the log continues, or ends.
	Slot uint32
	Inc  uint64
	// From is the first missing record, or 0 at the beginning of the log. To is the next one that exists, or 0 at the end.
	// They are equal if only an end mark is missing.
	From, To uint64
}

// Survey describes a log that may be damaged.
type Survey struct {
	// First and Last are the lowest and highest numbers of valid records. Synced is the highest one that was durable.
	First, Last, Synced uint64
	Gaps                []Gap
}

// walker is the state of Walk.
type walker struct {
	Survey
	visit func(Record) error
	// isBroken is set if something is missing before the next record, whatever its number is.
	isBroken bool
}

// Walk calls visit for every valid record, in order. Unlike Replay, it continues after damage and writes nothing. synced
// is a record that is known to have been durable, or 0.
func Walk(d *segment.Dir, synced uint64, visit func(Record) error) (Survey, error) {
	w := walker{Survey: Survey{Synced: synced}, visit: visit, isBroken: d.LacksBeginning()}
	var end Gap
	lacksEnd := false
	for _, g := range d.ByKind(segment.Record) {
		before := w.Last
		marked, err := w.segment(g)
		if err != nil {
			return Survey{}, err
		}
		w.isBroken = w.isBroken || !marked
		if w.Last != before || end.Inc == 0 {
			end, lacksEnd = Gap{Slot: g.Slot, Inc: g.Inc}, false
		}
		lacksEnd = lacksEnd || !marked && g.Length() < d.SegmentSize() || w.Last == before && d.FollowsGap(g)
	}
	w.Gaps = slices.DeleteFunc(w.Gaps, func(g Gap) bool { return g.From > w.Synced && g.From != g.To }) // an interrupted write
	if end.From = w.Last + 1; lacksEnd || w.Last < w.Synced {
		w.Gaps = append(w.Gaps, end)
	}
	return w.Survey, nil
}

// segment walks one segment, and reports whether it has its end mark.
func (w *walker) segment(g *segment.File) (marked bool, err error) {
	b, err := readAround(g)
	if err != nil {
		return false, err
	}
	for off := int64(segment.HeaderBytes); off < int64(len(b)); {
		h, ok, err := ReadBatchHeader(b[off:], g.Inc, off)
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
			return markOK(b[off+BatchHeaderSize:end], g.Inc, off), nil
		}
		if err := w.batch(g, h, b[:end], off+BatchHeaderSize); err != nil {
			return false, err
		}
		off = format.Align(end)
	}
	return false, nil
}

// batch walks the records in b[off:]. The lengths of an invalid record may still lead to the next one.
func (w *walker) batch(g *segment.File, h BatchHeader, b []byte, off int64) error {
	for no := h.First; no < h.First+uint64(h.Count) && off+recordHeader <= int64(len(b)); no++ {
		r, n := ReadRecord(b[off:], no, g.Inc, off)
		off += recordHeader + int64(binary.LittleEndian.Uint32(b[off:])) + int64(binary.LittleEndian.Uint32(b[off+4:]))
		if n == 0 || no <= w.Last {
			w.isBroken = true
			continue
		}
		w.advance(g, no)
		r.At.Slot = g.Slot
		if err := w.visit(r); err != nil {
			return err
		}
	}
	return nil
}

// advance notes a valid record, and the gap before it if there is one.
func (w *walker) advance(g *segment.File, no uint64) {
	gap := Gap{Slot: g.Slot, Inc: g.Inc, From: w.Last + 1, To: no}
	if w.First == 0 {
		w.First, gap.From = no, 0
	}
	if w.isBroken || gap.From != 0 && gap.From != no {
		w.Gaps = append(w.Gaps, gap)
	}
	w.Last, w.isBroken = no, false
}

// readAround returns the content of a segment, with zeros for the blocks that it cannot read.
func readAround(g *segment.File) ([]byte, error) {
	b, err := g.ReadBlocks(0, g.Length())
	if !errors.Is(err, vfs.ErrIO) {
		return b, err
	}
	for off := 0; off < len(b); off += format.Block {
		block := b[off:min(off+format.Block, len(b))]
		if _, err := g.ReadAt(block, int64(off)); errors.Is(err, vfs.ErrIO) {
			clear(block)
		} else if err != nil {
			return nil, err
		}
	}
	return b, nil
}
