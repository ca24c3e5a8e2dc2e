package store

import (
	"fmt"
	"log/slog"
	"time"

	"catena/chain/transport/ticks"
	"catena/objectd/store/internal/logend"
	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// saveLogEndEvery limits the age of the records whose loss looks like a torn write after a crash.
const saveLogEndEvery = 5 * time.Second

// trackLogEnd saves the end of the log after it has grown, until the store fails or quit is closed.
func (m *maintenance) trackLogEnd(quit <-chan struct{}) {
	var saved uint64
	for {
		select {
		case <-ticks.Next(saveLogEndEvery):
			if end := m.s.completed.Load(); end > saved && m.s.saveLogEnd() {
				saved = end
			}
		case <-m.s.failure.Done():
			return
		case <-quit:
			return
		}
	}
}

// saveLogEnd moves the marker to the last durable record, and reports whether it has succeeded. An error does not fail the
// store, because an older marker is still true.
func (s *Store) saveLogEnd() bool {
	err := logend.Advance(s.cfg.FS, s.cfg.Dir, s.completed.Load())
	if err != nil {
		s.cfg.Logger.Warn("failed to record the end of the log", slog.Any("err", err))
	}
	return err == nil
}

// checkLogEnd returns an error if the log ends before the durable record end. Otherwise it removes logend.File.
func (s *Store) checkLogEnd(last, end uint64) error {
	if last < end {
		return truncatedLogError(last, end)
	}
	return s.cfg.FS.RemoveAll(vfs.Join(s.cfg.Dir, logend.File))
}

func truncatedLogError(last, durable uint64) error {
	return &Error{Kind: ErrDamaged, Op: "open", Detail: fmt.Sprintf("log ends at record %d, but record %d was durable", last, durable)}
}

// lastReflected returns the last record that the closed rows in dir reflect, or 0 if they are too damaged to tell. Their
// damage does not fail the store.
func (s *Store) lastReflected(dir string) uint64 {
	db, err := rows.Open(dir, rows.Config{
		FS: s.cfg.FS, MemTableBytes: s.cfg.MemTableBytes, OpenFiles: s.cfg.OpenFiles / 2, ReadOnly: true,
		Failure: storeerr.NewFailure(dir, func(*Error) {}), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return 0
	}
	defer db.Close()
	pos, _ := db.ReadPosition(false) // both are 0 after an error
	rebuilt, _ := db.ReadRebuilt()
	return max(pos, rebuilt, 1) - 1
}
