package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"

	"catena/objectd/store/internal/logend"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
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
	if err := s.openOrRebuild(); err != nil {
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

// openLog opens the log, and adds the parts that write to it. synced is a record that is known to have been durable, or 0.
func (s *Store) openLog(synced uint64) (err error) {
	m := s.metrics
	cfg := wal.Config{
		Segments: s.segs, Synced: synced, ReadOnly: s.cfg.readOnly, Publish: s.publisher.publish, RowReserve: s.free.rowReserve.Load,
		Wake: s.wake.kick, Abandoned: s.replicas.wakeAll, Skipped: s.damage.ReportSkipped,
		Closing: s.status.closingSoon, Failure: s.status.Failure, Logger: s.cfg.Logger, Now: s.cfg.Now,
		Metrics: wal.Metrics{Records: m.records, Batches: m.batches, Bytes: m.logBytes, SyncSeconds: m.syncSeconds, CommitSeconds: m.commitSeconds},
	}
	if s.cfg.readOnly {
		cfg.Skipped = func(*segment.File) {} // nothing can be repaired
	}
	if s.log, err = wal.Open(cfg); err != nil {
		return err
	}
	s.free.segs, s.free.log = s.segs, s.log
	s.appender = &appender{log: s.log, replicas: s.replicas, status: s.status, maxRecord: wal.MaxRecord(s.cfg.SegmentSize)}
	s.splitter = &splitter{cfg: &s.cfg, dir: s.dir, appender: s.appender, replicas: s.replicas, rows: s.rows, free: s.free}
	return nil
}

// openOrRebuild opens the rows. It rebuilds them from the log if they are missing, corrupt,
// or older than the newest position that a segment header records as durable. Rebuilt rows may have a
// lower position and still reflect the same records, except for pending entries.
func (s *Store) openOrRebuild() error {
	dir := s.dir.Join(rowsDir)
	found, err := s.dir.Has(rowsDir)
	if err != nil {
		return err
	}
	first, floor := s.log.First(), s.segs.Floor()
	damaged, err := s.dir.Has(damagedRowsFile)
	if err != nil {
		return err
	}
	if damaged {
		if replaced, err := s.replaceDamaged(dir); replaced || err != nil {
			return err
		}
	}
	if !found && max(first, floor) > 1 {
		s.cfg.Logger.Warn("rows are missing; rebuilding them from the log")
		return s.rebuild(dir)
	}
	err = s.rows.open(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, pebble.ErrDBNotPristine) || IsRebuilt(err) {
		// A crash can cause this while Pebble creates its first manifest, or while
		// a rebuild removes the old rows.
		s.cfg.Logger.Warn("cannot open the rows; rebuilding them from the log", slog.Any("err", err))
		if pebble.IsCorruptionError(err) {
			s.damage.Reads.Add()
		}
		return s.rebuild(dir)
	}
	if err != nil {
		return err
	}
	pos, err := s.rows.ReadPosition(false)
	if err != nil {
		return err
	}
	rebuilt, err := s.rows.ReadRebuilt()
	if err != nil {
		return err
	}
	if max(pos, 1) >= first && max(pos, rebuilt, 1) >= floor {
		return nil
	}
	// In earlier releases, a crash could lose the marker file that names Pebble's manifest.
	// Pebble then starts with an empty database. Or somebody restored an older copy. The
	// log cannot be replayed on top of such rows: they may refer to segments that were
	// freed, and records that they lack may have been freed too.
	s.cfg.Logger.Warn("rows are out of date; rebuilding them from the log", slog.Uint64("position", pos), slog.Uint64("floor", max(first, floor)))
	if err := s.rows.close(); err != nil {
		return err
	}
	return s.rebuild(dir)
}

// replaceDamaged rebuilds rows that are known to be damaged. If the log is damaged too, it keeps them: only some
// reads need the damaged part. It reports whether it has replaced them.
func (s *Store) replaceDamaged(dir string) (replaced bool, err error) {
	s.cfg.Logger.Warn("rows were damaged; rebuilding them from the log")
	s.damage.Reads.Add()
	err = s.rebuild(dir)
	if err == nil {
		return true, s.dir.FS.RemoveAll(s.dir.Join(damagedRowsFile))
	}
	if !errors.Is(err, ErrDamaged) {
		return false, err
	}
	s.cfg.Logger.Error("cannot rebuild the damaged rows, because the log is damaged too; using them as they are", slog.Any("err", err))
	s.rows.notRebuilt = err
	return false, nil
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
