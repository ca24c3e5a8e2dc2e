package store

import (
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// The rows have everything that the log has, except for large payloads. So compaction repairs a damaged record segment: it
// writes the live records again and frees the segment. Segments are freed oldest first, so it also copies all older ones.

// damagedLogFile holds logRepair.until as decimal text. It does not exist while that is 0.
const damagedLogFile = "log.damaged"

// logRepair is the state of the repair of the log.
type logRepair struct {
	mu sync.Mutex // serializes changes of until and its file
	// until is the incarnation of the newest damaged record segment, or 0.
	until atomic.Uint64
	// isNew is set until a round of maintenance has seen until.
	isNew atomic.Bool
	// beganAt is when until was set.
	beganAt atomic.Pointer[time.Time]
}

// loadLogRepair reads damagedLogFile. If it is unreadable, it repairs the whole log. The file has no checksum, so
// its number must not cover segments that do not exist yet.
func (s *Store) loadLogRepair() {
	b, err := vfs.ReadFile(s.cfg.FS, vfs.Join(s.cfg.Dir, damagedLogFile), 64)
	until, _ := strconv.ParseUint(string(b), 10, 64)
	if errors.Is(err, vfs.ErrIO) || errors.Is(err, vfs.ErrTooLong) {
		until = s.segs.Newest()
	}
	s.logRepair.begin(min(until, s.segs.Newest()), s.opened)
}

func (r *logRepair) begin(until uint64, now time.Time) {
	r.beganAt.Store(&now)
	r.until.Store(until)
	r.isNew.Store(true)
}

// repairStallTimeout is how long a repair of the log may pause. Compaction retries an unreadable payload after rereadAfter.
const repairStallTimeout = 10 * rereadAfter

// isLogRepairAdvancing reports whether a repair of the log is under way and has not stalled.
func (s *Store) isLogRepairAdvancing(now time.Time) bool {
	isRecent := func(t *time.Time) bool { return t != nil && now.Sub(*t) < repairStallTimeout }
	return s.IsRepairingLog() && (isRecent(s.logRepair.beganAt.Load()) || isRecent(s.maintenance.compactedAt.Load()))
}

// RepairSegment repairs a use of a segment, unless that has ended. It writes both headers again before it returns. If
// hasDamagedRecords is set, compaction replaces the segment in the background: see IsRepairingLog.
func (s *Store) RepairSegment(slot uint32, inc uint64, hasDamagedRecords bool) error {
	if err := s.usable(); err != nil {
		return err
	}
	kind, err := s.segs.RewriteHeader(slot, inc)
	if err != nil {
		return s.failure.Fail("repair segment header", err)
	}
	if kind == segment.Record && hasDamagedRecords {
		s.markDamagedLog(inc)
	}
	return nil
}

// IsRepairingLog reports whether the log has a segment that is known to be damaged. It never waits for the disk.
func (s *Store) IsRepairingLog() bool { return s.logRepair.until.Load() != 0 }

// markDamagedLog makes maintenance compact the log up to the segment with this incarnation.
func (s *Store) markDamagedLog(inc uint64) {
	if err := s.beginLogRepair(inc); err != nil {
		s.cfg.Logger.Error("failed to record that the log is damaged", slog.Any("err", err))
	}
}

// beginLogRepair is like markDamagedLog, but returns an error if the next Open may not continue the repair.
func (s *Store) beginLogRepair(inc uint64) error {
	r := &s.logRepair
	r.mu.Lock()
	defer r.mu.Unlock()
	if inc <= r.until.Load() {
		return nil
	}
	r.begin(inc, s.cfg.Now())
	s.maintenance.kick()
	return vfs.WriteFile(s.cfg.FS, s.cfg.Dir, damagedLogFile, strconv.AppendUint(nil, inc, 10))
}

// reportSkipped handles damage that the replay could skip. Several replays may skip the same.
func (s *Store) reportSkipped(g *segment.File) {
	if g.Inc <= s.logRepair.until.Load() {
		return
	}
	s.cfg.Logger.Warn("log is damaged, but no record is lost; compaction repairs it", slog.String("file", segment.Name(g.Slot)))
	s.countDamagedRead()
	s.markDamagedLog(g.Inc)
}

// prepareRepair ends a damaged segment and flushes the rows, so that no replay needs it. It reports whether compaction
// can proceed. A pending entry or a full disk may delay that for long, so it tries again only if retry is set.
func (m *maintenance) prepareRepair(retry bool) (bool, error) {
	s := m.s
	if !s.IsRepairingLog() || m.copying != nil || !s.logRepair.isNew.Swap(false) && !retry {
		return false, nil
	}
	if !s.WaitingForSpace() && s.log.RotatePast(s.logRepair.until.Load()) {
		if err := s.putCopies([]Record{emptyRecord()}); err != nil {
			return false, err
		}
	}
	err := m.flush()
	return s.countToRepair(s.log.Ended(s.floor.Load())) > 0, err
}

// emptyRecord returns a record without effect.
func emptyRecord() Record { return Record{content: &dropQuarantineRecord{}} }

// countToRepair returns how many of the oldest segments the repair must free.
func (s *Store) countToRepair(old []*segment.File) (n int) {
	for n < len(old) && old[n].Inc <= s.logRepair.until.Load() {
		n++
	}
	return n
}

// inheritLost counts the live records of lost segments for the next one in old, so that they are copied before that is freed.
func inheritLost(old []*segment.File, live map[uint64]liveness) {
	for inc, lost := range live {
		if i := slices.IndexFunc(old, func(g *segment.File) bool { return g.Inc >= inc }); i >= 0 && old[i].Inc != inc {
			sum := live[old[i].Inc]
			sum.add(lost)
			live[old[i].Inc] = sum
		}
	}
}

// finishRepair ends the repair once all damaged segments are freed.
func (m *maintenance) finishRepair() {
	s := m.s
	s.logRepair.mu.Lock()
	defer s.logRepair.mu.Unlock()
	if !s.IsRepairingLog() || s.countToRepair(s.segs.ByKind(segment.Record)) > 0 {
		return
	}
	s.logRepair.until.Store(0)
	_ = s.cfg.FS.Remove(vfs.Join(s.cfg.Dir, damagedLogFile)) // an outdated file has no effect
	s.cfg.Logger.Info("log repaired")
}
