package datadir

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// This file records that the masters have removed a store or the whole node, and deletes the files. The record changes first, and
// the identity of a DIR is deleted last. So a later start can finish the work.

// The folders of a DIR.
const (
	StoreFolder = "store"
	RaftFolder  = "raft"
)

// InUse reports whether a store is neither replaced nor removed.
func (s Store) InUse() bool { return !s.Replaced() && !s.Removed }

// isDropped reports whether a store was removed, and its DIR is not needed to keep the record.
func (s Store) isDropped() bool { return s.Removed && !s.Voter }

// ErrVoter is returned by Remove until SetVoters has taken the voter from the DIR.
var ErrVoter = errors.New("identity: the directory still has a voter")

// Remove records that the masters have removed a store. It reports whether the node still needs the DIR: the last DIR of a shared
// node keeps the record and the secrets. A later call gives up that DIR once the node has another.
func (s *Set) Remove(id chain.StoreID) (isKept bool, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	next := s.Record()
	st, ok := next.Find(id)
	hasOther := slices.ContainsFunc(next.Stores, func(o Store) bool { return o.ID != id && o.InUse() && s.IsLive(o.ID) })
	switch {
	case !ok:
		return false, fmt.Errorf("identity: store %s is not recorded", id)
	case st.Voter && !next.Shared:
		return false, ErrVoter
	case st.Removed && len(s.bases) == 1 && !(st.Voter && hasOther):
		return st.Voter, nil
	case len(s.Dirs()) == 0:
		return false, ErrNoDirectory
	}
	st.Removed = true
	if next.Shared && !hasOther && s.IsLive(id) && !st.Replaced() {
		next.setVoters([]chain.StoreID{id})
		s.bases = [][]chain.StoreID{{id}}
	}
	if err := s.writeWithVoters(next); err != nil {
		return false, err
	}
	s.updatePlan(st.Path)
	return st.Voter, nil
}

// Wipe deletes the files of a removed store, which must be closed. If the node still needs the DIR, Wipe deletes
// only the folders. Otherwise it releases the DIR first, and deletes nothing unless the path still leads to the
// store. It reports whether it found the store.
func (s *Set) Wipe(id chain.StoreID) (found bool, err error) {
	s.wiping.RLock()
	defer s.wiping.RUnlock()
	r := s.Record()
	st, ok := r.Find(id)
	switch {
	case !ok || !st.Removed:
		return false, fmt.Errorf("identity: store %s was not removed", id)
	case st.Voter:
		l := s.lockOf(id)
		return l != nil && l.has(StoreFolder), l.delete(StoreFolder, RaftFolder)
	}
	s.Release(id)
	return s.withStore(*st, s.cfg.deleteAll)
}

// withStore locks the DIR of a store and calls f. It does nothing if the path leads to anything else, or does not belong to this
// process. The process may be running on copies while the path leads to the original.
func (s *Set) withStore(st Store, f func(*lock) error) (found bool, err error) {
	c := s.cfg
	if !s.LooksAt(st.ID) {
		return false, nil
	}
	if err := c.findHanging([]string{st.Path})[st.Path]; err != nil {
		return false, fmt.Errorf("directory %s: %w", st.Path, err)
	}
	if d := (DirState{Path: st.Path}).readIdentity(c.FS); d.File.Store != st.ID || !d.belongsTo(s.Record().History) {
		return false, nil // do not even lock it: another process may be starting there
	}
	d, l, err := inspect(c.FS, st.Path)
	if err != nil || l == nil {
		return true, errors.Join(refuse(d.refusal()), err)
	}
	defer l.release(false)
	if d.File.Store != st.ID {
		return false, nil
	}
	return true, f(l)
}

// deleteAll deletes the files of a DIR, so that it counts as empty. It leaves files that a node does not write.
func (c Config) deleteAll(l *lock) error {
	if err := c.deleteData(l); err != nil {
		return err
	}
	return l.delete(FileName, LockName)
}

// deleteData is like deleteAll, but leaves the identity.
func (c Config) deleteData(l *lock) error {
	return l.delete(append([]string{StoreFolder, RaftFolder, repairTemp, spareName}, c.OtherFiles...)...)
}

// delete durably deletes files and folders of the locked directory, with their temporary files.
func (l *lock) delete(names ...string) error {
	if err := l.intact(); err != nil {
		return err
	}
	root, err := os.OpenRoot(l.path)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := leadsTo(".", root.Stat, l.dir); err != nil {
		return err
	}
	l.mirror.forget(names...)
	for _, name := range names {
		if err := errors.Join(root.RemoveAll(name+dirfile.TempSuffix), root.RemoveAll(name)); err != nil {
			return err
		}
	}
	return l.dir.Sync()
}

// RemoveNode closes the set and deletes the files of a node that the masters have removed. Each DIR keeps an identity with
// Record.Removed set, so that later starts are refused. The rest of the process must no longer use the DIRs.
func (s *Set) RemoveNode() error {
	s.wiping.Lock()
	defer s.wiping.Unlock()
	s.Close()
	r := s.Record()
	r.Removed = true
	errs := make([]error, len(r.Stores))
	var all sync.WaitGroup
	for i, st := range r.Stores {
		all.Go(func() {
			_, errs[i] = s.withStore(st, func(l *lock) error { return s.cfg.bury(l, File{Store: st.ID, Record: r}) })
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// bury writes the final identity of a DIR and deletes everything else.
func (c Config) bury(l *lock, f File) error {
	held := heldFS{c.FS, func(string) *lock { return l }}
	err := writeIdentity(held, l.path, f)
	if isFull(err) && l.delete(StoreFolder) == nil {
		err = writeIdentity(held, l.path, f)
	}
	if err != nil {
		return fmt.Errorf("directory %s: %w", l.path, err)
	}
	return c.deleteData(l)
}

// refuseRemoved returns an error if a DIR belongs to a node that was removed. It finishes RemoveNode for all DIRs of that node.
func (t *start) refuseRemoved() error {
	known := byState(t.found, Identified)
	i := slices.IndexFunc(known, func(d DirState) bool { return d.File.Record.Removed })
	if i < 0 {
		return nil
	}
	r := known[i].File.Record
	own := slices.DeleteFunc(known, func(d DirState) bool { return d.File.Record.Node != r.Node })
	errs := []error{fmt.Errorf("node %s was removed from cluster %s with `catena node remove`, and its data was deleted from %s: "+
		"to use this host again, delete the file %s there, and join as a new node with --join TOKEN@HOST", r.Node, r.Cluster, paths(own), FileName)}
	for _, d := range own {
		d.File.Record.Removed = true
		errs = append(errs, t.cfg.bury(t.locks[d.Path], d.File))
	}
	return errors.Join(errs...)
}

// setAsideRemoved marks the DIRs of removed stores as Removed. Such a DIR may still be on the command line, and
// must not get a new store unexpectedly.
func setAsideRemoved(found []DirState, r Record, o Options) {
	for i := range found {
		d := &found[i]
		if d.State == OtherHistory {
			continue // its files are never deleted
		}
		own, isOwn := r.Find(d.File.Store)
		last := r.lastAt(d.Path)
		if isOwn && own.isDropped() || !isOwn && last.isDropped() && !slices.Contains(o.NewStores, d.Path) {
			d.State, d.File = Removed, File{Store: d.File.Store}
			d.Detail = "the disk was removed: take it off the command line, or use it again with `catena store add`"
			if isOwn {
				d.Detail = "the disk was removed, and what is left on it is deleted when all files have all their copies: keep it while files cannot be read, " +
					"because it may have their last copies, and unmount or copy it before you use `catena recover`; " +
					"otherwise take it off the command line, or use it again with `catena store add`"
			}
		}
	}
}

// followRemoved records the current paths of removed stores, for Wipe. It reports whether any path changed.
func (p *Plan) followRemoved(found []DirState) (moved bool) {
	for _, d := range byState(found, Removed) {
		if st, ok := p.Record.Find(d.File.Store); ok && st.Path != d.Path {
			st.Path, moved = d.Path, true
		}
	}
	return moved
}
