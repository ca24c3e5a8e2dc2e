package wal

import (
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// RotatePast makes the next record begin a new segment, if the active one has at most this use number.
// It reports whether it requested a rotation.
func (l *Log) RotatePast(useNum uint64) bool {
	g := l.supply.active.Load()
	if g == nil || g.UseNum > useNum {
		return false
	}
	l.leaving.Store(g)
	return true
}

// Restart replaces Replay and Finish for a damaged log. The log continues in a new segment, above the record last.
// The caller's rows must not need a replay of the old segments.
//
// An empty segment separates both parts, and Restart returns its use number. It has no end mark, so a replay from an
// earlier record fails until compaction has freed it.
func (l *Log) Restart(last uint64) (separator uint64, err error) {
	f, err := l.cfg.Segments.Take(segment.Record, 0)
	if err != nil {
		return 0, err
	}
	l.end = nil
	return f.UseNum, l.Finish(last + 1) // the gap in the numbers shows the loss to Walk
}

// nextBatch is like scanner.next, but skips damage that does not matter to the replay.
func (rp *replay) nextBatch(sc *scanner) (*batch, error) {
	for {
		if b, err := sc.next(); b != nil || err != nil {
			return b, err
		}
		if skipped, err := rp.skipReflected(sc); !skipped || err != nil {
			return nil, err
		}
	}
}

// skipReflected moves the scanner past invalid batches if all their records precede the start of the replay. It reports
// whether it did.
func (rp *replay) skipReflected(sc *scanner) (bool, error) {
	if rp.next >= rp.from {
		return false, nil
	}
	g := sc.g
	h, off, err := sc.findHeader()
	if err != nil || off == 0 || h.First > rp.from || h.First <= rp.next || h.Mark && g.first == 0 {
		return false, err
	}
	from, to, _, err := findUnproven(g, off) // rewriteTail has stopped at the damage
	if err != nil {
		return false, err
	}
	sc.off, rp.next, g.last = off, h.First, h.First-1
	rp.l.cfg.Skipped(g.File)
	if rp.l.cfg.ReadOnly {
		return true, nil
	}
	return true, rewrite(g, from, to)
}

// findHeader returns the next valid batch header after the scanner's position. off is 0 if there is none.
func (sc *scanner) findHeader() (h BatchHeader, off int64, err error) {
	for off = sc.off + format.Block; off < sc.g.Length(); off += format.Block {
		b, err := sc.window(off, BatchHeaderSize)
		if err != nil {
			return h, 0, err
		}
		if h, ok, err := ReadBatchHeader(b, sc.g.UseNum, off); ok || err != nil {
			return h, off, err
		}
	}
	return h, 0, nil
}
