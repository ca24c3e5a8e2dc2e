package raftlog

import (
	"errors"
	"io/fs"
)

// A file that was removed still works while it is open, and a truncated one is never read again. Only the next start would
// miss them. But a Store has their contents in memory, so it can write them again.

// requiredFile describes a file that the next start needs.
type requiredFile struct {
	name    string
	minSize int64
	// id is that of the open file, or 0 if any file with this name will do.
	id uint64
}

// isLost reports whether the file was removed, replaced or truncated.
func (w *requiredFile) isLost(dir FS) (bool, error) {
	f, err := dir.OpenRW(w.name)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	size, err := f.Size()
	return err == nil && (size < w.minSize || w.id != 0 && f.ID() != w.id), err
}

// noteFile publishes the current log file for FilesMissing. The caller holds writing.
func (s *Store) noteFile() {
	s.current.Store(&requiredFile{fileName(s.number), s.allocated, s.file.ID()})
}

// noteTruncation remembers that the log file is too short, because the next write may extend it again. The caller holds
// writing.
func (s *Store) noteTruncation() {
	if size, err := s.file.Size(); err == nil && size < s.allocated {
		s.truncated.Store(true)
	}
}

// FilesMissing reports whether the log or the newest snapshot was removed, replaced or truncated. It may also return true once
// while the Store itself replaces one of them. Calls does not count its disk calls.
func (s *Store) FilesMissing() (bool, error) {
	if _, err := s.unwatched.List(); err != nil { // the directory may be another one now
		return false, err
	}
	for _, want := range []*requiredFile{s.current.Load(), s.snaps.newest.Load()} {
		if want == nil {
			continue
		}
		if lost, err := want.isLost(s.unwatched); lost || err != nil {
			return lost, err
		}
	}
	return s.truncated.Load(), nil
}

// Restore writes the newest snapshot and the log again, from memory. After an error, the caller must kill the voter.
func (s *Store) Restore() error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	if err := s.Dead(); err != nil {
		return err
	}
	if err := s.snaps.restore(); err != nil { // first, because the log may need it
		return err
	}
	return s.replaceFile()
}

// restore writes the newest snapshot again.
func (sn *Snapshots) restore() error {
	sn.mu.Lock()
	defer sn.mu.Unlock()
	if len(sn.all) == 0 {
		return nil
	}
	return sn.save(&sn.all[0], nil)
}

// noteNewest publishes the newest snapshot for FilesMissing. Its file is larger than its data. The caller holds mu.
func (sn *Snapshots) noteNewest() {
	if len(sn.all) > 0 {
		sn.newest.Store(&requiredFile{name: sn.all[0].meta.ID, minSize: sn.all[0].meta.Size})
	}
}
