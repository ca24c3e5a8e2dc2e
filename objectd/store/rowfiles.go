package store

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"

	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/storeerr"
)

const rowsDir = "rows"

// rowsSpace is enough for the files that the database begins with.
const rowsSpace = 1 << 20

// rowDB is the database of the rows, with its files. It outlasts the Pebble database, which a rebuild closes and replaces.
// That happens only while the store opens, so DB needs no lock. rowdb.go has the lookups.
type rowDB struct {
	// DB is nil while the rows are closed.
	*rows.DB
	cfg       *Config
	dir       *directory.Dir
	status    *status
	positions *positions
	encoder   rowEncoder
	// segs is set before the rows are first opened.
	segs *segment.Dir
	// flushed and makeRoom are as in rows.Config.
	flushed  func()
	makeRoom func() (bool, error)
	// notRebuilt is why Open could not rebuild damaged rows and uses them as they are. It is nil otherwise.
	notRebuilt error
}

// open opens the database in dir. To create one on a full disk, it first gives up a free segment.
func (db *rowDB) open(dir string) error {
	cfg := db.cfg
	var cache *pebble.Cache
	if cfg.Cache != nil {
		cache = cfg.Cache.c
	}
	u, err := db.dir.Usage()
	if err == nil && !cfg.readOnly && u.Total > 0 && u.Available < rowsSpace && !db.hasFiles(dir) {
		if _, err := db.segs.RemoveFree(); err != nil {
			return err
		}
	}
	db.DB, err = rows.Open(dir, rows.Config{
		FS: db.dir.FS, MemTableBytes: cfg.MemTableBytes, OpenFiles: cfg.OpenFiles / 2, Cache: cache,
		ReserveBytes: cfg.reserve(u), ReadOnly: cfg.readOnly && dir != db.dir.Join(previewDir), NoCompactions: cfg.noCompactions,
		Position: db.positions.replayPosition, Flushed: db.flushed, MakeRoom: db.makeRoom,
		Closing: db.status.closingSoon, Failure: db.status.Failure, Logger: cfg.Logger,
	})
	return err
}

func (db *rowDB) isOpen() bool { return db.DB != nil }

// close closes the database. It can then be opened again.
func (db *rowDB) close() error {
	opened := db.DB
	db.DB = nil
	return opened.Close()
}

// hasFiles reports whether a directory is known to have files.
func (db *rowDB) hasFiles(dir string) bool {
	names, err := db.dir.FS.List(dir)
	return err == nil && len(names) > 0
}

// updateFloor updates floor to the durable position of the rows.
func (db *rowDB) updateFloor() error {
	pos, err := db.ReadPosition(true)
	if err != nil {
		return db.status.readError("read position", Key{}, err)
	}
	if pos > db.positions.floor.Load() {
		db.positions.floor.Store(pos)
	}
	return nil
}

// makeDurable makes all applied changes durable, and advances the floor. It first updates the replay position, because the
// position in the last batch still counts the entry of that batch as pending. Calls must not overlap.
func (db *rowDB) makeDurable() error {
	b := db.NewBatch()
	err := db.Commit(b, nil)
	if err = errors.Join(err, b.Close()); err != nil {
		return err
	}
	if err := db.Flush(); err != nil {
		return err
	}
	return db.updateFloor()
}

// areFew reports whether a scan of all rows takes only a fraction of a second.
func (db *rowDB) areFew() bool { return db.Metrics().DiskSpaceUsage() < db.cfg.fewRows }

func (db *rowDB) verifyTables() error {
	numbers, err := db.Tables()
	if err != nil {
		return err
	}
	for _, n := range numbers {
		if _, err := db.VerifyTable(db.dir.Join(rowsDir), n); err != nil {
			return err
		}
	}
	return nil
}

// verifyClosed verifies the tables in the store's own directory. Pebble fails the store at the first damage that a read meets,
// so that must be known beforehand.
func (db *rowDB) verifyClosed() error {
	if err := db.open(db.dir.Join(rowsDir)); err != nil {
		return err
	}
	if err := db.verifyTables(); err != nil {
		return err
	}
	return db.close()
}

// lastReflected returns the last record that the closed rows in dir reflect, or 0 if they are too damaged to tell. Their
// damage does not fail the store.
func (db *rowDB) lastReflected(dir string) uint64 {
	old, err := rows.Open(dir, rows.Config{
		FS: db.dir.FS, MemTableBytes: db.cfg.MemTableBytes, OpenFiles: db.cfg.OpenFiles / 2, ReadOnly: true,
		Failure: storeerr.NewFailure(dir, func(*Error) {}), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return 0
	}
	defer old.Close()
	pos, _ := old.ReadPosition(false) // both are 0 after an error
	rebuilt, _ := old.ReadRebuilt()
	return max(pos, rebuilt, 1) - 1
}

// damagedRowsFile exists once damage was found in the rows. The next Open rebuilds them.
const damagedRowsFile = "rows.damaged"

// markDamaged creates damagedRowsFile if err is damage that Pebble found. Open may not notice it: it
// reads few of the rows. It first saves the end of the log, which damaged or missing rows no longer prove.
func (db *rowDB) markDamaged(err error) {
	if !IsRebuilt(err) || db.cfg.readOnly {
		return
	}
	db.dir.SaveLogEnd(db.positions.completed.Load())
	if !areRowsDamaged(err) {
		return
	}
	if err := db.dir.WriteFile(damagedRowsFile, nil); err != nil {
		db.cfg.Logger.Error("failed to record that the rows are damaged", slog.Any("err", err))
	}
}

// explain returns the error for OnFail. IsRebuilt must not report true for it if the next start cannot rebuild
// the rows either.
func (db *rowDB) explain(err *Error) error {
	if db.notRebuilt == nil || !IsRebuilt(err) {
		return err
	}
	return fmt.Errorf("%w; the rows are damaged too: %v", db.notRebuilt, err)
}
