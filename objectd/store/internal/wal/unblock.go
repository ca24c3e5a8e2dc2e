package wal

import "slices"

// A replica serves no reads in a new epoch or after a restart until it has made some records durable. Their items set BlocksReads. The log
// begins to wait for space while the active segment still has room, and only these items may use that.
//
// Invariants:
//   - Other items leave roomToUnblockReads, unless they precede one that blocks reads, or come from maintenance.
//   - An item that blocks reads overtakes nothing. The items before it are written too.
//   - The log keeps waiting after it has written them. Otherwise its store would rejoin its chains and leave them again, and
//     these epochs would use up the room.

// roomToUnblockReads returns a thirty-second of a segment, but at most a quarter of a thin one. That may be half full when
// the disk fills, and must still have room for deletes.
func (l *Log) roomToUnblockReads() int64 {
	room := l.cfg.Segments.SegmentSize() / 32
	if g := l.supply.active.Load(); g != nil {
		return min(room, l.cfg.Segments.Writable(g.File)/4)
	}
	return room
}

// spaceFor returns an upper bound of what a group of this size takes, with its padding and the end mark.
func spaceFor(size int64) int64 { return 2 * (size + markReserve) }

// unblockReads commits the waiting items up to the last one that blocks reads, as far as they fit in the active segment. taken are the items that
// precede those in the queue. It returns all that are left.
func (l *Log) unblockReads(taken []Item) (rest []Item) {
	rest = append(slices.Clip(taken), l.ready.poll()...)
	due := len(rest)
	for due > 0 && !rest[due-1].BlocksReads {
		due--
	}
	if due > 0 && l.supply.active.Load() == nil && l.supply.prepared.Load() == nil {
		_ = l.beginThin() // after an error, the disk is full or the store has failed
	}
	for due > 0 {
		n, size := l.group(rest[:due])
		if l.Room() < spaceFor(size) {
			break
		}
		l.commit(rest[:n])
		rest, due = rest[n:], due-n
	}
	return rest
}

// beginThin gives the log its first segment since Open on a disk that has no room for a whole one. Finish has just returned the rest
// of the previous segment to the file system, so there usually is room for a thin one.
func (l *Log) beginThin() error {
	err := l.prepareThin()
	if err != nil {
		return err
	}
	return l.roll()
}

func (l *Log) prepareThin() error {
	l.supply.mu.Lock()
	defer l.supply.mu.Unlock()
	f, err := l.cfg.Segments.TakeThin()
	if err != nil {
		return l.createError(err)
	}
	l.supply.prepared.Store(newLogSegment(f))
	return nil
}
