package datadir

import (
	"slices"

	"catena/chain"
)

// This file finds the DIRs that were added to a running node, so that a start uses them even if they are not on its command line.

// lookAtAdded inspects the added DIRs that the records of the given DIRs name. An added DIR may have a newer
// record that names more.
func (t *start) lookAtAdded() error {
	if t.onlyCopies = t.hasOnlyCopies(); t.onlyCopies {
		return nil
	}
	tried := map[string]bool{}
	for {
		paths := slices.DeleteFunc(t.addedPaths(), func(p string) bool { return tried[p] || indexOf(t.found, p) >= 0 })
		if len(paths) == 0 {
			return nil
		}
		for path, err := range t.cfg.findHanging(paths) {
			t.hanging[path] = err
		}
		for _, path := range paths {
			tried[path] = true
			if err := t.lookAtOne(path); err != nil {
				return err
			}
		}
	}
}

// hasOnlyCopies reports whether every given store is at a path other than its recorded one. The stores may then be copies started
// for a test, which must not touch the original DIRs.
func (t *start) hasOnlyCopies() bool {
	known := byState(t.found, Identified)
	return len(known) > 0 && !slices.ContainsFunc(known, func(d DirState) bool {
		st, _ := d.File.Record.Find(d.File.Store)
		return st.Path == d.Path
	})
}

// addedPaths returns the paths of the added stores that were not found yet. If the given DIRs were replaced or removed, only
// the host knows them.
func (t *start) addedPaths() (paths []string) {
	r, _ := newest(byState(forgetUnfinishedAdds(t.found), Identified))
	r.Stores = slices.DeleteFunc(slices.Clone(r.Stores), func(st Store) bool {
		return slices.ContainsFunc(t.found, func(d DirState) bool { return d.File.Store == st.ID })
	})
	paths = r.addedDirs()
	for _, d := range t.found {
		if d.Last.Generation > r.Generation && (r.Node.IsZero() || d.Host.hostKey() == r.hostKey()) {
			paths = append(paths, d.Last.Added...)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// lookAtOne inspects an added DIR, and keeps it unless the start would fail or found a cluster because of it.
func (t *start) lookAtOne(path string) error {
	d, err := t.look(path)
	if err != nil {
		return err
	}
	d.Added = true
	if t.fits(d) {
		t.found = append(t.found, d)
	} else if l := t.locks[path]; l != nil {
		l.release(true)
		delete(t.locks, path)
	}
	return nil
}

// fits reports whether an added DIR belongs with those that were found.
func (t *start) fits(d DirState) bool {
	known := byState(t.found, Identified)
	r, _ := newest(known)
	_, isRecorded := r.StoreAt(d.Path)
	switch {
	case len(checkDistinct(append(slices.Clone(t.found), d))) > 0:
		return false
	case d.State != Identified:
		return isRecorded || d.State == InUse
	case len(known) > 0:
		return len(checkSameCluster(append(known, d))) == 0
	}
	return slices.ContainsFunc(t.found, func(given DirState) bool { return given.Host.hostKey() == d.File.Record.hostKey() })
}

// forgetAdded makes later starts ignore the added DIRs that this start skipped because it runs on copies. It
// reports whether anything changed.
func (p *Plan) forgetAdded() (changed bool) {
	for _, l := range p.Lost {
		if st, _ := p.Record.Find(l.Store.ID); st.Added {
			st.Added, changed = false, true
		}
	}
	return changed
}

// addedDirs returns the paths of the added stores that a start should look at.
func (r Record) addedDirs() (paths []string) {
	for _, st := range r.Stores {
		if st.Added && !st.Replaced() && !st.isDropped() {
			paths = append(paths, st.Path)
		}
	}
	return paths
}

// LooksAt reports whether the next start would look for a store at its path.
func (s *Set) LooksAt(id chain.StoreID) bool {
	r := s.Record()
	st, ok := r.Find(id)
	return ok && (st.Added || s.IsGiven(st.Path))
}

// IsGiven reports whether an absolute path is one of Config.Dirs.
func (s *Set) IsGiven(path string) bool { return slices.Contains(s.cfg.Dirs, path) }
