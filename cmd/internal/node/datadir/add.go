package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// This file adds a DIR to a running node. The DIR first gets a pending identity and the node's secrets. Then a
// single change to the record adds its store. After a crash, the next start uses the store if it is in the record,
// and otherwise treats the DIR as empty.

// Addition describes a DIR for Add.
type Addition struct {
	// Path is absolute. Add creates the directory if it is missing, but not its parent.
	Path string
	// Replaces is a store that no longer works, or zero. It is required if a store in use has the same path.
	Replaces chain.StoreID
	// Class is Store.Class.
	Class string
	// IgnoreMounts is like Overrides.NewStores.
	IgnoreMounts bool
	// Fill writes the other small files of the node to the DIR, through Set.FS.
	Fill func(dir string) error
}

// ErrMount matches the errors that Addition.IgnoreMounts overrides.
var ErrMount = errors.New("disk is not mounted as intended")

// mountError is an ErrMount with a text of its own.
type mountError struct{ error }

func (mountError) Is(target error) bool { return target == ErrMount }

// Add locks an empty DIR and records a new store in it. Later starts use the DIR even if it is not on their command line. On
// error, the node keeps the same stores as before.
func (s *Set) Add(a Addition) (u Use, err error) {
	s.adding.Lock()
	defer s.adding.Unlock()
	a.Path = filepath.Clean(a.Path)
	if last := s.Record().lastAt(a.Path); last.Removed && last.Voter && s.IsLive(last.ID) && a.Replaces.IsZero() {
		return s.addInKept(last, a.Class)
	}
	if err := s.checkAddition(a); err != nil {
		return Use{}, err
	}
	t := &start{cfg: s.cfg, hanging: s.cfg.findHanging([]string{a.Path}), locks: map[string]*lock{}}
	defer func() {
		if err != nil {
			t.abandon()
		}
	}()
	if err := s.lockNew(t, a); err != nil {
		return Use{}, err
	}
	d, l := t.found[0], t.locks[a.Path]
	st := Store{ID: s.cfg.NewID(), Path: a.Path, Mount: d.Mount, Incarnation: 1, Added: !s.IsGiven(a.Path), Class: a.Class}
	u = Use{Path: a.Path, Store: st.ID, Create: true, Replaces: a.Replaces}
	s.hold(u, d, l)
	if err = s.prepareNew(st, a); err == nil {
		err = s.commitNew(st, a.Replaces)
	}
	if err != nil {
		s.drop(st.ID)
		_ = s.cfg.deleteAll(l) // what is left counts as empty
		return Use{}, fmt.Errorf("add directory %s: %w", a.Path, err)
	}
	s.cfg.reportLimits(l)
	_ = s.RecordProgress() // for the state directory; it is repeated every minute
	return u, nil
}

// addInKept records a new store in the DIR that the node kept after its store was removed: see Remove. The DIR already has all
// other files, so only its identity changes.
func (s *Set) addInKept(kept Store, class string) (Use, error) {
	s.wiping.Lock()
	defer s.wiping.Unlock()
	l := s.lockOf(kept.ID)
	if l != nil && l.has(StoreFolder) {
		return Use{}, errors.New(notDeletedYet(kept.Path, kept.ID, "its folder "+StoreFolder))
	}
	if err := l.delete(StoreFolder, RaftFolder); err != nil {
		return Use{}, fmt.Errorf("add directory %s: %w", kept.Path, err)
	}
	st := Store{ID: s.cfg.NewID(), Path: kept.Path, Mount: kept.Mount, Incarnation: 1, Added: kept.Added, Class: class}
	u, d := Use{Path: st.Path, Store: st.ID, Create: true}, DirState{Path: st.Path}
	_ = d.locate() // without the inode, a second path to the DIR is refused because of its lock
	s.hold(u, d, l)
	s.MarkDead(kept.ID)
	if err := s.commitNew(st, chain.StoreID{}); err != nil {
		s.drop(st.ID)
		s.setLive(kept)
		return Use{}, fmt.Errorf("add directory %s: %w", kept.Path, err)
	}
	s.drop(kept.ID)
	return u, nil
}

// Predecessor returns the store that id replaced, or zero.
func (r Record) Predecessor(id chain.StoreID) chain.StoreID {
	if i := slices.IndexFunc(r.Stores, func(st Store) bool { return st.ReplacedBy == id }); i >= 0 {
		return r.Stores[i].ID
	}
	return chain.StoreID{}
}

// StoreAt returns the latest store at a path that is neither replaced nor removed.
func (r Record) StoreAt(path string) (Store, bool) {
	for _, st := range slices.Backward(r.Stores) {
		if st.Path == path && st.InUse() {
			return st, true
		}
	}
	return Store{}, false
}

// checkAddition returns an error if the record cannot take a new store. It does not access a disk.
func (s *Set) checkAddition(a Addition) error {
	r := s.Record()
	old, isKnown := r.Find(a.Replaces)
	at, isTaken := r.StoreAt(a.Path)
	switch {
	case !filepath.IsAbs(a.Path):
		return fmt.Errorf("directory %s: the path is not absolute", a.Path)
	case len(r.Stores) >= maxStores:
		return fmt.Errorf("this node has had %d stores, which is the limit", maxStores)
	case !a.Replaces.IsZero() && (!isKnown || !old.InUse()):
		return fmt.Errorf("store %s is not in use on this node", a.Replaces)
	case slices.Contains(s.Dirs(), a.Path):
		return fmt.Errorf("directory %s is in use by this node already", a.Path)
	case isTaken && at.ID != a.Replaces:
		return fmt.Errorf("directory %s is the place of store %s, and can replace only that one", a.Path, at.ID)
	case !r.Shared && !s.StartsWithout(a.Replaces):
		return errors.New("too few directories with a master work to record a new store: bring lost ones back with their data")
	}
	return nil
}

// lockNew inspects, creates and locks a new DIR, with the checks of a start.
func (s *Set) lockNew(t *start, a Addition) error {
	d, err := t.look(a.Path)
	if err != nil {
		return err
	}
	if d.State == Empty {
		d = s.cfg.refuseFolders(d)
	}
	r := s.Record()
	if d.isUnfinished(r) && d.File.Record.Node == r.Node {
		d.State, d.File = Empty, File{}
	}
	t.found = []DirState{d}
	if err := refuse(checkDistinct(append(s.otherDirs(a), d))...); err != nil {
		return err
	}
	if !a.IgnoreMounts {
		if err := d.checkMount(r); err != nil {
			return err
		}
	}
	if d.State != Empty && d.State != Missing {
		return errors.New(d.whyNotNew(r))
	}
	if _, err := os.Stat(filepath.Dir(a.Path)); errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("directory %s: its parent does not exist; check the path, mount the disk, or create the parent", a.Path)
	}
	_, err = t.prepare(Plan{Use: []Use{{Path: a.Path, Create: true}}})
	return err
}

// otherDirs returns the DIRs that the next start would use in addition to the new one. Only live DIRs have an inode.
func (s *Set) otherDirs(a Addition) (dirs []DirState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	paths := slices.Clone(s.cfg.Dirs)
	for _, st := range s.record.Stores {
		if s.live[st.ID] != "" {
			dirs = append(dirs, s.found[st.ID])
		} else if st.InUse() && st.Added && st.ID != a.Replaces {
			paths = append(paths, st.Path)
		}
	}
	for _, path := range paths {
		if path != a.Path && indexOf(dirs, path) < 0 {
			dirs = append(dirs, DirState{Path: path})
		}
	}
	return dirs
}

// checkMount returns an error if a DIR without a store may be a mount point without its disk, or may hide a store.
func (d DirState) checkMount(r Record) error {
	if !d.isBare() {
		return nil
	}
	was := r.mountAt(d.Path)
	d.compareMount(was)
	if _, hasStore := r.StoreAt(d.Path); hasStore {
		d.findCovered(was)
	}
	switch {
	case d.State == Covering:
		return mountError{fmt.Errorf("directory %s: %s", d.Path, d.Detail)}
	case d.State == Unmounted:
		return mountError{fmt.Errorf("%s is not mounted", was.Point)}
	case !d.MissingDisk.Cluster.IsZero():
		return mountError{fmt.Errorf("%s is not mounted", d.MissingDisk.Mount.Point)}
	case d.lacksOwnDisk(r):
		return mountError{fmt.Errorf("%s is not mounted: %s, but the other directories have disks of their own", d.Path, d.whereInstead())}
	}
	return nil
}

// whyNotNew returns why a DIR cannot get a new store.
func (d DirState) whyNotNew(r Record) string {
	const rule = "a new store needs an empty directory"
	st, isOwn := r.Find(d.File.Store)
	switch {
	case isOwn && st.Removed:
		return notDeletedYet(d.Path, st.ID, "everything in it")
	case isOwn && st.InUse():
		return fmt.Sprintf("directory %s has store %s of this node: %s; to use that store again, restart the server with it", d.Path, st.ID, rule)
	case isOwn:
		return fmt.Sprintf("directory %s has the replaced store %s: %s; empty it once no chain is below its factor", d.Path, st.ID, rule)
	case d.State == Identified:
		return fmt.Sprintf("directory %s has a store of node %s in cluster %s: %s", d.Path, d.File.Record.Node, d.File.Record.Cluster, rule)
	}
	return cmp.Or(d.refusal(), fmt.Sprintf("directory %s cannot be used: %s", d.Path, d.absence()))
}

// notDeletedYet returns why the DIR of a removed store cannot get a new one. files names what the operator may delete instead.
func notDeletedYet(path string, id chain.StoreID, files string) string {
	return fmt.Sprintf("directory %s still has files of the removed store %s: the server deletes them when all chains have all their copies; "+
		"if the chains need this disk for that, and `catena status --verbose` shows none without a member that serves, delete %s yourself and try again", path, id, files)
}

// IsEmpty reports whether a path leads to an empty directory. It takes no lock and does not touch a hung disk.
func (s *Set) IsEmpty(path string) bool {
	return s.cfg.findHanging([]string{path})[path] == nil && DirState{Path: path}.readIdentity(s.cfg.FS).State == Empty
}

// prepareNew writes everything that a start needs to a new DIR.
func (s *Set) prepareNew(st Store, a Addition) error {
	r := s.Record()
	r.Stores = append(r.Stores, st)
	if err := writeIdentity(s.fsOf(st.ID), st.Path, File{Store: st.ID, Pending: true, Record: r}); err != nil {
		return err
	}
	s.hostRecordsMu.Lock()
	if err := s.cfg.writeHostRecords([]Use{{Path: st.Path, Store: st.ID}}, r); err != nil {
		_ = s.recordError(&s.hostRecordsErr, err) // the node can serve without them
	}
	s.hostRecordsMu.Unlock()
	return a.Fill(st.Path)
}

// commitNew adds a store to the record. If too few DIRs get the change, it writes the previous record again.
func (s *Set) commitNew(st Store, replaces chain.StoreID) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	before := s.Record()
	next := before.Clone()
	next.Stores = append(next.Stores, st)
	if old, ok := next.Find(replaces); ok {
		old.ReplacedBy = st.ID
	}
	s.setLive(st)
	s.setFailed(st.ID, true) // no store watches the disk yet, so the write needs hangLimit
	err := s.writeWithVoters(next)
	if err == nil {
		s.setFailed(st.ID, false)
		s.updatePlan(st.Path)
		return nil
	}
	s.MarkDead(st.ID)
	delete(s.written, st.ID)
	before.Generation = s.Record().Generation
	_ = s.writeWithVoters(before) // the record in memory changes in any case
	return err
}

// isUnfinished reports whether a DIR is left over from an interrupted addition that r does not contain.
func (d DirState) isUnfinished(r Record) bool {
	_, isRecorded := r.Find(d.File.Store)
	return d.State == Identified && d.File.Pending && !isRecorded
}

// forgetUnfinishedAdds returns a copy of found in which the DIRs of interrupted additions are marked empty.
// Nothing was served from them.
func forgetUnfinishedAdds(found []DirState) []DirState {
	r, _ := newest(slices.DeleteFunc(byState(found, Identified), func(d DirState) bool { return d.File.Pending }))
	found = slices.Clone(found)
	for i := range found {
		if d := &found[i]; d.isUnfinished(r) && (len(r.Stores) == 0 || d.File.Record.Node == r.Node) {
			d.State, d.File = Empty, File{}
		}
	}
	return found
}

// fsOf is like FS, but only for the DIR of one store. Another store may get its path. It fails for good once
// the DIR is released, so a write that hung cannot go on after Resume.
func (s *Set) fsOf(id chain.StoreID) dirfile.FS {
	l := s.lockOf(id)
	return heldFS{s.cfg.FS, func(string) *lock { return l }}
}
