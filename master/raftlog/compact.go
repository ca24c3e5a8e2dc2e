package raftlog

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

// compact rewrites the file if it is large and mostly garbage. If the disk is full, it keeps the old
// one.
func (s *Store) compact() error {
	if s.size < s.cfg.CompactAbove || s.size < 4*s.liveBytes() {
		return nil
	}
	if err := s.replaceFile(); !errors.Is(err, errNoRoom) {
		return err
	}
	return nil
}

// replaceFile continues in a new file, and removes the old one if it still exists.
func (s *Store) replaceFile() error {
	old, name := s.file, fileName(s.number)
	if err := s.rewrite(s.number + 1); err != nil {
		return err
	}
	s.noteFile()
	s.truncated.Store(false)
	if err := old.Close(); err != nil {
		return err
	}
	return remove(s.cfg.FS, name)
}

// liveBytes estimates the size of a rewritten file.
func (s *Store) liveBytes() (n int64) {
	for _, l := range s.logs {
		n += headerSize + entryFixed + int64(len(l.Data)+len(l.Extensions))
	}
	for k, v := range s.stable {
		n += headerSize + 8 + int64(len(k)+len(v))
	}
	return n
}

// rewrite writes the contents of the memory to a new file, which replaces the old one. The file gets its name only after
// the sync, so each record can declare the earlier ones as durable.
func (s *Store) rewrite(number uint64) error {
	b := appendRecord(nil, number, record{kind: kindHeader, payload: []byte(s.cfg.Voter)})
	keys := make([]string, 0, len(s.stable))
	for k := range s.stable {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	for _, k := range keys {
		b = appendRecord(b, number, record{kind: kindStable, synced: uint64(len(b)), payload: encodePair(k, s.stable[k])})
	}
	for _, l := range s.logs {
		b = appendRecord(b, number, record{kind: kindEntry, synced: uint64(len(b)), payload: encodeEntry(l)})
	}
	allocated := int64(len(b) + spaceAhead)
	f, err := publish(s.cfg.FS, fileName(number), b, allocated)
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	s.file, s.number, s.size, s.allocated = f, number, int64(len(b)), allocated
	s.sum = crc32.ChecksumIEEE(b)
	return nil
}
