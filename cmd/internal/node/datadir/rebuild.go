package datadir

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// rebuildIdentities writes the identities of the DIRs in RebuildIdentity. Such a DIR may have the only intact copies of some
// data. Its store knows its own id, and the other DIRs have the record.
func (c Config) rebuildIdentities(paths []string, hanging map[string]error) error {
	if len(c.RebuildIdentity) == 0 {
		return nil
	}
	var found []DirState
	for _, path := range paths {
		if hanging[path] == nil {
			found = append(found, DirState{Path: path}.readIdentity(c.FS))
		}
	}
	for _, path := range c.RebuildIdentity {
		if err := c.rebuildIdentity(path, found); err != nil {
			return fmt.Errorf("--rebuild-identity %s: %w", path, err)
		}
	}
	return nil
}

// rebuildIdentity writes the identity of one DIR, unless it has one, and updates found.
func (c Config) rebuildIdentity(path string, found []DirState) error {
	i := indexOf(found, path)
	switch {
	case i < 0:
		return errors.New("it is not among the data directories, or its disk does not respond")
	case found[i].State == Identified:
		return nil
	case found[i].State != Damaged:
		return errors.New("it has no store with a damaged or missing identity file")
	}
	id, err := c.StoreOf(path)
	if err != nil {
		return err
	}
	known := byState(found, Identified)
	record, _ := newest(known)
	if _, ok := record.Find(id); !ok {
		return fmt.Errorf("no other directory knows its store %s", id)
	}
	if seen, _ := c.readGeneration(record.hostKey()); !c.OlderState && (record.Generation < seen.Generation || record.hasDiverged(seen)) {
		return fmt.Errorf("the other directories are older copies: add the current ones, which were last at %s", strings.Join(seen.Paths, ", "))
	}
	if j := slices.IndexFunc(known, func(d DirState) bool { return d.File.Store == id }); j >= 0 {
		return fmt.Errorf("directory %s has the same store %s", known[j].Path, id)
	}
	found[i].State, found[i].File = Identified, File{Store: id, Record: record}
	return c.lockAndWrite(path, found[i].File)
}

// restoreDamaged replaces damaged and stale identities with their spares, and reports whether that changed any DIR's state.
// p is a plan without these DIRs. So the others have a majority, and know any change that a spare has missed.
func (t *start) restoreDamaged(p Plan) (changed bool, err error) {
	if t.cfg.StoreOf == nil || t.cfg.OlderState || t.cfg.Restoring || t.onlyCopies {
		return false, nil
	}
	for _, lost := range p.Lost {
		i := indexOf(t.found, lost.Store.Path)
		now, _ := p.Record.Find(lost.Store.ID)
		if i < 0 || lost.State != Damaged || !t.hasStore(t.found[i], now) {
			continue
		}
		old := t.found[i]
		if old.State == Identified {
			old.Detail = "it was stale"
			t.locks[old.Path].release(true)
			delete(t.locks, old.Path)
		}
		if err := t.cfg.restoreFromSpare(old.Path, now); err != nil {
			t.warnings = append(t.warnings, fmt.Sprintf("cannot restore the identity file of %s: %v", old.Path, err))
			continue
		}
		if t.found[i], err = t.look(old.Path); err != nil {
			return false, err
		}
		t.found[i].Added = old.Added
		t.warnings = append(t.warnings, fmt.Sprintf("restored the identity file of %s from its spare (%s): check its disk", old.Path, old.Detail))
		t.repaired = append(t.repaired, lost.Store.ID)
		changed = changed || t.found[i].State != old.State || t.found[i].File.Record.Generation > old.File.Record.Generation
	}
	return changed, nil
}

func (c Config) restoreFromSpare(path string, s *Store) error {
	f, err := c.readSpare(path)
	if err != nil {
		return err
	}
	if f.Store != s.ID {
		return fmt.Errorf("%s belongs to store %s", spareName, f.Store)
	}
	if f.Record.Generation < s.Written {
		return fmt.Errorf("%s has generation %d, but the store reached %d: the spare is stale, or the directory is an older copy",
			spareName, f.Record.Generation, s.Written)
	}
	return c.lockAndWrite(path, f)
}

// hasStore reports whether a DIR with a damaged or stale identity has a store that is in use, on the disk where that was last seen.
func (t *start) hasStore(d DirState, s *Store) bool {
	if d.State != Damaged && !t.cfg.hasStaleIdentity(d, s) || d.Mount != s.Mount || !s.InUse() || s.GivenUp {
		return false
	}
	id, err := t.cfg.StoreOf(d.Path)
	return err == nil && id == s.ID
}

// lockAndWrite writes the identity of a DIR that this process has not locked.
func (c Config) lockAndWrite(path string, f File) error {
	l, err := acquire(path)
	if err != nil {
		return err
	}
	defer l.release(true) // a lock file that root has created would keep the server out
	return writeIdentity(heldFS{c.FS, func(string) *lock { return l }}, path, f)
}
