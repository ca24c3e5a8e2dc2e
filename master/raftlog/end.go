package raftlog

import (
	"cmp"
	"fmt"
	"slices"
)

// A log that was truncated, replaced by an older copy or damaged in its last batch looks like one that a crash has interrupted.
// An end mark tells them apart. It is an empty file whose name has a position that the log has durably reached.

const endFormat = "end-%016x-%016x"

// end is a position in the sequence of log files.
type end struct {
	number uint64
	size   int64
}

func parseEnd(name string) (e end, ok bool) {
	_, err := fmt.Sscanf(name, endFormat, &e.number, &e.size)
	return e, err == nil
}

func (e end) isAfter(o end) bool {
	return cmp.Or(cmp.Compare(e.number, o.number), cmp.Compare(e.size, o.size)) > 0
}

// check returns ErrDamaged if the directory has a mark after e.
func (e end) check(dir FS) error {
	names, err := dir.List()
	for _, name := range names {
		if mark, ok := parseEnd(name); ok && mark.isAfter(e) {
			return fmt.Errorf("%w: it has lost its records before offset %d of %s; "+
				"if a backup was copied over newer files, restore it into an empty directory instead", ErrDamaged, mark.size, fileName(mark.number))
		}
	}
	return err
}

// mark moves the directory's mark to e. It does not sync, because an earlier mark is still true.
func (e end) mark(dir FS) error {
	names, err := dir.List()
	if err != nil {
		return err
	}
	newName := fmt.Sprintf(endFormat, e.number, e.size)
	if slices.Contains(names, newName) {
		return nil
	}
	for _, name := range names {
		if _, ok := parseEnd(name); ok {
			return dir.Rename(name, newName)
		}
	}
	f, err := dir.Create(newName)
	if err != nil {
		return err
	}
	return f.Close()
}

// MarkEnd makes a later Open fail if the log has lost any of its present records. It does nothing on a full disk.
func (s *Store) MarkEnd() error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	now := end{s.number, s.size}
	if err := s.Dead(); err != nil || now == s.marked { // an idle voter must make no disk calls, because they delay elections
		return err
	}
	switch err := now.mark(s.cfg.FS); {
	case err == nil:
		s.marked = now
	case !IsFull(err):
		return err
	}
	return nil
}
