package store

import (
	"fmt"

	"catena/objectd/store/internal/logend"
)

// recover restores the state of the store from its log. It makes the log durable, opens or
// rebuilds the rows, replays the records that the rows do not reflect, ends the last
// segment, and loads the counts of the chunks.
func (s *Store) recover() error {
	s.positions.floor.Store(s.segs.Floor())
	synced, err := s.dir.LogEnd()
	if err != nil {
		return err
	}
	if err := s.openLog(synced); err != nil {
		return err
	}
	recovery := rowRecovery{cfg: &s.cfg, dir: s.dir, rows: s.rows, segs: s.segs, log: s.log, damage: s.damage}
	if err := recovery.openOrRebuild(); err != nil {
		return err
	}
	if err := s.rows.ResumeCounts(); err != nil {
		return err
	}
	if err := s.replicas.load(s.rows); err != nil {
		return err
	}
	s.replicas.indexShares()
	last, err := s.publisher.replay(s.log, s.cfg.RetainBytes)
	if err != nil {
		return err
	}
	if last < synced {
		return truncatedLogError(last, synced)
	}
	if err := s.dir.FS.RemoveAll(s.dir.Join(logend.File)); err != nil {
		return err
	}
	if err := s.log.Finish(last); err != nil {
		return err
	}
	s.damage.ReportLogGap(s.segs)
	s.damage.ReportRewrittenHeaders(s.segs)
	s.positions.completed.Store(last)
	s.positions.publishing.Store(last)
	s.positions.replayed = last
	durable, err := s.rows.ReadPosition(true)
	if err != nil {
		return err
	}
	s.positions.floor.Store(max(durable, 1))
	if err := s.loadChunks(); err != nil {
		return err
	}
	return s.collectRecovered()
}

// collectRecovered prepares the result of Replicas.
func (s *Store) collectRecovered() error {
	s.replicas.trimRetained(s.cfg.RetainBytes)
	for _, r := range s.replicas.list() {
		damaged, err := s.segReader.findDamagedRows(r)
		if err != nil {
			return err
		}
		f := Recovered{Key: r.key, Kind: r.kind, Applied: r.applied, Range: s.storedRange(r.key), DamagedRows: damaged}
		f.State, f.Salvaged = cutSalvageMark(r.state)
		for _, p := range r.pending {
			f.Entries = append(f.Entries, p.entry)
			if p.damaged {
				s.damage.Reads.Add()
				f.DamagedEntries = append(f.DamagedEntries, p.entry.Seq)
				f.Err = &Error{Kind: ErrDamaged, Op: "replay", Key: r.key, Detail: fmt.Sprintf("bad checksum of the payload of entry %d", p.entry.Seq)}
			}
		}
		for _, p := range r.retained {
			f.Retained = append(f.Retained, p.entry)
		}
		// There must be no gap between Retained and Entries.
		if n := len(f.Retained); n > 0 && f.Retained[n-1].Seq != r.applied.Seq {
			f.Retained = nil
		}
		r.retained = nil
		s.found = append(s.found, f)
	}
	return nil
}
