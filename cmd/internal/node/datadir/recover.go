package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/base/phrase"
)

// This file supports `catena recover`. It writes nothing to the state directory, which may be lost: the next start does that.

// Remains describes what is left of a stopped node.
type Remains struct {
	// Plan has the newest record as it is, the DIRs that a recovery uses, and the stores that it gives up. Unlike a start, a recovery
	// uses older copies, replaced stores, and stores with a damaged identity.
	Plan
	// Copies has the stores in use that may be older copies.
	Copies []chain.StoreID
	// Unidentified has the DIRs in use whose identity file is damaged or missing.
	Unidentified []Use
	// Refusal is why a start with the same DIRs would fail, or nil.
	Refusal error
	// IsBehind is set if the host knows that the node went on without any of the DIRs in use.
	IsBehind bool
	// LacksWitness is set if the node had a witness, but the state directory does not have it. IsBehind may then be false by mistake.
	LacksWitness bool
	// LeftOut has the lost stores that are still readable at their recorded paths.
	LeftOut []Store

	cfg  Config
	seen hostGeneration
	// read has the DIRs in use as they were read, and files the identities that count for them.
	read  []DirState
	files map[string]File
}

// recoverCommand returns the command for a refusal. It names the state directory, because only that shows whether DIRs are stale,
// and the operator's shell may have another one than the server.
func recoverCommand(stateDir string) string {
	if stateDir == "" {
		return "`catena recover DIR...`"
	}
	return "`catena recover --state-dir " + phrase.ShellQuote(stateDir) + " DIR...`"
}

// RunningError means that a server uses a DIR.
type RunningError struct{ Dir string }

func (e *RunningError) Error() string { return "a server is running on " + e.Dir }

// Look returns what the DIRs have. It changes nothing, and holds no lock. It returns a *RunningError if one is in use.
func Look(cfg Config) (*Remains, error) {
	cfg = cfg.withDefaults()
	var err error
	for _, dirs := range []*[]string{&cfg.Dirs, &cfg.NewStores} {
		if *dirs, err = absolute(*dirs); err != nil {
			return nil, err
		}
	}
	t := &start{cfg: cfg, hanging: cfg.findHanging(cfg.Dirs)}
	for _, path := range cfg.Dirs {
		t.found = append(t.found, t.peek(path))
	}
	if used := byState(t.found, InUse); len(used) > 0 {
		return nil, &RunningError{Dir: used[0].Path}
	}
	if err := refuse(checkReadable(t.found)...); err != nil {
		return nil, err
	}
	r := &Remains{cfg: cfg, files: map[string]File{}}
	found := cfg.withSpares(t.found)
	if known := byState(found, Identified); len(known) > 0 {
		t.cfg.Roles = known[0].File.Record.NodeRoles()
	}
	t.listed = t.readListed()
	o := t.options(t.seen(), false /* joins */)
	_, r.Refusal = Decide(t.found, o)
	if err := r.choose(found, o); err != nil {
		return nil, err
	}
	for _, u := range r.Use {
		d := t.found[indexOf(t.found, u.Path)]
		r.read = append(r.read, d)
		if d.State == Damaged {
			r.Unidentified = append(r.Unidentified, u)
		}
	}
	r.findLeftOut()
	return r, nil
}

// peek is like look, but takes no lock and needs no right to write.
func (t *start) peek(path string) DirState {
	d := DirState{Path: path}
	if err := t.hanging[path]; err != nil {
		return DirState{Path: path, State: Dead, Detail: err.Error()}
	}
	if err := d.locate(); err != nil {
		return d.withError(err)
	}
	if isInUse(path) {
		return DirState{Path: path, State: InUse}
	}
	d = d.readIdentity(t.cfg.FS)
	d.Mount.System = t.cfg.isSystem(d.Mount.FS)
	host, _ := t.cfg.readHostRecord(path) // the state directory is optional here
	last, _ := t.cfg.readGeneration(host.hostKey())
	d.setHost(host, last)
	return d
}

// checkReadable returns a problem for each DIR that may have data, but that this process cannot judge.
func checkReadable(found []DirState) (problems []string) {
	for _, d := range found {
		switch {
		case d.State == NotUsable && d.Denied:
			problems = append(problems, fmt.Sprintf("directory %s cannot be read (%s): run this command as root, or as the server's user", d.Path, d.Detail))
		case d.State == Newer || d.State == NotOpened:
			problems = append(problems, d.refusal())
		}
	}
	return append(problems, checkDistinct(found)...)
}

// withSpares returns a copy of the DIRs in which the spares replace damaged identities. A stale spare makes its DIR an older copy.
func (c Config) withSpares(given []DirState) []DirState {
	found := slices.Clone(given)
	for i := range found {
		d := &found[i]
		if d.State != Damaged {
			continue
		}
		spare, errSpare := c.readSpare(d.Path)
		id, errStore := c.StoreOf(d.Path)
		if errSpare == nil && (errStore != nil || spare.Store == id) { // a repair of the store can restore its id
			d.State, d.File, d.Detail = Identified, spare, ""
		}
	}
	return found
}

// choose decides which DIRs a recovery uses.
func (r *Remains) choose(given []DirState, o Options) error {
	given = forgetUnfinishedAdds(given)
	found, forHistory, problems := chooseHistory(given, o)
	if len(problems) > 0 { // the operator may return to a history that the host has left
		r.IsBehind = true
		found, forHistory, problems = chooseHistory(given, Options{Overrides: o.Overrides})
	}
	if len(problems) > 0 {
		return refuse(problems...)
	}
	found = findUnmounted(found, forHistory)
	record, _ := newest(byState(found, Identified))
	setAsideRemoved(found, record, forHistory)
	r.identifyDamaged(found, record)
	if err := refuse(checkSameCluster(byState(found, Identified))...); err != nil {
		return err
	}
	r.Record, r.seen = record.Clone(), o.Seen[record.hostKey()]
	r.useAll(found)
	r.findLost(found)
	if err := r.checkUsable(); err != nil {
		return err
	}
	seen := forHistory.Seen[record.hostKey()]
	origin := r.origin()
	r.LacksWitness = origin.Witness != 0 && len(o.Listed[origin.Witness]) == 0
	r.IsBehind = r.IsBehind || origin.isBehind(seen, o) || record.hasDiverged(seen)
	return nil
}

// origin describes the DIRs in use as they were at their last start, even if a recovery has changed them since.
func (r *Remains) origin() *Origin {
	if r.Record.Origin != nil {
		return r.Record.Origin
	}
	origin := &Origin{Generation: r.Record.Generation, Witness: r.Record.Witness}
	for _, id := range r.Record.Voters() {
		if r.uses(id) {
			origin.Voters = append(origin.Voters, id)
		}
	}
	return origin
}

// identifyDamaged identifies the DIRs without any readable identity by their stores. Their age is unknown, so they count as older copies.
func (r *Remains) identifyDamaged(found []DirState, record Record) {
	for i := range found {
		d := &found[i]
		if d.State != Damaged {
			continue
		}
		id, err := r.cfg.StoreOf(d.Path)
		if _, ok := record.Find(id); ok && err == nil {
			d.State, d.File = Identified, File{Store: id, Record: record.Clone()}
			d.File.Record.Generation = 1
		}
	}
}

// useAll uses every DIR with a store of the record, unless that was given up.
func (r *Remains) useAll(found []DirState) {
	for _, d := range found {
		s, isRecorded := r.Record.Find(d.File.Store)
		switch {
		case d.State != Identified:
			r.Ignored = append(r.Ignored, Ignored{Path: d.Path, Reason: d.absence()})
		case !isRecorded:
			r.Ignored = append(r.Ignored, Ignored{Path: d.Path, Reason: "its store is not in this node's record"})
		case s.GivenUp:
			r.Ignored = append(r.Ignored, Ignored{Path: d.Path, Reason: "the others went on without it; `catena export` reads it"})
		default:
			r.Use, r.files[d.Path] = append(r.Use, Use{Path: d.Path, Store: s.ID}), d.File
			if r.Record.isCopy(d) {
				r.Copies = append(r.Copies, s.ID)
			}
		}
	}
}

func (r *Remains) checkUsable() error {
	switch {
	case len(r.Use) == 0:
		problems := []string{"none of the directories has a store that can be used: give those that still have data"}
		for _, d := range r.Ignored {
			problems = append(problems, d.Path+": "+d.Reason)
		}
		return refuse(problems...)
	case !r.Record.Formed:
		return errors.New("the first start in these directories was interrupted, so they have no data: start the server as usual")
	case r.Record.Removed:
		return errors.New("the directories belong to a node that was removed from its cluster")
	}
	return nil
}

// findLeftOut looks for the lost stores at their recorded paths, so that a mistake in the command line gives up no disk that works.
func (r *Remains) findLeftOut() {
	for _, l := range r.Lost {
		path := l.Store.Path
		if l.Store.GivenUp || slices.Contains(r.cfg.Dirs, path) || r.cfg.findHanging([]string{path})[path] != nil {
			continue
		}
		if d := (DirState{Path: path}).readIdentity(r.cfg.FS); d.State == Identified && d.File.Store == l.Store.ID {
			r.LeftOut = append(r.LeftOut, l.Store)
		}
	}
}

// Dirs returns the paths of the DIRs in use.
func (r *Remains) Dirs() (dirs []string) {
	for _, u := range r.Use {
		dirs = append(dirs, u.Path)
	}
	return dirs
}

// RebuildIdentities writes the identities of the Unidentified DIRs. Those without a current spare get the newest record, so they
// count as current afterwards.
func (r *Remains) RebuildIdentities() error {
	cfg := r.cfg
	cfg.FS = ownerFS{cfg.FS}
	for _, u := range r.Unidentified {
		f := r.files[u.Path]
		if slices.Contains(r.Copies, u.Store) {
			f = File{Store: u.Store, Record: r.Record}
		}
		if err := cfg.lockAndWrite(u.Path, f); err != nil {
			return fmt.Errorf("directory %s: %w", u.Path, err)
		}
	}
	return nil
}

// Recover begins a new history with the DIRs in use, and gives up all other stores. prepare writes the files that the next start needs.
//
// It first marks each identity, then calls prepare, and then writes the new record. So after a crash, a start either is refused
// because of a mark, or finds the new record, and everything that prepare has written.
func (r *Remains) Recover(id chain.ID128, now time.Time, prepare func(dirfile.FS) error) error {
	locks := map[string]*lock{}
	defer func() {
		for _, l := range locks {
			l.release(true)
		}
	}()
	for _, old := range r.read {
		l, err := acquire(old.Path)
		if err != nil {
			return fmt.Errorf("directory %s: %w", old.Path, err)
		}
		locks[old.Path] = l
		if d := old.readIdentity(r.cfg.FS); !reflect.DeepEqual(d.File, old.File) {
			return fmt.Errorf("directory %s has changed meanwhile: run the command again", old.Path)
		}
	}
	held := heldFS{ownerFS{r.cfg.FS}, func(dir string) *lock { return locks[dir] }}
	err := r.writeAll(held, func(u Use) File {
		f := r.files[u.Path]
		if f.Record.History.Last() != r.Record.History.Last() { // it has missed the end of an earlier recovery
			f.Record = r.Record
		}
		f.Recovering = id
		return f
	})
	if err != nil {
		return err
	}
	if err := prepare(held); err != nil {
		return err
	}
	next := r.nextRecord(id, now)
	return r.writeAll(held, func(u Use) File { return File{Store: u.Store, Record: next} })
}

func (r *Remains) writeAll(held dirfile.FS, file func(Use) File) error {
	for _, u := range r.Use {
		if err := writeWithSpare(held, u.Path, file(u)); err != nil {
			return fmt.Errorf("directory %s: %w", u.Path, err)
		}
	}
	return nil
}

// nextRecord returns the first record of a new history. It keeps paths and mounts, because the command may run elsewhere than the server.
func (r *Remains) nextRecord(id chain.ID128, now time.Time) Record {
	p := Plan{Record: r.Record.Clone(), Use: r.Use, Lost: slices.Clone(r.Lost)}
	for i := range p.Record.Stores {
		if s := &p.Record.Stores[i]; p.uses(s.ID) {
			s.ReplacedBy = chain.StoreID{}
		} else {
			s.Added = false // a start must not look at its path
		}
	}
	p.Record.Origin = r.origin()
	if r.IsBehind { // the operator has accepted that
		p.Record.Origin = nil
	}
	p.voteWithPresent()
	p.goOnFromCopies(Options{Seen: map[chain.ClusterID]hostGeneration{p.Record.hostKey(): r.seen}})
	if now.Before(r.seen.Started) {
		now = r.seen.Started
	}
	p.Record.History, p.Record.Gone = append(slices.Clip(p.Record.History), Fork{ID: id, Time: now.UTC()}), false
	return p.Record
}

// ownerFS gives the files that root writes to the server's user, who must be able to read them.
type ownerFS struct{ dirfile.FS }

// WriteSync implements dirfile.FS.
func (o ownerFS) WriteSync(path string, data []byte, perm fs.FileMode) error {
	owner := ownerOf(filepath.Dir(path))
	if os.Geteuid() != 0 || owner.Uid == 0 {
		return o.FS.WriteSync(path, data, perm)
	}
	// The second write keeps the owner, and its sync makes that durable.
	if err := o.FS.WriteSync(path, nil, perm); err != nil {
		return err
	}
	if err := os.Lchown(path, int(owner.Uid), int(owner.Gid)); err != nil {
		return err
	}
	return o.FS.WriteSync(path, data, perm)
}

// ownerOf describes a file that the server has created in a DIR. The DIR itself may be a mount point that belongs to root.
func ownerOf(dir string) (st unix.Stat_t) {
	for _, name := range []string{StoreFolder, RaftFolder, FileName} {
		if unix.Stat(filepath.Join(dir, name), &st) == nil {
			break
		}
	}
	return st
}
