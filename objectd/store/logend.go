package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strconv"

	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// A log without its newest records can look complete. If this store were the last one to fail, the others would be filled
// from it. This file keeps the evidence of how long the log was.

// logEndFile holds the number of the last durable record as decimal text, after the store lost a segment or its rows.
const logEndFile = "log.end"

// readLogEnd returns the number in logEndFile, or 0 if the file does not exist.
func (s *Store) readLogEnd() (uint64, error) {
	b, err := vfs.ReadFile(s.cfg.FS, vfs.Join(s.cfg.Dir, logEndFile), 64)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	end, err := strconv.ParseUint(string(b), 10, 64)
	if err != nil {
		return 0, &Error{Kind: ErrDamaged, Op: "read " + logEndFile, Err: err}
	}
	return end, nil
}

// saveLogEnd writes logEndFile. It never lowers the number, because Open may fail before it has read the whole log.
func (s *Store) saveLogEnd() {
	end := s.completed.Load()
	if saved, _ := s.readLogEnd(); saved >= end { // 0 after an error
		return
	}
	if err := vfs.WriteFile(s.cfg.FS, s.cfg.Dir, logEndFile, strconv.AppendUint(nil, end, 10)); err != nil {
		s.cfg.Logger.Error("failed to record the end of the log", slog.Any("err", err))
	}
}

// checkLogEnd returns an error if the log ends before the record in logEndFile. Otherwise it removes the file.
func (s *Store) checkLogEnd(last uint64) error {
	end, err := s.readLogEnd()
	if err != nil || end == 0 {
		return err
	}
	if last < end {
		return truncatedLogError(last, end)
	}
	return s.cfg.FS.Remove(vfs.Join(s.cfg.Dir, logEndFile))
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
