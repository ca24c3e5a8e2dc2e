package store

import (
	"errors"
	"log/slog"

	"catena/objectd/store/internal/logend"
	"catena/objectd/vfs"
)

// damagedRowsFile exists once damage was found in the rows. The next Open rebuilds them.
const damagedRowsFile = "rows.damaged"

// markDamagedRows creates damagedRowsFile if err is damage that Pebble found. Open may not notice it: it
// reads few of the rows. It first saves the end of the log, which damaged or missing rows no longer prove.
func (s *Store) markDamagedRows(err error) {
	if !IsRebuilt(err) || s.cfg.readOnly {
		return
	}
	s.saveLogEnd()
	if !areRowsDamaged(err) {
		return
	}
	if err := vfs.WriteFile(s.cfg.FS, s.cfg.Dir, damagedRowsFile, nil); err != nil {
		s.cfg.Logger.Error("failed to record that the rows are damaged", slog.Any("err", err))
	}
}

// rebuild replaces the rows in dir. If it fails, the old rows are still there. A crash during the rebuild
// leaves the old rows or none. The next Open then rebuilds them again.
func (s *Store) rebuild(dir string) error {
	if s.segs.LacksBeginning() { // the replicas would lack rows without knowing it
		return &Error{Kind: ErrDamaged, Op: "rebuild rows", Detail: "the oldest segment files of the log are missing"}
	}
	end, err := logend.Read(s.cfg.FS, s.cfg.Dir)
	if err != nil {
		return err
	}
	rb := newRebuilder(s, s.log.First(), s.log.Replay)
	rb.durable = max(end, s.lastReflected(dir))
	return s.replaceRows(rb, dir)
}

// replaceRows replaces the rows in dir by those that rb builds, and opens them.
func (s *Store) replaceRows(rb *rebuilder, dir string) error {
	tmp := dir + ".tmp"
	if err := s.build(rb, tmp); err != nil {
		return err
	}
	if err := s.cfg.FS.RemoveAll(dir); err != nil {
		return err
	}
	if err := s.cfg.FS.Rename(tmp, dir); err != nil {
		return err
	}
	if err := s.cfg.FS.SyncDir(s.cfg.Dir); err != nil {
		return err
	}
	var err error
	if s.rows, err = s.openRows(dir); err != nil {
		return err
	}
	s.cfg.Logger.Info("rows rebuilt", slog.Int("replicas", len(rb.replicas)), slog.Uint64("records", rb.last))
	return nil
}

// build builds new rows in dir. If it fails, it removes them, because they may fill the disk.
func (s *Store) build(rb *rebuilder, dir string) error {
	err := s.cfg.FS.RemoveAll(dir)
	if err != nil {
		return err
	}
	if s.rows, err = s.openRows(dir); err != nil {
		return err
	}
	if err = rb.run(); err == nil {
		err = s.rows.Flush()
	}
	if err == nil || s.Failed() == nil {
		err = errors.Join(err, s.closeRows())
	}
	if err != nil && s.Failed() == nil { // otherwise Pebble may still write to dir
		err = errors.Join(err, s.cfg.FS.RemoveAll(dir))
	}
	return err
}
