package wal

import (
	"fmt"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/storeerr"
)

// Finish makes the end of the log final before anything new is written. last is the number of the
// last record that Replay found, or of the record before its start if there was none.
//
// First Finish frees the segments after the end, durably: their records were never acknowledged
// and must not reappear. Then it writes an end mark to the last segment and truncates the file
// there, unless the log continues in it: see resume. The replayed records are already durable (see rewriteTail).
func (l *Log) Finish(last uint64) error {
	l.tail.next, l.tail.first, l.tail.synced, l.tail.visible = last+1, last+1, last, last
	if l.end == nil {
		return nil
	}
	i := slices.Index(l.segs, l.end)
	for _, g := range l.segs[:i] {
		if g.afterMark {
			g.SetFirst(g.first)
		}
	}
	for _, g := range l.segs[i:] {
		if g.first == 0 && l.cfg.Segments.FollowsGap(g.File) { // freeing it would hide the loss
			return damage(g, 0, "the previous segment is missing")
		}
	}
	for _, g := range slices.Backward(l.segs[i+1:]) { // so that a crash leaves no gap
		if err := l.free(g, 2); err != nil {
			return err
		}
	}
	g := l.end
	if g.first == 0 || g.end == segment.HeaderBytes {
		// The segment is empty, or holds only a torn first batch. The previous segment's
		// mark ends the log. A mark without records would prevent the reuse of this one.
		return l.free(g, 2)
	}
	if g.marked {
		return nil
	}
	if resumed, err := l.resume(g); resumed || err != nil {
		return err
	}
	if err := l.mark(g, last); err != nil {
		return err
	}
	return g.Truncate(g.end)
}

// checkEnd returns an error if the invalid batch at off is damage rather than the end of
// the log, which is a write that was never acknowledged. It is damage if a later batch shows
// that further records, or this segment's end mark, had been synced.
func (rp *replay) checkEnd(g *logSegment, off int64) error {
	for _, o := range rp.l.segs[slices.Index(rp.l.segs, g):] {
		at := int64(segment.HeaderBytes)
		if o == g {
			at = off
		}
		synced, afterMark, err := findSynced(o, at)
		if err != nil {
			return err
		}
		if synced > rp.last() {
			return damage(g, off, fmt.Sprintf("invalid batch, but the later record %d was synced", synced))
		}
		if afterMark && o != g {
			return damage(g, off, "end mark is missing, but was synced")
		}
	}
	return nil
}

func damage(g *logSegment, off int64, why string) error {
	return &storeerr.Error{Kind: storeerr.Damaged, Op: "replay", Detail: fmt.Sprintf("%s at %d: %s", segment.Name(g.FileNum), off, why)}
}

// findSynced looks for batch headers of this use of the segment in every block from off. It
// returns the highest syncedTo, and whether any header has afterMark set.
func findSynced(g *logSegment, off int64) (synced uint64, afterMark bool, err error) {
	const step = 1 << 20
	buf := make([]byte, min(step, g.Length())) // each start reads the unused rest of a segment
	for ; off < g.Length(); off += step {
		b, err := g.readInto(buf, off)
		if err != nil {
			return 0, false, err
		}
		for i := 0; i < len(b); i += format.Block {
			h, ok, err := ReadBatchHeader(b[i:], g.UseNum, off+int64(i))
			if err != nil {
				return 0, false, err
			}
			if ok && h.Mark && h.First > 0 {
				synced = max(synced, h.First-1) // everything before a mark is synced
			}
			if ok {
				synced, afterMark = max(synced, h.SyncedTo), afterMark || h.AfterMark
			}
		}
	}
	return synced, afterMark, nil
}
