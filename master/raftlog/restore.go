package raftlog

import (
	"errors"
	"io/fs"
)

// A file that was removed still works while it is open, and a truncated one is never read again. Only the next start would
// miss them. But a Store has their contents in memory, so it can write them again.

// fileSize is the name of a file and its minimum size.
type fileSize struct {
	name string
	size int64
}

// noteFile publishes the current log file for LacksFiles. The caller holds writing.
func (s *Store) noteFile() { s.current.Store(&fileSize{fileName(s.number), s.allocated}) }

// LacksFiles reports whether the log or the newest snapshot was removed or truncated. It may also return true once while
// one of them is being replaced. Calls does not count its disk calls.
func (s *Store) LacksFiles() (bool, error) {
	if _, err := s.unwatched.List(); err != nil { // the directory may be another one now
		return false, err
	}
	for _, want := range []*fileSize{s.current.Load(), s.snaps.newest.Load()} {
		if want == nil {
			continue
		}
		size, err := sizeOf(s.unwatched, want.name)
		if errors.Is(err, fs.ErrNotExist) || err == nil && size < want.size {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

func sizeOf(dir FS, name string) (int64, error) {
	f, err := dir.OpenRW(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.Size()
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

// noteNewest publishes the newest snapshot for LacksFiles. Its file is larger than its data. The caller holds mu.
func (sn *Snapshots) noteNewest() {
	if len(sn.all) > 0 {
		sn.newest.Store(&fileSize{sn.all[0].meta.ID, sn.all[0].meta.Size})
	}
}
