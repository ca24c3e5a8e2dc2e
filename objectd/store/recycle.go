package store

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/wal"
)

// maintenance flushes the rows, frees space and prepares segments, one round at a time. Nothing
// else frees record segments.
type maintenance struct {
	cfg        *Config
	status     *status
	positions  *positions
	rows       *rowDB
	segs       *segment.Dir
	log        *wal.Log
	space      *space.Space
	free       *diskSpace
	replicas   *replicaTable
	pins       *pins
	sizes      *sizeTracker
	damage     *damage.Tracker
	appender   *appender
	copier     *copier
	countCheck *countCheck
	wake       wakeup

	mu sync.Mutex // held during a round; guards the fields up to copiedAt
	// scanAt is the number of ended record segments at which the rows are scanned next, before compactionDivisors.scan adds to it.
	// scanned is their number after the last scan.
	scanAt, scanned int
	// live has the records that the last scan found. scanTook is its duration, and scanPauseEnd the end of the pause after it.
	live         liveness
	scanTook     time.Duration
	scanPauseEnd time.Time
	// flushedAt is the number of bytes that had been written to the log when the last flush of
	// the rows started.
	flushedAt int64
	// imagesAt is the number of bytes written to the log at which images are written next.
	imagesAt int64
	// pass limits how often the log is copied.
	pass pass
	// copying is nil if no live records are being copied forward.
	copying *copying
	// postponed is what remained to be copied when the disk had no room for it, or nil.
	postponed *liveness
	// copied is the use number of the newest segment whose live records were copied, and copiedAt the time.
	copied   uint64
	copiedAt time.Time
	// seen is the number of changes at the last periodic scan, and seenAt its time. Only run uses them.
	seen   uint64
	seenAt time.Time
	// lastCompleted belongs to isFallingIdle.
	lastCompleted uint64
	// endedBacklogs counts the backlogs that compaction no longer has to spare.
	endedBacklogs atomic.Uint64
	// idleAfterFull is the last result of updateIdleAfterFull, and grown the growth of the log until then. Only run uses grown.
	idleAfterFull atomic.Bool
	grown         int64
	// dead is the space that compaction of the whole log would have freed at the last scan.
	dead atomic.Int64
	// eraseUntil is the use number of the newest record segment that Erase needs freed, or 0.
	eraseUntil atomic.Uint64
	// compactedAt is when records were last copied forward or segments of the log were freed, or nil.
	compactedAt atomic.Pointer[time.Time]
}

// wakeup holds a token if maintenance may have work. It exists before maintenance does, because the start may already find some.
type wakeup chan struct{}

// kick triggers a round.
func (w wakeup) kick() { notify(w) }

// Space can be freed only after a flush of the rows, and an idle store has no writes that would
// cause one. So the rows are also flushed every flushEvery if space could be freed, and scanned
// every scanEvery if they are small, or else after a pause (scanPauseFactor). A nearly full store scans small rows every flushEvery, and a
// full one also scans large rows every scanEvery, because it has no writes that make the log grow.
// After a replica was dropped, the next flush and scan free its space and measure the others.
//
// A full store refuses creates until a flush frees the space of removed chunks. So it flushes every flushFullEvery.
// That costs nothing if the rows are unchanged, and frees what readers have released meanwhile.
const (
	flushEvery     = 5 * time.Second
	flushFullEvery = 500 * time.Millisecond
	scanEvery      = 30 * time.Second
)

func (m *maintenance) run(quit <-chan struct{}) {
	flush, scan := time.NewTicker(flushEvery), time.NewTicker(scanEvery)
	defer flush.Stop()
	defer scan.Stop()
	flushFull := time.NewTicker(flushFullEvery)
	defer flushFull.Stop()
	m.measure()
	for {
		var due duty
		select {
		case <-quit:
			return
		case <-m.status.Done():
			return
		case <-m.wake:
		case <-flushFull.C:
			if m.canShortenReplay() {
				break
			}
			if m.free.last.Load().bytes > 0 || !m.space.CanReclaim() {
				continue
			}
			due.flush = true
		case <-flush.C:
			unmeasured := !m.measureSplits()
			due.images = true
			due.flush = unmeasured && m.sizes.drops.Load() > 0 || m.space.CanReclaim()
			mayScan := m.updateIdleAfterFull() && m.scanPauseElapsed() || m.free.isNearlyFull() && m.rows.areFew()
			mayScan = m.isFallingIdle() && (m.rows.areFew() || m.scanPauseElapsed()) || mayScan
			due.scan = unmeasured || mayScan && m.needsScan()
		case <-scan.C:
			due.scan = (m.rows.areFew() || m.scanPauseElapsed() || m.free.recent() <= 0) && m.needsScan()
		}
		// A log that waits for space does not grow, so nothing else would flush the rows. A small store on a small disk cannot wait for growth.
		due.flush = due.flush || due.scan && (m.log.WaitingForSpace() || m.log.IsSmallOnSmallDisk())
		_ = m.round(due) // after an error the store has failed, or the disk is full
	}
}

// measure scans the rows, or loads the result of the last scan. The masters need the sizes of the replicas, because another disk may be lost soon. It excludes
// rounds, so that it cannot overwrite their newer sizes.
func (m *maintenance) measure() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.loadScan() {
		return
	}
	if m.log.HasEnded(m.scanAt, m.positions.floor.Load()) && !m.free.isNearlyFull() {
		return // the first round scans, and has room for the flush that may precede that
	}
	_, _, _ = m.liveSegments() // after an error, a later round repeats it
	m.saveScan()
}

// canShortenReplay reports whether a flush would spare the next start the records that this one replayed. They do not
// count towards ReplayBytes, so a store that crashes often would otherwise replay more at each start. Replayed entries
// are pending at first, and a flush helps only after their chains have applied them.
func (m *maintenance) canShortenReplay() bool {
	return m.positions.floor.Load() <= m.positions.replayed && m.positions.replayPosition() > m.positions.replayed
}

// isFallingIdle reports whether the log of a disk that may sleep has not grown since the last call. The next periodic scan then comes
// early, because its writes would delay the sleep.
func (m *maintenance) isFallingIdle() bool {
	before := m.lastCompleted
	m.lastCompleted = m.positions.completed.Load()
	return m.cfg.Idle != nil && m.lastCompleted == before
}

// needsScan reports whether a periodic scan may free more than the last one: records were written, entries applied or backlogs
// released since. There are few of these while the log waits for space. But the last scan may have come before a flush of the
// rows, or too early to read a payload again, so it is then repeated after rereadAfter.
func (m *maintenance) needsScan() bool {
	changes := m.positions.completed.Load() + m.positions.applied.Load() + m.endedBacklogs.Load()
	if m.log.IsSmallOnSmallDisk() {
		changes += m.segs.Newest() // a prepared segment lets leaveDeadSegment act
	}
	if changes == m.seen && !(m.log.WaitingForSpace() && time.Since(m.seenAt) >= rereadAfter) {
		return false
	}
	m.seen, m.seenAt = changes, time.Now()
	return true
}

// duty selects work that a round does even if it is not urgent.
type duty struct {
	// flush the rows; scan them for live records; write images.
	flush, scan, images bool
}

// Maintain flushes the rows, frees space and prepares segments, and returns when that is done. The
// store also does this in the background. Tests call Maintain to avoid waiting for it.
func (s *Store) Maintain() error { return s.maintenance.catchUp() }

// catchUp runs rounds until no records are being copied.
func (m *maintenance) catchUp() error {
	if err := m.status.usable(); err != nil {
		return err
	}
	if err := m.countCheck.run(context.Background()); err != nil {
		return err
	}
	err := m.round(duty{flush: true, scan: true})
	for err == nil && m.isCopying() {
		err = m.round(duty{})
	}
	return err
}

func (m *maintenance) isCopying() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.copying != nil
}

func (m *maintenance) round(due duty) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.reclaim(due.flush); err != nil {
		return err
	}
	if err := m.compact(due); err != nil {
		return err
	}
	return m.prepareLog(due.images)
}

func (m *maintenance) prepareLog(needsImages bool) error {
	if err := m.log.Prepare(); err != nil {
		return err
	}
	return m.writeDueImages(needsImages)
}

// reclaim flushes the rows if that is due, and frees the space of removed chunks.
func (m *maintenance) reclaim(needsFlush bool) error {
	if err := m.status.Err(); err != nil {
		return err
	}
	m.damage.Save()
	m.countCheck.request()
	low := m.free.recent() <= 0 && m.space.CanReclaim()
	if needsFlush || low || m.canShortenReplay() || m.log.Written()-m.flushedAt >= m.cfg.ReplayBytes {
		if err := m.flush(); err != nil {
			return err
		}
	} else if err := m.rows.updateFloor(); err != nil {
		return err
	}
	freed, err := m.space.Reclaim(m.positions.floor.Load(), m.positions.completed.Load(), m.log.KeepFree())
	if err != nil {
		return err
	}
	if !freed && m.log.WaitingForSpace() {
		if _, err := m.space.MakeRoom(); err != nil {
			return err
		}
	}
	if freed {
		m.log.SpaceFreed()
	}
	return nil
}

// scan is like eachPointer, but does the rest of a round from time to time, because it can take minutes. Writes would meanwhile lack
// segments and space, and a start after a crash would have to replay them all. It has no iterator then, which could keep the
// tables whose space a flush waits for.
func (m *maintenance) scan(r pebble.Reader, from []byte, visit pointerVisitor) error {
	const clockEvery = 256 // rows
	flushedAt := time.Now()
	for {
		var next []byte
		rows, began := 0, time.Now()
		err := m.rows.eachPointer(r, from, func(key, v []byte, useNum uint64, size int64) (bool, error) {
			rows++
			if rows%clockEvery == 0 && time.Since(began) >= m.cfg.scanStep {
				next = slices.Clone(key)
				return false, nil
			}
			return visit(key, v, useNum, size)
		})
		if next == nil || err != nil {
			return err
		}
		from = next
		isFlushDue := time.Since(flushedAt) >= flushEvery
		if isFlushDue {
			flushedAt = time.Now()
		}
		// The scan continues after an error of these steps: the store has failed then, or the disk is full.
		err = m.reclaim(isFlushDue && m.space.CanReclaim())
		if err == nil {
			_ = m.prepareLog(isFlushDue)
		}
	}
}

// compact frees record segments and copies live records, as far as one round does.
func (m *maintenance) compact(due duty) error {
	canRepair, err := m.prepareRepair(due.images || due.scan)
	if err != nil {
		return err
	}
	if err := m.recycleLog(m.takePostponed() || due.scan || canRepair); err != nil {
		return err
	}
	m.damage.LogRepair.Finish(m.segs)
	return m.copyForward()
}

// flush makes all applied changes durable in the rows. The caller holds mu.
func (m *maintenance) flush() error {
	m.flushedAt = m.log.Written()
	return m.rows.makeDurable()
}

// recycleLog frees the oldest record segments that nothing needs. The conditions are:
//   - The rows durably reflect all their records, so no replay needs them.
//   - No row, chunk or older reader refers to them.
//   - A newer segment has an image of every replica, which a rebuild needs.
//   - No backlog keeps them.
//
// Segments are freed oldest first. So every delete or truncation record outlives the records
// that it discards. If the log is mostly dead, the live records of the oldest segments are
// copied forward, which takes many rounds, and then these segments are freed.
//
// now forces a scan of the rows.
func (m *maintenance) recycleLog(now bool) error {
	// The scan is expensive: repeat it only when the log has grown.
	if !now && (m.copying != nil || !m.log.HasEnded(m.scanAt+m.scanned/m.compactionDivisors().scan, m.positions.floor.Load())) {
		return nil
	}
	old := m.log.Ended(m.positions.floor.Load())
	gen, live, err := m.liveSegments()
	if err != nil {
		return m.status.readError("scan rows", Key{}, err)
	}
	inheritLost(old[:m.damage.LogRepair.Count(old)], live)
	ended := old
	old = m.withoutBacklogs(old)
	n := slices.IndexFunc(old, func(g *segment.File) bool { return live[g.UseNum].count > 0 })
	if n < 0 {
		n = len(old)
	}
	m.scanAt, m.scanned = len(ended)-n+1, len(ended)-n
	if n > 0 {
		if !m.pins.isClear(gen) {
			m.scanAt = 0 // an older reader is open: retry in the next round
			return nil
		}
		if err := m.freeOldest(old[:n], live); err != nil {
			return err
		}
	}
	m.dead.Store(reclaimable(len(ended)-n, m.cfg, liveIn(ended[n:], live)))
	m.saveScan()
	m.forwardOldest(old[n:], live)
	return m.leaveDeadSegment(live)
}

// freeOldest frees segments that a scan found dead. It flushes the rows first, so that no row
// refers to a freed segment after a crash.
func (m *maintenance) freeOldest(dead []*segment.File, live map[uint64]liveness) error {
	if err := m.writeImages(dead[len(dead)-1].UseNum + 1); err != nil {
		return err
	}
	if err := m.flush(); err != nil {
		return err
	}
	m.noteCompaction()
	oldestLive := uint64(math.MaxUint64)
	for useNum := range live {
		oldestLive = min(oldestLive, useNum)
	}
	for range dead {
		if err := m.log.FreeOldest(oldestLive); err != nil {
			return err
		}
	}
	return nil
}

func (m *maintenance) noteCompaction() {
	now := m.cfg.Now()
	m.compactedAt.Store(&now)
}

// IsCompacting reports whether the store is freeing the space of dead records in its log. Its steps are up to flushEvery
// apart. It never waits for the disk.
func (s *Store) IsCompacting() bool {
	at := s.maintenance.compactedAt.Load()
	return at != nil && s.cfg.Now().Sub(*at) < flushEvery+time.Second
}

// scanFirst is the number of ended segments at which the rows are scanned for the first time.
const scanFirst = 8

// liveness is the number and size of the live records in a segment, and the size of their rows.
type liveness struct {
	count       int
	bytes, rows int64
}

func (l *liveness) add(o liveness) {
	l.count += o.count
	l.bytes += o.bytes
	l.rows += o.rows
}

// liveIn returns the sum of the live records in some segments.
func liveIn(segments []*segment.File, live map[uint64]liveness) (sum liveness) {
	for _, g := range segments {
		sum.add(live[g.UseNum])
	}
	return sum
}

// liveSegments counts the live records in each record segment, by use number. Readers of
// generation gen or older may use rows that the scan did not see. The scan also measures the
// replicas, and sets rowReserve and scanPauseEnd.
func (m *maintenance) liveSegments() (gen uint64, live map[uint64]liveness, err error) {
	start, sizes := time.Now(), m.beginSizeScan()
	snap := m.rows.Snapshot() // the one that readers get, so that no later reader sees older rows
	gen = m.pins.retire()
	live = map[uint64]liveness{}
	var all liveness
	err = m.scan(snap, []byte{keyReplica}, func(key, v []byte, useNum uint64, size int64) (bool, error) {
		l, record := live[useNum], liveness{count: 1, bytes: size, rows: int64(len(key) + len(v))}
		l.add(record)
		all.add(record)
		live[useNum] = l
		return true, sizes.add(key, v, size)
	})
	if err = errors.Join(err, snap.Close()); err == nil {
		m.sizes.last.Store(sizes.result())
		m.noteScan(all, time.Since(start))
	} else {
		m.scanPauseEnd = time.Now().Add(scanPauseFactor * time.Since(start))
	}
	return gen, live, err
}

func (m *maintenance) noteScan(all liveness, took time.Duration) {
	m.live, m.scanTook, m.scanPauseEnd = all, took, time.Now().Add(scanPauseFactor*took)
	m.free.rowReserve.Store(all.rowReserve(m.cfg, int64(m.rows.Metrics().DiskSpaceUsage())))
}
