package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"catena/chain/transport/ticks"
	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// A log without its newest records can look complete. If this store were the last one to fail, the others would be filled
// from it. This file keeps the evidence of how long the log was.

const (
	// endMarkerPrefix begins the name of an empty file. The number of a durable record follows. The number is in the name,
	// because a rename is atomic and needs no data block on a full disk.
	endMarkerPrefix = "log.end-"
	// logEndFile holds such a number as decimal text. Only earlier releases write it, when a store fails.
	logEndFile = "log.end"
	// saveLogEndEvery limits the age of the records whose loss looks like a torn write after a crash.
	saveLogEndEvery = 5 * time.Second
)

// readLogEnd returns the number of the last record that is known to have been durable, or 0. If only logEndFile is
// damaged, it returns both a number and an error.
func (s *Store) readLogEnd() (uint64, error) {
	marked, err := s.readEndMarker()
	if err != nil {
		return 0, err
	}
	end, err := s.readLogEndFile()
	return max(marked, end), err
}

// readEndMarker returns the highest number of a marker, or 0 if there is none.
func (s *Store) readEndMarker() (end uint64, err error) {
	names, err := s.cfg.FS.List(s.cfg.Dir)
	for _, name := range names {
		number, isMarker := strings.CutPrefix(name, endMarkerPrefix)
		if n, err := strconv.ParseUint(number, 10, 64); isMarker && err == nil {
			end = max(end, n)
		}
	}
	return end, err
}

func (s *Store) endMarkerPath(end uint64) string {
	return vfs.Join(s.cfg.Dir, endMarkerPrefix+strconv.FormatUint(end, 10))
}

// readLogEndFile returns the number in logEndFile, or 0 if the file does not exist.
func (s *Store) readLogEndFile() (uint64, error) {
	b, err := vfs.ReadFile(s.cfg.FS, vfs.Join(s.cfg.Dir, logEndFile), 64)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil && !errors.Is(err, vfs.ErrTooLong) { // that is damage, like any other text
		return 0, err
	}
	end, err := strconv.ParseUint(string(b), 10, 64)
	if err != nil {
		return 0, &Error{Kind: ErrDamaged, Op: "read " + logEndFile, Err: err}
	}
	return end, nil
}

// trackLogEnd saves the end of the log after it has grown, until the store fails or quit is closed.
func (s *Store) trackLogEnd(quit <-chan struct{}) {
	var saved uint64
	for {
		select {
		case <-ticks.Next(saveLogEndEvery):
			if end := s.completed.Load(); end > saved && s.saveLogEnd() {
				saved = end
			}
		case <-s.failure.Done():
			return
		case <-quit:
			return
		}
	}
}

// saveLogEnd moves the marker to the last durable record, and reports whether it has succeeded. An error does not fail the
// store, because an older marker is still true.
func (s *Store) saveLogEnd() bool {
	err := s.advanceEndMarker(s.completed.Load())
	if err != nil {
		s.cfg.Logger.Warn("failed to record the end of the log", slog.Any("err", err))
	}
	return err == nil
}

// advanceEndMarker never lowers the number, because Open may fail before it has read the whole log.
func (s *Store) advanceEndMarker(end uint64) error {
	marked, err := s.readEndMarker()
	if err != nil || marked >= end {
		return err
	}
	err = s.cfg.FS.Rename(s.endMarkerPath(marked), s.endMarkerPath(end))
	if errors.Is(err, fs.ErrNotExist) { // there is none yet, or a concurrent call has moved it
		var f vfs.File
		if f, err = s.cfg.FS.Create(s.endMarkerPath(end)); err == nil {
			err = f.Close()
		}
	}
	if err != nil {
		return err
	}
	return s.cfg.FS.SyncDir(s.cfg.Dir)
}

// checkLogEnd returns an error if the log ends before the durable record end. Otherwise it removes logEndFile.
func (s *Store) checkLogEnd(last, end uint64) error {
	if last < end {
		return truncatedLogError(last, end)
	}
	return s.cfg.FS.RemoveAll(vfs.Join(s.cfg.Dir, logEndFile))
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
