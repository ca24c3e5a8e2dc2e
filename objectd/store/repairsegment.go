package store

import (
	"cmp"
	"slices"
	"time"

	"catena/objectd/store/internal/segment"
)

// The rows have everything that the log has, except for large payloads. So compaction repairs a damaged record segment: it
// writes the live records again and frees the segment. Segments are freed oldest first, so it also copies all older ones.

// repairStallTimeout is how long a repair of the log may pause. Compaction retries an unreadable payload after rereadAfter.
const repairStallTimeout = 10 * rereadAfter

// isLogRepairAdvancing reports whether a repair of the log is under way and has not stalled.
func (m *maintenance) isLogRepairAdvancing(now time.Time) bool {
	isRecent := func(t *time.Time) bool { return t != nil && now.Sub(*t) < repairStallTimeout }
	return m.damage.LogRepair.IsActive() && (isRecent(m.damage.LogRepair.BeganAt()) || isRecent(m.compactedAt.Load()))
}

// RepairSegment repairs a use of a segment, unless that has ended. It writes both headers again before it returns. If
// hasDamagedRecords is set, compaction replaces the segment in the background: see IsRepairingLog.
func (s *Store) RepairSegment(fileNum uint32, useNum uint64, hasDamagedRecords bool) error {
	if err := s.status.usable(); err != nil {
		return err
	}
	kind, err := s.segs.RewriteHeader(fileNum, useNum)
	if err != nil {
		return s.status.Fail("repair segment header", err)
	}
	if kind == segment.Record && hasDamagedRecords {
		s.damage.RepairLog(useNum)
	}
	return nil
}

// IsRepairingLog reports whether the log has a segment that is known to be damaged. It never waits for the disk.
func (s *Store) IsRepairingLog() bool { return s.damage.LogRepair.IsActive() }

// prepareRepair ends a damaged segment and flushes the rows, so that no replay needs it. It reports whether compaction
// can proceed. A pending entry or a full disk may delay that for long, so it tries again only if retry is set.
func (m *maintenance) prepareRepair(retry bool) (bool, error) {
	if !m.damage.LogRepair.IsActive() || m.copying != nil || !m.damage.LogRepair.TakeNew() && !retry {
		return false, nil
	}
	err := m.rotatePast(m.damage.LogRepair.Until())
	return m.damage.LogRepair.Count(m.log.Ended(m.positions.floor.Load())) > 0, err
}

// rotatePast ends the active segment if it has at most this use number, and flushes the rows.
func (m *maintenance) rotatePast(useNum uint64) error {
	if !m.log.WaitingForSpace() && m.log.RotatePast(useNum) {
		if err := m.appender.putCopies([]Record{emptyRecord()}); err != nil {
			return err
		}
	}
	return m.flush()
}

// emptyRecord returns a record without effect.
func emptyRecord() Record { return Record{content: &dropQuarantineRecord{}} }

// inheritLost counts the live records of lost segments for the next one in old, so that they are copied before that is freed.
func inheritLost(old []*segment.File, live map[uint64]liveness) {
	for useNum, lost := range live {
		if i, found := slices.BinarySearchFunc(old, useNum, func(g *segment.File, useNum uint64) int { return cmp.Compare(g.UseNum, useNum) }); !found && i < len(old) {
			sum := live[old[i].UseNum]
			sum.add(lost)
			live[old[i].UseNum] = sum
		}
	}
}
