package store

import (
	"time"

	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// One damaged object must not keep the whole log from being freed. So its copy has the damage, which a repair can
// remove later. But after a read error, the payload may be readable again, so the first attempt leaves it in place.
// The next one comes after rereadAfter.
const rereadAfter = time.Minute

// copying is the progress of copying the live records of the oldest segments forward.
type copying struct {
	// until is the use number of the newest of these segments.
	until uint64
	// next is the key of the next row to examine.
	next []byte
	// reread is the use number of the newest segment whose unreadable payloads are copied with their damage.
	reread uint64
	// left is what remains to be copied.
	left liveness
	// live is the size of these records at the start, and writtenAt the number of bytes that had been
	// written to the log. mayGrow is the number of bytes that other writes may add until the end.
	live, writtenAt, mayGrow int64
	// onlyErases is set if Erase is the only reason for the copies. They then free little space, and need not hurry for it.
	onlyErases bool
}

// isBehind reports whether the log grows too fast. written is the number of bytes written to it.
func (c *copying) isBehind(written int64) bool {
	copied := c.live - c.left.bytes
	return float64(written-c.writtenAt-copied)*float64(c.live) > float64(copied)*float64(c.mayGrow)
}

// forwardOldest begins to copy the live records of the oldest segments to the end of the log, if that is
// worthwhile for all ended segments, or repairs or erases the log.
//
// A copy keeps the rev and the number of the original record. It is written only if its row is
// still current: no newer row has replaced it, and no pending entry changes it. Otherwise the
// record that deletes the row could precede the copy in the log and be freed first, and a
// rebuild would restore the deleted row.
func (m *maintenance) forwardOldest(old []*segment.File, live map[uint64]liveness) {
	mustRepair, mustErase := m.damage.LogRepair.Count(old) > 0, m.countToErase(old) > 0
	if m.copying != nil || len(old) == 0 || len(old) < m.cfg.forwardFrom && !mustRepair && !mustErase && !m.log.IsSmallOnSmallDisk() {
		return
	}
	if old[0].UseNum <= m.copier.unread && time.Since(m.copier.unreadAt) < rereadAfter {
		return
	}
	if old[0].UseNum <= m.copied && time.Since(m.copiedAt) < flushEvery {
		return // pending entries change its last rows, and may stay pending for long
	}
	free, size, divisors := m.free.last.Load(), m.cfg.SegmentSize, m.compactionDivisors()
	// More than one, because all rows are scanned for them. Other writes need the rest of the space meanwhile.
	n := m.log.Reserve(min((len(old)+divisors.step-1)/divisors.step, int(free.left()/4/size)))
	oldest, all := liveIn(old[:n], live), liveIn(old, live)
	dead := int64(len(old))*size - all.bytes
	isDue := worthCopying(len(old), m.cfg, all, free, m.free.rowReserve.Load()) || m.exceedsDeadLimit(len(old), all)
	isNeeded := mustRepair || m.shouldShrink(all) || isDue && m.pass.mayCopy(old, dead, m.log.Grown(), size)
	if isNeeded || mustErase {
		m.copying = &copying{until: old[n-1].UseNum, next: []byte{keyReplica}, reread: m.copier.unread, left: oldest, onlyErases: !isNeeded,
			live: oldest.bytes, writtenAt: m.log.Written(), mayGrow: int64(len(old)) * size / divisors.growth}
	}
}

// copyForward copies the next group of live records. Then it rests for three times as long as that took, to leave
// the disk to other writes, unless space is needed sooner.
func (m *maintenance) copyForward() error {
	defer func() {
		if m.copying == nil {
			m.log.Reserve(0) // releases what forwardOldest has reserved
		}
	}()
	c := m.copying
	if c == nil {
		return nil
	}
	if !m.hasRoomToCopy(c.left) {
		m.copying, m.postponed = nil, &c.left
		return nil
	}
	start := time.Now()
	if err := m.copyGroup(); err != nil {
		m.copying = nil
		return err
	}
	m.noteCompaction()
	rest := 3 * time.Since(start)
	if m.free.isNearlyFull() && !c.onlyErases || c.isBehind(m.log.Written()) {
		rest = 0
	}
	if c.next == nil { // the next round frees the segments
		m.copied, m.copiedAt = c.until, time.Now()
		m.copying, m.scanAt, rest = nil, 0, 0
	}
	time.AfterFunc(rest, m.wake.kick)
	return nil
}

func (m *maintenance) copyGroup() error {
	recs, err := m.copier.collect(m.copying)
	if err != nil {
		return m.status.readError("collect live records", Key{}, err)
	}
	if len(recs) == 0 {
		return nil
	}
	return m.appender.putCopies(recs)
}

// worthCopying reports whether to copy the live records of the oldest n segments forward, one
// segment after the other.
//
// Normally at most one byte may be written for each byte that is freed. A copy also rewrites its row, and
// Pebble's compactions rewrite that again. So the log may have twice the size of its live records, and more if
// these are small, as those of chunks. On a nearly full disk it is enough if an eighth is dead. Then at most seven
// bytes are copied for each byte that is freed. Even less is enough if it is twice the space that is left: the
// log must not use that up before compaction frees some. But copying must free at least one segment.
func worthCopying(n int, cfg *Config, live liveness, free *freeSpace, rowReserve int64) bool {
	if 2*live.bytes+rowWrites*live.rows <= int64(n)*cfg.SegmentSize {
		return true
	}
	// The next segment, the last free one and the reserve for the rows are taken.
	left := free.left() - 2*cfg.SegmentSize - rowReserve
	return free.isNearlyFull() && reclaimable(n, cfg, live) >= max(cfg.SegmentSize, min(usableBytes(n, cfg)/8, 2*left))
}

// usableBytes returns the room for copies in n segments. The last group may not fit in each.
func usableBytes(n int, cfg *Config) int64 { return int64(n) * (cfg.SegmentSize - cfg.copyBytes/2) }

// reclaimable returns about how much space is freed by copying the live records of n segments.
func reclaimable(n int, cfg *Config, live liveness) int64 {
	return max(usableBytes(n, cfg)-sizeOfCopies(cfg, live), 0)
}

// sizeOfCopies returns about how much log the copies of live records need. A group is padded to whole blocks.
func sizeOfCopies(cfg *Config, live liveness) int64 {
	groups := live.bytes/cfg.copyBytes + int64(live.count)/maxCopyRows + 1
	return live.bytes + int64(live.count)*recordOverhead + groups*vfs.BlockSize/2
}

// pass is one pass of compaction over the log. It copies all records that are live, the oldest segments first, and so
// takes many steps.
type pass struct {
	// until is the use number of the newest ended segment when the pass began, and segments the number of ended ones.
	until    uint64
	segments int
	// dead is the smallest number of dead bytes in these since the pass began.
	dead int64
	// grown is the number of bytes that others than maintenance had written to the log when the pass began.
	grown int64
}

// mayCopy reports whether the records of the oldest segment may be copied, and begins a new pass if necessary. grown is
// the number of bytes that others than maintenance have written to the log. If the last pass made no room, neither in
// the log nor for others, another segment's worth of records must have died since. Otherwise the copies need more space
// than worthCopying expects, and a full disk would be rewritten again and again.
func (p *pass) mayCopy(old []*segment.File, dead, grown, segmentSize int64) bool {
	if old[0].UseNum <= p.until {
		return true
	}
	p.dead = min(p.dead, dead)
	others := int((grown - p.grown) / segmentSize)
	if p.until > 0 && len(old)-others >= p.segments && dead < p.dead+segmentSize {
		return false
	}
	*p = pass{until: old[len(old)-1].UseNum, segments: len(old), dead: dead, grown: grown}
	return true
}

// rowWrites is about how often Pebble writes a row that was set once.
const rowWrites = 8

// recordOverhead is more than a record needs in the log beyond its liveness.bytes.
const recordOverhead = 64

// rewriteBytes returns the disk space that Pebble may need to rewrite the rows of the records.
func (l liveness) rewriteBytes() int64 {
	const row = 1 << 10 // more than most rows need, with all that Pebble adds
	return max(l.rows, min(l.bytes, int64(l.count)*row))
}

// rowReserve returns the disk space to keep free for the rows of a log with these live records. stored is the size of
// Pebble's files.
//
// Pebble needs up to a segment for a compaction. It also keeps the old version of a copied row until the new one has reached
// the last level, and the other levels can have almost half the size of that.
func (l liveness) rowReserve(cfg *Config, stored int64) int64 {
	oldVersions := max(min(stored/2, l.rows+l.rows/2-stored), 0) // compaction may still create these
	return min(l.rewriteBytes(), cfg.SegmentSize) + oldVersions
}

// hasRoomToCopy reports whether the disk has room for copies of live records. Their segments
// are freed only after the log has written the copies and the rows that refer to them are flushed. Pebble must then still
// have room to compact level 0, which it rewrites as a whole.
func (m *maintenance) hasRoomToCopy(l liveness) bool {
	need := l.rewriteBytes() + m.rows.Metrics().Levels[0].TablesSize
	if beyond := sizeOfCopies(m.cfg, l) - m.log.Room(); beyond > 0 {
		need += (beyond + m.cfg.SegmentSize - 1) / m.cfg.SegmentSize * m.cfg.SegmentSize
	}
	m.free.recent() // queries the space again if the last result is old
	f := m.free.last.Load()
	return f.left() >= need && !f.lacksInodes
}

// takePostponed clears the postponed copies if they now fit, and reports whether it did. Space can return without any new
// record, for example when Pebble ends a compaction.
func (m *maintenance) takePostponed() bool {
	if m.postponed == nil || !m.hasRoomToCopy(*m.postponed) {
		return false
	}
	m.postponed = nil
	return true
}
