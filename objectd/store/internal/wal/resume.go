package wal

import (
	"errors"

	"catena/objectd/vfs"
)

// A start usually ends the last segment, returns its rest to the file system, and begins another one. If the disk is low on space, another
// program may take that space first. So the log keeps its blocks there, and continues in the replayed segment.

// resume makes a replayed segment without an end mark the active one if the disk is low on space. It reports whether it did.
func (l *Log) resume(g *logSegment) (bool, error) {
	segs := l.cfg.Segments
	if !segs.IsLowOnSpace() || len(g.unreadable) > 0 {
		return false, nil
	}
	limit, err := segs.AllocatedPrefix(g.File)
	if err != nil {
		return false, err
	}
	room := limit - g.end
	if room < spaceFor(0) || room < l.roomFor(0) && segs.HasSpace(1, 0) {
		return false, nil
	}
	// A crash may have left parts of unacknowledged batches. They must not become valid between new ones.
	err = zeroAndSync(g, limit)
	if vfs.IsNoSpace(err) {
		return false, releaseRest(g)
	}
	if err != nil {
		return false, err
	}
	segs.SetWritable(g.File, limit)
	l.supply.resumed = g
	l.supply.active.Store(g)
	l.beginWriting(g)
	return true, nil
}

// releaseRest frees the blocks after the end of a segment. A copy-on-write file system has no use for them, because each write
// needs new ones. The zeros may have taken its last blocks, which the end mark needs.
func releaseRest(g *logSegment) error {
	err := g.PunchHole(g.end, g.Length()-g.end)
	if errors.Is(err, vfs.ErrUnsupported) || vfs.IsNoSpace(err) {
		return nil // the mark may fit nevertheless
	}
	return err
}

// zeroAndSync overwrites a segment from its end up to limit, durably.
func zeroAndSync(g *logSegment, limit int64) error {
	b := make([]byte, min(scanBuffer, limit-g.end))
	for off := g.end; off < limit; off += scanBuffer {
		if _, err := g.WriteAt(b[:min(scanBuffer, limit-off)], off); err != nil {
			return err
		}
	}
	return g.SyncData()
}
