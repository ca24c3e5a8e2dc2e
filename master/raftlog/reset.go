package raftlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/hashicorp/raft"
)

const (
	// damagedPrefix starts the names of the files that Reset has set aside.
	damagedPrefix = "damaged-"
	// The stable store has the floor under these keys.
	floorTermKey  = "FloorTerm"
	floorIndexKey = "FloorIndex"
)

// Floor is an entry that was committed after a voter had lost its log and its membership. The voter refuses candidates without
// that entry. They may still count it as a member, and its lost log would have refused them.
type Floor struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

var errBelowFloor = errors.New("raftlog: candidate's log is from before the voter was reset")

// refuses reports whether a request asks for a vote with a log that is older than the floor.
func (f Floor) refuses(request any) bool {
	isOlder := func(term, index uint64) bool {
		return cmp.Or(cmp.Compare(term, f.Term), cmp.Compare(index, f.Index)) < 0
	}
	switch r := request.(type) {
	case *raft.RequestVoteRequest:
		return len(r.ID) > 0 && isOlder(r.LastLogTerm, r.LastLogIndex) // Hub.StepDown names no candidate
	case *raft.RequestPreVoteRequest:
		return isOlder(r.LastLogTerm, r.LastLogIndex)
	}
	return false
}

// Floor returns the floor of the last Reset, or zero if there was none.
func (s *Store) Floor() (f Floor) {
	f.Term, _ = s.GetUint64([]byte(floorTermKey)) // 0 if it is missing
	f.Index, _ = s.GetUint64([]byte(floorIndexKey))
	return f
}

// Reset sets the files of a closed voter aside, and creates an empty log in the floor's term. If a crash interrupts it,
// Open returns ErrDamaged.
func Reset(dir FS, voter string, floor Floor) error {
	names, err := dir.List()
	if err != nil {
		return err
	}
	next := end{number: 1}
	for _, name := range names {
		number, _ := fileNumber(name)
		mark, _ := parseEnd(name)
		next.number = max(next.number, number+1, mark.number+1)
	}
	if err := errors.Join(next.mark(dir), dir.SyncDir()); err != nil {
		return err
	}
	if err := setAside(dir, names); err != nil {
		return err
	}
	s := &Store{cfg: Config{FS: dir, Voter: voter}, stable: map[string][]byte{}}
	for key, n := range map[string]uint64{currentTermKey: floor.Term, floorTermKey: floor.Term, floorIndexKey: floor.Index} {
		s.stable[key] = binary.BigEndian.AppendUint64(nil, n)
	}
	if err := s.rewrite(next.number); err != nil {
		return err
	}
	return s.file.Close()
}

// setAside renames logs and snapshots, and removes those of an earlier Reset, which come first in the sorted names.
func setAside(dir FS, names []string) (err error) {
	for _, name := range names {
		switch {
		case strings.HasPrefix(name, damagedPrefix):
			err = dir.Remove(name)
		case strings.HasPrefix(name, filePrefix), strings.HasPrefix(name, snapPrefix):
			err = dir.Rename(name, damagedPrefix+name)
		}
		if err != nil {
			return err
		}
	}
	return dir.SyncDir()
}
