package store

import (
	"time"

	"catena/objectd/store/internal/segment"
)

// While space is plentiful, compaction saves writes, and half of the log may be dead. Two states trade more writes for space:
//   - A store is crowded if it uses more than two thirds of its room. Dead records alone should not make it nearly full, because
//     that limits writes and ends long reads. They still can if small objects fill 70 % of the disk: see maxCrowdedCost.
//   - A store is settling if it was nearly full recently and has few writes now. An operator who has deleted objects expects
//     their space back.
const (
	// deadBytesDivisor divides the live bytes. The result is what dead records may add in both states.
	deadBytesDivisor = 12
	// maxCrowdedCost limits the bytes that a crowded store copies for each byte that it frees, because clients need the disk too.
	maxCrowdedCost = 7
	// settleFor is how long a store can be settling after it was nearly full.
	settleFor = 24 * time.Hour
	// idleGrowthDivisor divides the segment size. The result is what the log of a settling store may grow by in flushEvery.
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

// compactionDivisors returns long steps if there is room, because each one scans all rows. In a crowded store, the three
// parts add up to about 5 % of the log, because they take space in addition to its dead records.
func (m *maintenance) compactionDivisors() compactionDivisors {
	if m.isCrowded() {
		return compactionDivisors{scan: 64, step: 32, growth: 128}
	}
	return compactionDivisors{scan: 4, step: 4, growth: 2}
}

// isCrowded ignores the size of the file system: a small store among other files has little to free.
func (m *maintenance) isCrowded() bool {
	n, _ := m.segs.Count()
	return int64(n[segment.Record])*m.cfg.SegmentSize+m.space.Stats().Bytes > 2*m.free.cached()
}

// updateSettling is called every flushEvery. It reports whether the store is settling.
func (m *maintenance) updateSettling() bool {
	grown, nearlyFullAt := m.log.Grown(), m.free.last.Load().nearlyFullAt
	isQuiet := grown-m.grown <= m.cfg.SegmentSize/idleGrowthDivisor
	m.grown = grown
	isSettling := isQuiet && !nearlyFullAt.IsZero() && m.cfg.Now().Sub(nearlyFullAt) < settleFor
	if was := m.settling.Swap(isSettling); isSettling && !was {
		m.seen = 0 // the last scan allowed more dead records
	}
	return isSettling
}

// exceedsDeadLimit reports whether a crowded or settling store must compact its n ended segments. Chunks count
// as live bytes, so a store of large objects rarely does.
func (m *maintenance) exceedsDeadLimit(n int, live liveness) bool {
	cfg := m.cfg
	copies, dead := sizeOfCopies(cfg, live), reclaimable(n, cfg, live)
	if dead < max(cfg.SegmentSize, (copies+m.space.Stats().Bytes)/deadBytesDivisor) {
		return false
	}
	return m.settling.Load() || m.isCrowded() && copies <= maxCrowdedCost*dead
}

// scanPauseElapsed reports whether the pause after the last scan has ended.
func (m *maintenance) scanPauseElapsed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !time.Now().Before(m.scanPauseEnd)
}

// shouldShrink reports whether the store is frugal, and these live records fit in a small part of a segment.
func (m *maintenance) shouldShrink(live liveness) bool {
	return m.log.IsFrugal() && sizeOfCopies(m.cfg, live) <= m.cfg.SegmentSize/4
}

// leaveDeadSegment ends the active segment of a frugal store if its log is almost all dead and the next segment is prepared.
// Compaction then frees it, so a store whose objects were deleted shrinks to one segment.
func (m *maintenance) leaveDeadSegment(live map[uint64]liveness) error {
	if !m.log.IsFrugal() || m.log.Room() < m.cfg.SegmentSize || !m.shouldShrink(liveIn(m.segs.ByKind(segment.Record), live)) {
		return nil
	}
	return m.rotatePast(m.segs.Newest())
}
