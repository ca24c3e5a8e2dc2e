package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"catena/chain"
	"catena/objectd/vfs"
)

// start is one attempt to open the DIRs.
type start struct {
	cfg Config
	// hanging has the errors of the DIRs whose disks do not respond.
	hanging map[string]error
	found   []DirState
	locks   map[string]*lock
	// onlyCopies is Options.OnlyCopies.
	onlyCopies bool
	// listed is Options.Listed, and testsCopies is Set.testsCopies.
	listed      map[uint64][]chain.StoreID
	testsCopies bool
	// made has the directories that this attempt created, parents first. A failed attempt
	// removes them. It is emptied before the first identity is written, because the next start
	// needs all directories from then on.
	made []madeDir
	// warnings are added to those of the plan.
	warnings []string
	// repaired becomes Plan.Repaired.
	repaired []chain.StoreID
}

type madeDir struct {
	path string
	info fs.FileInfo
}

// openOnce makes one attempt to open the DIRs. The error is errMoved if they changed meanwhile.
func openOnce(cfg Config, paths []string, hanging map[string]error) (s *Set, err error) {
	t := &start{cfg: cfg, hanging: hanging, locks: map[string]*lock{}}
	defer func() {
		if err != nil {
			t.abandon()
		}
	}()
	for _, p := range paths {
		d, err := t.look(p)
		if err != nil {
			return nil, err
		}
		t.found = append(t.found, d)
	}
	if err := t.lookAtAdded(); err != nil {
		return nil, err
	}
	if err := t.refuseRemoved(); err != nil {
		return nil, err
	}
	return t.run()
}

// look inspects a DIR and keeps its lock. It does not touch a DIR whose disk hangs.
func (t *start) look(path string) (DirState, error) {
	if err := t.hanging[path]; err != nil {
		return DirState{Path: path, State: Dead, Hung: true, Detail: err.Error()}, nil
	}
	d, l, err := inspect(t.cfg.FS, path)
	if err != nil {
		return d, fmt.Errorf("directory %s: %w", path, err)
	}
	if d.State == Empty {
		d = t.cfg.checkFolders(d)
	}
	if l != nil && !d.usable() {
		l.release(true)
		l = nil
	}
	d.Mount.System = t.cfg.isSystem(d.Mount.FS)
	host, err := t.cfg.readHostRecord(path)
	last, _ := t.cfg.readGeneration(host.hostKey())
	d.HostErr = err
	d.setHost(host, last)
	if d.State == Missing || d.State == Empty {
		d.Enclosing, d.MissingDisk = t.cfg.enclosing(path), t.cfg.findMissingDisk(path, d.Mount)
	}
	if l != nil {
		t.locks[path] = l
	}
	return d, nil
}

// run makes a plan and applies it. If a DIR fails, run marks it as dead and makes a new plan. This
// terminates, because each round restores or marks at least one DIR.
func (t *start) run() (*Set, error) {
	seen := t.seen()
	for {
		t.listed = t.readListed() // the last round may have struck DIRs
		plan, err := Decide(t.found, t.options(seen, t.joins()))
		if err != nil {
			return nil, err
		}
		if changed, err := t.restoreDamaged(plan); err != nil {
			return nil, err
		} else if changed {
			continue
		}
		died, err := t.apply(&plan)
		if err == nil {
			plan.Warnings = t.warnings
			plan.Notes = slices.Concat(plan.Notes, t.cfg.noteStateDir(t.found))
			plan.Repaired = t.repaired
			return t.finish(plan), nil
		}
		if len(died) == 0 || plan.Fresh || errors.Is(err, errMoved) {
			return nil, err
		}
		for path, why := range died {
			t.markDead(path, why)
		}
	}
}

func (t *start) options(seen map[chain.ClusterID]hostGeneration, joins bool) Options {
	return Options{
		NewID: t.cfg.NewID, SegmentSize: t.cfg.SegmentSize, Seen: seen, Roles: t.cfg.Roles, Joins: joins, Overrides: t.cfg.Overrides,
		Listed: t.listed, OnlyCopies: t.onlyCopies, Voters: t.cfg.Voters, StateDir: t.cfg.StateDir,
	}
}

// seen returns the newest start of each node that the host knows. If a file is damaged,
// this start does not notice older copies, and RecordStart writes it again.
func (t *start) seen() map[chain.ClusterID]hostGeneration {
	seen := map[chain.ClusterID]hostGeneration{}
	for _, d := range byState(t.found, Identified) {
		key := d.File.Record.hostKey()
		seen[key], _ = t.cfg.readGeneration(key)
	}
	return seen
}

// apply carries out the plan. It returns the errors of the DIRs that failed.
func (t *start) apply(plan *Plan) (died map[string]error, err error) {
	if died, err = t.prepare(*plan); err != nil {
		return died, err // nothing is written yet, so a new plan can leave them out
	}
	if err := t.foundOrJoin(plan); err != nil {
		return nil, err
	}
	p := *plan
	if !p.Fresh {
		if err := t.checkPlan(p); err != nil {
			return nil, err
		}
		if err := t.strikeAllBut(plan, p.current); err != nil {
			return nil, err
		}
		t.writeHostRecords(p)
	}
	if died = t.write(p); len(died) > 0 {
		return died, joinFailures(died)
	}
	return nil, t.checkHeld(plan)
}

// checkPlan returns an error if the plan excludes stores for good, but the server could not start with it. The excluded
// stores may be what it lacks.
func (t *start) checkPlan(p Plan) error {
	excludes := t.cfg.OlderState || len(p.current) < len(p.listed) || slices.ContainsFunc(p.Use, func(u Use) bool { return !u.Replaces.IsZero() })
	if !excludes || t.cfg.CheckPlan == nil {
		return nil
	}
	return t.cfg.CheckPlan(p, func(dir string) error { return t.locks[dir].intact() })
}

// writeHostRecords updates the host records before the identities. After a crash in between, they
// would otherwise name the old file system of a DIR that has moved, and exclude it.
func (t *start) writeHostRecords(p Plan) {
	_ = t.cfg.writeHostRecords(p.Use, p.Record) // Set.WriteHostRecords tries again and returns the error
	for _, u := range p.Use {
		t.found[indexOf(t.found, u.Path)].Host = p.Record.hostRecord(u)
	}
}

// prepare creates and locks the missing DIRs, and probes all of them.
func (t *start) prepare(p Plan) (died map[string]error, err error) {
	died = map[string]error{}
	for _, u := range p.Use {
		if t.locks[u.Path] == nil {
			if err := t.create(u.Path); err != nil {
				return nil, creationError(u.Path, err)
			}
		}
		err := t.locks[u.Path].probe()
		if err == nil && u.Create {
			err = t.locks[u.Path].checkNeededCalls()
		}
		if err != nil {
			died[u.Path] = err
		}
	}
	// A disk may have been mounted during the probes. Check this before the first write,
	// because a record that replaces a store cannot be undone.
	for _, u := range p.Use {
		if err := t.locks[u.Path].intact(); err != nil {
			died[u.Path] = err
		}
	}
	if len(died) > 0 {
		return died, joinFailures(died)
	}
	return nil, nil
}

func creationError(path string, err error) error {
	if remedy := writeRemedy(path, err); remedy != "" {
		return fmt.Errorf("cannot create directory %s: %w: %s", path, err, remedy)
	}
	return fmt.Errorf("cannot create directory %s: %w", path, err)
}

// write writes the identities. It continues after a failure, so that the next plan finds the new
// stores of this one.
func (t *start) write(p Plan) (died map[string]error) {
	died = map[string]error{}
	made := t.made
	t.made = nil // the next start needs all directories in the record
	held := heldFS{t.cfg.FS, func(dir string) *lock { return t.locks[dir] }}
	for _, u := range writeOrder(p) {
		f := File{Store: u.Store, Record: p.Record}
		err := writeIdentity(held, u.Path, f)
		if err == nil {
			t.markWritten(u.Path, f)
		} else if u.Create || !isFull(err) && !vfs.IsNoDescriptor(err) {
			died[u.Path] = err
		}
	}
	if moved := t.findMoved(p); p.Fresh && len(moved) > 0 {
		t.removeIdentities(p)
		t.made = made
		return moved
	}
	return died
}

// findMoved returns the DIRs whose paths now lead to another directory.
func (t *start) findMoved(p Plan) map[string]error {
	moved := map[string]error{}
	for _, u := range p.Use {
		if err := t.locks[u.Path].intact(); errors.Is(err, errMoved) {
			moved[u.Path] = err
		}
	}
	return moved
}

// removeIdentities removes the identities of a new cluster, which has served nothing. A disk was
// mounted while they were written. If it has another cluster, the next start would find
// directories of both.
func (t *start) removeIdentities(p Plan) {
	for _, u := range p.Use {
		if u.Create {
			_ = t.locks[u.Path].remove(FileName) // fails if it was not written
		}
	}
}

func joinFailures(died map[string]error) error {
	var errs []error
	for path, err := range died {
		errs = append(errs, fmt.Errorf("directory %s: %w", path, err))
	}
	return errors.Join(errs...)
}

// checkHeld returns an error unless a majority of the voters has the record. Some may lack it
// because their disks are full, and a later start could then miss it.
func (t *start) checkHeld(p *Plan) error {
	var agree []chain.StoreID
	for _, u := range p.Use {
		if t.found[indexOf(t.found, u.Path)].File.Record.Agrees(p.Record) {
			agree = append(agree, u.Store)
		}
	}
	if p.Record.Witness != 0 {
		return t.checkHeldByListed(p, agree)
	}
	have, voters := count(p.Record.Voters(), agree), len(p.Record.Voters())
	if n := count(p.formerVoters, agree); 2*n < len(p.formerVoters) {
		have, voters = n, len(p.formerVoters)
	}
	if 2*have > voters {
		return nil
	}
	return fmt.Errorf("the new list of stores was written to only %d of %d %s, but needs a majority: free space on their disks", have, voters, p.Record.votersName())
}

// writeOrder returns the DIRs to write. Voters come first, because a change takes effect on a
// majority of them. New DIRs come last, because they are not voters.
func writeOrder(p Plan) []Use {
	rank := func(u Use) int {
		if u.Create {
			return 2
		}
		if s, ok := p.Record.Find(u.Store); ok && s.Voter {
			return 0
		}
		return 1
	}
	out := slices.DeleteFunc(slices.Clone(p.Use), func(u Use) bool { return !u.Create && !u.Stale })
	slices.SortStableFunc(out, func(a, b Use) int { return rank(a) - rank(b) })
	return out
}

// errList is returned for a missing directory with a comma or a space in its name. It is probably a list, and
// would become a single store.
var errList = errors.New("its name has a comma or a space: separate the arguments with spaces and without quotes, and directories in CATENA_DIRS with commas; " +
	"if this is the name of one directory, create it yourself")

// create creates a missing directory and its parents durably, and locks it. The error is errMoved
// if the result is not an empty directory in the planned file system, which means that a disk was
// mounted meanwhile.
func (t *start) create(path string) error {
	var missing []string
	for p := path; p != filepath.Dir(p); p = filepath.Dir(p) {
		if _, err := os.Stat(p); err == nil {
			break
		}
		if strings.ContainsAny(filepath.Base(p), ", ") {
			return errList
		}
		missing = append(missing, p)
	}
	for _, p := range slices.Backward(missing) {
		if err := t.mkdir(p); err != nil {
			return err
		}
	}
	for _, p := range missing {
		if err := t.cfg.FS.SyncDir(filepath.Dir(p)); err != nil {
			return err
		}
	}
	now, err := t.look(path)
	if err != nil {
		return err
	}
	planned := &t.found[indexOf(t.found, path)]
	if now.LacksCall {
		return errors.New(now.Detail)
	}
	if now.State != Empty || now.Mount != planned.Mount {
		return fmt.Errorf("%w (%s)", errMoved, cmp.Or(now.refusal(), now.absence()))
	}
	*planned = now
	return nil
}

// mkdir creates a directory and remembers it for abandon.
func (t *start) mkdir(path string) error {
	// The mode is 0700, because a DIR has keys and objects.
	if err := os.Mkdir(path, 0o700); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return nil // created meanwhile; create inspects it
		}
		return err
	}
	info, err := os.Lstat(path)
	if err == nil {
		t.made = append(t.made, madeDir{path, info})
	}
	return err
}

// abandon releases the locks of a failed attempt and removes the directories that it created. In a
// mount point, they would look like emptied stores to the next attempt.
func (t *start) abandon() {
	for _, l := range t.locks {
		l.release(true)
	}
	for _, m := range slices.Backward(t.made) {
		if now, err := os.Lstat(m.path); err == nil && os.SameFile(now, m.info) {
			_ = t.cfg.FS.Remove(m.path) // fails if there is a file in it
		}
	}
}

// markDead marks a DIR as dead. It keeps the id of the store for messages.
func (t *start) markDead(path string, err error) {
	d := &t.found[indexOf(t.found, path)]
	d.State, d.Detail = Dead, err.Error()
	d.File = File{Store: d.File.Store}
	t.locks[path].release(false)
	delete(t.locks, path)
}

// markWritten records the new identity of a DIR, for the next plan.
func (t *start) markWritten(path string, f File) {
	d := &t.found[indexOf(t.found, path)]
	d.State, d.File = Identified, f
}

func (t *start) finish(p Plan) *Set {
	s := &Set{cfg: t.cfg, plan: p, record: p.Record, bases: [][]chain.StoreID{p.Record.Voters()}, locks: map[chain.StoreID]*lock{},
		written: map[chain.StoreID]uint64{}, live: map[chain.StoreID]string{}, failed: map[chain.StoreID]bool{}, died: map[chain.StoreID]chan struct{}{}}
	s.isShared.Store(p.Record.Shared)
	s.witness, s.testsCopies = t.cfg.openWitness(&p.Record, p.listed), t.testsCopies
	if p.Record.Witness == 0 && len(t.listed) > 0 {
		_ = s.witness.reopen() // it deletes the old list; the generation also excludes those DIRs after RecordStart
	}
	s.released = map[chain.StoreID]*lock{}
	s.onDisk, s.found = map[chain.StoreID]Record{}, map[chain.StoreID]DirState{}
	for _, u := range p.Use {
		s.found[u.Store] = t.found[indexOf(t.found, u.Path)]
		s.noteWritten(s.found[u.Store].File)
		s.folders = append(s.folders, t.cfg.findFolders(s.found[u.Store])...)
		s.live[u.Store], s.died[u.Store] = u.Path, make(chan struct{})
		s.locks[u.Store] = t.locks[u.Path]
		t.cfg.reportLimits(t.locks[u.Path])
		delete(t.locks, u.Path)
	}
	for _, l := range t.locks { // inspected, but not used
		l.release(true)
	}
	return s
}
