package store

import (
	"time"

	"catena/objectd/store/internal/segment"
)

// While space is plentiful, compaction saves writes, and half of the log may be dead. Two states trade more writes for space:
//   - The store uses more than two thirds of its room (isTwoThirdsFull). Dead records alone should not make it nearly full, because
//     that limits writes and ends long reads. They still can if small objects fill 70 % of the disk: see maxCopyCost.
//   - The store was nearly full recently, and has few writes now (idleAfterFull). An operator who has deleted objects expects
//     their space back.
const (
	// deadBytesDivisor divides the live bytes. The result is what dead records may add in both states.
	deadBytesDivisor = 12
	// maxCopyCost limits the bytes that are copied for each byte that is freed in the first state, because clients need the disk too.
	maxCopyCost = 7
	// recentlyFullFor is how long a store counts as recently full.
	recentlyFullFor = 24 * time.Hour
	// idleGrowthDivisor divides the segment size. The result is what the log of an idle store may grow by in flushEvery.
	idleGrowthDivisor = 64
	// scanPauseFactor is the pause after a scan of the rows, as a multiple of its duration. Urgent scans ignore it.
	scanPauseFactor = 100
)

// compactionDivisors sets the size of compaction's steps. Each field is a divisor of the log's size.
type compactionDivisors struct {
	// scan is the growth after which the rows are scanned again.
	scan int
	// step is the part whose live records are copied together. They take space twice until the step ends.
	step int
	// growth is what other writes may add during a step.
	growth int64
}

// compactionDivisors returns long steps if there is room, because each one scans all rows. In a store that is two thirds full, the three
// parts add up to about 5 % of the log, because they take space in addition to its dead records.
func (m *maintenance) compactionDivisors() compactionDivisors {
	if m.isTwoThirdsFull() {
		return compactionDivisors{scan: 64, step: 32, growth: 128}
	}
	return compactionDivisors{scan: 4, step: 4, growth: 2}
}

// isTwoThirdsFull ignores the size of the file system: a small store among other files has little to free.
func (m *maintenance) isTwoThirdsFull() bool {
	n, _ := m.segs.Count()
	return int64(n[segment.Record])*m.cfg.SegmentSize+m.space.Stats().Bytes > 2*m.free.cached()
}

// updateIdleAfterFull is called every flushEvery. It reports whether the store is idle, and was nearly full recently.
func (m *maintenance) updateIdleAfterFull() bool {
	grown, nearlyFullAt := m.log.Grown(), m.free.last.Load().nearlyFullAt
	isQuiet := grown-m.grown <= m.cfg.SegmentSize/idleGrowthDivisor
	m.grown = grown
	isIdleAfterFull := isQuiet && !nearlyFullAt.IsZero() && m.cfg.Now().Sub(nearlyFullAt) < recentlyFullFor
	if was := m.idleAfterFull.Swap(isIdleAfterFull); isIdleAfterFull && !was {
		m.seen = 0 // the last scan allowed more dead records
	}
	return isIdleAfterFull
}

// exceedsDeadLimit reports whether a store in one of the two states must compact its n ended segments. Chunks count
// as live bytes, so a store of large objects rarely does.
func (m *maintenance) exceedsDeadLimit(n int, live liveness) bool {
	cfg := m.cfg
	copies, dead := sizeOfCopies(cfg, live), reclaimable(n, cfg, live)
	if dead < max(cfg.SegmentSize, (copies+m.space.Stats().Bytes)/deadBytesDivisor) {
		return false
	}
	return m.idleAfterFull.Load() || m.isTwoThirdsFull() && copies <= maxCopyCost*dead
}

// scanPauseElapsed reports whether the pause after the last scan has ended.
func (m *maintenance) scanPauseElapsed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !time.Now().Before(m.scanPauseEnd)
}

// shouldShrink reports whether the store is small and on a small disk, and these live records fit in a small part of a segment.
func (m *maintenance) shouldShrink(live liveness) bool {
	return m.log.IsSmallOnSmallDisk() && sizeOfCopies(m.cfg, live) <= m.cfg.SegmentSize/4
}

// leaveDeadSegment ends the active segment of a small store on a small disk if its log is almost all dead and the next segment is prepared.
// Compaction then frees it, so a store whose objects were deleted shrinks to one segment.
func (m *maintenance) leaveDeadSegment(live map[uint64]liveness) error {
	if !m.log.IsSmallOnSmallDisk() || m.log.Room() < m.cfg.SegmentSize || !m.shouldShrink(liveIn(m.segs.ByKind(segment.Record), live)) {
		return nil
	}
	return m.rotatePast(m.segs.Newest())
}
