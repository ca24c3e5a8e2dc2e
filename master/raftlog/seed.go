package raftlog

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/hashicorp/raft"
)

// Erase removes all files of a voter, which must be closed. The end mark and the log go first. After a crash, the directory then has no
// voter, instead of a damaged one.
func Erase(dir FS) error {
	names, err := dir.List()
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(names) == 0 {
		return nil
	}
	for _, name := range names { // "end-" and "log-" sort before "snap-"
		if err == nil {
			err = errors.Join(remove(dir, name), dir.SyncDir())
		}
	}
	if err != nil {
		return fmt.Errorf("raftlog: erase: %w", err)
	}
	return nil
}

// currentTermKey is the library's name for the term in the stable store.
const currentTermKey = "CurrentTerm"

// Term returns the voter's current term; 0 if it has none.
func (s *Store) Term() uint64 {
	term, _ := s.GetUint64([]byte(currentTermKey)) // 0 if it is missing
	return term
}

// Seed initializes an empty voter with a snapshot of a state machine. start is the snapshot's index and term. The term is written
// first, because a voter without a snapshot or an entry does not run.
func (s *Store) Seed(start uint64, servers []raft.Server, snapshot []byte) error {
	if err := s.SetUint64([]byte(currentTermKey), start); err != nil {
		return err
	}
	k, err := s.snaps.Create(1, start, start, raft.Configuration{Servers: servers}, start, nil)
	if err != nil {
		return err
	}
	if _, err := k.Write(snapshot); err != nil {
		return err
	}
	return errors.Join(k.Close(), s.Dead())
}
