package wal

import (
	"math"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// A successful sync does not cover the writes of an earlier process. If the kernel failed to
// write a page back, it may keep the page and mark it clean. A new process then reads the
// page, and its own sync succeeds without writing it. Therefore Open writes everything that
// it relies on but cannot prove durable again, in place and with the same bytes. A power cut
// during this is harmless: a durable block keeps its content, and any other block is either
// kept or lost, as in the first crash.

// rewriteTail makes the log durable before it is replayed. Only the last segment with a batch
// can hold data that is not durable: a segment's first batch is written after everything in
// the earlier segments, including their end marks, was synced. The flag afterMark in a batch
// confirms this.
func (l *Log) rewriteTail() error {
	for _, g := range slices.Backward(l.segs) {
		from, to, afterMark, err := findUnproven(g, segment.HeaderBytes)
		if err != nil {
			return err
		}
		if err := rewrite(g, from, to); err != nil {
			return err
		}
		if afterMark {
			return nil
		}
	}
	return nil
}

// findUnproven returns the range of a segment's batches from start on that no syncedTo proves durable. It
// includes the end mark. afterMark reports whether any batch has that flag.
func findUnproven(g *logSegment, start int64) (from, to int64, afterMark bool, err error) {
	type place struct {
		off  int64
		last uint64
	}
	var open []place
	sc := newScanner(g, start)
	for {
		b, err := sc.next()
		if err != nil {
			return 0, 0, false, err
		}
		if b == nil {
			break
		}
		afterMark = afterMark || b.h.AfterMark
		for len(open) > 0 && open[0].last <= b.h.SyncedTo {
			open = open[1:]
		}
		if b.h.Mark {
			open = append(open, place{b.off, math.MaxUint64})
			break
		}
		open = append(open, place{b.off, b.h.First + uint64(b.h.Count) - 1})
	}
	if len(open) == 0 {
		return sc.off, sc.off, afterMark, nil
	}
	return open[0].off, sc.off, afterMark, nil
}

// rewrite writes a range of a segment again, unchanged, and syncs it.
func rewrite(g *logSegment, from, to int64) error {
	if from == to {
		return nil
	}
	step := int64(scanBuffer)
	if g.hasUnreadable(from, to) {
		step = format.Block
	}
	for off := from; off < to; off += step {
		n := min(step, to-off)
		if g.hasUnreadable(off, off+n) { // the replay does not rely on this block
			continue
		}
		b, err := g.ReadBlocks(off, n)
		if err != nil {
			return err
		}
		if _, err := g.WriteAt(b, off); err != nil {
			return err
		}
	}
	return g.SyncData()
}
