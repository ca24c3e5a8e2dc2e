package store

import (
	"errors"
	"log/slog"
)

// rebuild replaces the rows in dir. If it fails, the old rows are still there. A crash during the rebuild
// leaves the old rows or none. The next Open then rebuilds them again.
func (s *Store) rebuild(dir string) error {
	if s.segs.LacksBeginning() { // the replicas would lack rows without knowing it
		return &Error{Kind: ErrDamaged, Op: "rebuild rows", Detail: "the oldest segment files of the log are missing"}
	}
	end, err := s.dir.LogEnd()
	if err != nil {
		return err
	}
	rb := newRebuilder(s, s.log.First(), s.log.Replay)
	rb.durable = max(end, s.rows.lastReflected(dir))
	return s.replaceRows(rb, dir)
}

// replaceRows replaces the rows in dir by those that rb builds, and opens them.
func (s *Store) replaceRows(rb *rebuilder, dir string) error {
	tmp := dir + ".tmp"
	if err := s.build(rb, tmp); err != nil {
		return err
	}
	if err := s.dir.FS.RemoveAll(dir); err != nil {
		return err
	}
	if err := s.dir.FS.Rename(tmp, dir); err != nil {
		return err
	}
	if err := s.dir.FS.SyncDir(s.dir.Path); err != nil {
		return err
	}
	if err := s.rows.open(dir); err != nil {
		return err
	}
	s.cfg.Logger.Info("rows rebuilt", slog.Int("replicas", len(rb.replicas)), slog.Uint64("records", rb.last))
	return nil
}

// build builds new rows in dir. If it fails, it removes them, because they may fill the disk.
func (s *Store) build(rb *rebuilder, dir string) error {
	err := s.dir.FS.RemoveAll(dir)
	if err != nil {
		return err
	}
	if err := s.rows.open(dir); err != nil {
		return err
	}
	if err = rb.run(); err == nil {
		err = s.rows.Flush()
	}
	if err == nil || s.Failed() == nil {
		err = errors.Join(err, s.rows.close())
	}
	if err != nil && s.Failed() == nil { // otherwise Pebble may still write to dir
		err = errors.Join(err, s.dir.FS.RemoveAll(dir))
	}
	return err
}
