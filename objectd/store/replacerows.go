package store

import (
	"errors"
	"io/fs"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"

	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
)

// rowRecovery opens the rows at a start. It rebuilds them if the log cannot be replayed on top of them.
type rowRecovery struct {
	cfg    *Config
	dir    *directory.Dir
	rows   *rowDB
	segs   *segment.Dir
	log    *wal.Log
	damage *damage.Tracker
}

// openOrRebuild opens the rows. It rebuilds them from the log if they are missing, corrupt,
// or older than the newest position that a segment header records as durable. Rebuilt rows may have a
// lower position and still reflect the same records, except for pending entries.
func (rr *rowRecovery) openOrRebuild() error {
	dir := rr.dir.Join(rowsDir)
	found, err := rr.dir.Has(rowsDir)
	if err != nil {
		return err
	}
	first, floor := rr.log.First(), rr.segs.Floor()
	damaged, err := rr.dir.Has(damagedRowsFile)
	if err != nil {
		return err
	}
	if damaged {
		replaced, err := rr.replaceDamaged(dir)
		if replaced || err != nil {
			return err
		}
	}
	if !found && max(first, floor) > 1 {
		rr.cfg.Logger.Warn("rows are missing; rebuilding them from the log")
		return rr.rebuild(dir)
	}
	err = rr.rows.open(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, pebble.ErrDBNotPristine) || IsRebuilt(err) {
		// A crash can cause this while Pebble creates its first manifest, or while
		// a rebuild removes the old rows.
		rr.cfg.Logger.Warn("cannot open the rows; rebuilding them from the log", slog.Any("err", err))
		if pebble.IsCorruptionError(err) {
			rr.damage.Reads.Add()
		}
		return rr.rebuild(dir)
	}
	if err != nil {
		return err
	}
	pos, err := rr.rows.ReadPosition(false)
	if err != nil {
		return err
	}
	rebuilt, err := rr.rows.ReadRebuilt()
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
	rr.cfg.Logger.Warn("rows are out of date; rebuilding them from the log", slog.Uint64("position", pos), slog.Uint64("floor", max(first, floor)))
	if err := rr.rows.close(); err != nil {
		return err
	}
	return rr.rebuild(dir)
}

// replaceDamaged rebuilds rows that are known to be damaged. If the log is damaged too, it keeps them: only some
// reads need the damaged part. It reports whether it has replaced them.
func (rr *rowRecovery) replaceDamaged(dir string) (replaced bool, err error) {
	rr.cfg.Logger.Warn("rows were damaged; rebuilding them from the log")
	rr.damage.Reads.Add()
	err = rr.rebuild(dir)
	if err == nil {
		return true, rr.dir.FS.RemoveAll(rr.dir.Join(damagedRowsFile))
	}
	if !errors.Is(err, ErrDamaged) {
		return false, err
	}
	rr.cfg.Logger.Error("cannot rebuild the damaged rows, because the log is damaged too; using them as they are", slog.Any("err", err))
	rr.rows.notRebuilt = err
	return false, nil
}

// rebuild replaces the rows in dir. If it fails, the old rows are still there. A crash during the rebuild
// leaves the old rows or none. The next Open then rebuilds them again.
func (rr *rowRecovery) rebuild(dir string) error {
	if rr.segs.LacksBeginning() { // the replicas would lack rows without knowing it
		return &Error{Kind: ErrDamaged, Op: "rebuild rows", Detail: "the oldest segment files of the log are missing"}
	}
	end, err := rr.dir.LogEnd()
	if err != nil {
		return err
	}
	rb := newRebuilder(rr.rows, rr.cfg.DecodeRows, rr.log.First(), rr.log.Replay)
	rb.durable = max(end, rr.rows.lastReflected(dir))
	return rr.rows.replace(rb, dir)
}

// replace replaces the rows in dir by those that rb builds, and opens them.
func (db *rowDB) replace(rb *rebuilder, dir string) error {
	tmp := dir + ".tmp"
	if err := db.build(rb, tmp); err != nil {
		return err
	}
	if err := db.dir.FS.RemoveAll(dir); err != nil {
		return err
	}
	if err := db.dir.FS.Rename(tmp, dir); err != nil {
		return err
	}
	if err := db.dir.FS.SyncDir(db.dir.Path); err != nil {
		return err
	}
	if err := db.open(dir); err != nil {
		return err
	}
	db.cfg.Logger.Info("rows rebuilt", slog.Int("replicas", len(rb.replicas)), slog.Uint64("records", rb.last))
	return nil
}

// build builds new rows in dir. If it fails, it removes them, because they may fill the disk.
func (db *rowDB) build(rb *rebuilder, dir string) error {
	err := db.dir.FS.RemoveAll(dir)
	if err != nil {
		return err
	}
	if err := db.open(dir); err != nil {
		return err
	}
	if err = rb.run(); err == nil {
		err = db.Flush()
	}
	if err == nil || db.status.Err() == nil {
		err = errors.Join(err, db.close())
	}
	if err != nil && db.status.Err() == nil { // otherwise Pebble may still write to dir
		err = errors.Join(err, db.dir.FS.RemoveAll(dir))
	}
	return err
}
