package datadir

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// A DIR that was restored from an image, or that was moved with cp and started from its old path again, has an
// older state than the one that its store has acknowledged. Members of a chain notice that if one of them is
// current. If all of them are old, they would serve as if everything since then had never been written. So
// a server raises the generation of the record when it starts, while it runs, and when it stops. It then records
// which DIRs have it (Store.Written). A DIR with an older generation is not used.
//
// If all DIRs are copies, their records are old too. So the host also remembers the newest generation.

// clusterFolder is the subdirectory of the state directory with the newest generation of each node.
const clusterFolder = "clusters"

// hostGeneration describes the newest start with a cluster on this host.
type hostGeneration struct {
	Generation uint64 `json:"generation"`
	// Start is the id of the start, or 0 in files of older releases.
	Start uint64 `json:"start,omitempty"`
	// Paths has the DIRs that it used.
	Paths []string `json:"paths,omitempty"`
	// Added has the paths of the stores with Store.Added.
	Added []string `json:"added,omitempty"`
	// Started is the time of the start, or zero in files of older releases.
	Started time.Time `json:"started,omitzero"`
	// History is the id of the last recovery before the start, or zero.
	History chain.ID128 `json:"history,omitzero"`
}

func clusterKind() dirfile.Kind { return dirfile.Kind{Name: "cluster", Version: 1} }

// readGeneration returns what this host knows about a node, or zero. key is its Record.hostKey.
func (c Config) readGeneration(key chain.ID128) (g hostGeneration, err error) {
	if c.StateDir == "" || key.IsZero() {
		return g, nil
	}
	_, err = c.readHostFile(clusterFolder, key.String(), clusterKind(), &g)
	return g, err
}

// RecordStart raises the generation of the record, so that a later start recognizes DIRs that were copied
// before this one. It must be called when everything has started, or a start that failed would count.
//
// If another process still uses the DIRs of the last start, this process tests copies of them. Then the host
// does not remember its start.
func (s *Set) RecordStart() error {
	isBackupTrial := s.cfg.othersServe(s.Record().hostKey(), s.Dirs())
	s.writing.Lock()
	defer s.writing.Unlock()
	s.started, s.isBackupTrial = time.Now().UTC().Truncate(time.Second), isBackupTrial
	next := s.Record()
	next.addStart(rand.Uint64() | 1)
	next.Origin = nil
	if next.FirstAccount == "" {
		next.FirstAccount = s.firstAccount
	}
	return s.raiseGeneration(next)
}

// RecordProgress is like RecordStart, for DIRs that were copied since the start. It does nothing before RecordStart.
func (s *Set) RecordProgress() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.started.IsZero() {
		return nil
	}
	if len(s.bases) > 1 && !s.needsNewVoters() && !s.rewriteToMajority() {
		return errors.New("identity: most directories cannot be written")
	}
	return s.raiseGeneration(s.Record())
}

// rewriteToMajority writes the current record again, and reports whether most voters have it. Until then, the generation
// must not rise. A DIR that ran ahead of the others would seem to have diverged. The caller holds writing.
func (s *Set) rewriteToMajority() bool {
	r := s.Record()
	var have []chain.StoreID
	for _, u := range s.publish(r) {
		if !s.hasFailed(u.Store) && s.writeLive(u, File{Store: u.Store, Record: r}) == nil {
			have = append(have, u.Store)
		}
	}
	if _, hasWitness := s.Listed(); hasWitness {
		return s.commitByWitness(&r, have) == nil
	}
	return 2*count(r.Voters(), have) > len(r.Voters())
}

// raiseGeneration writes the record, which makes every existing copy stale. Nothing depends on this write, so an error
// excludes a DIR from later ones only if its store has failed. The caller holds writing.
func (s *Set) raiseGeneration(next Record) error {
	// The second record says who has the first one.
	for range 2 {
		if err := s.writeExcluding(next, s.hasFailed); err != nil {
			return err
		}
		next = s.Record()
	}
	if s.cfg.StateDir == "" || s.isBackupTrial {
		return nil
	}
	seen := hostGeneration{Generation: next.Generation, Start: next.Starts[len(next.Starts)-1].ID, Paths: s.Dirs(), Added: next.addedDirs(), Started: s.started}
	seen.History = next.History.Last()
	return s.recordError(&s.generationErr, s.cfg.writeHostFile(clusterFolder, next.hostKey().String(), clusterKind(), seen))
}

// othersServe reports whether another process uses DIRs of the last start other than dirs. It does not touch a disk that
// hangs.
func (c Config) othersServe(key chain.ID128, dirs []string) bool {
	last, _ := c.readGeneration(key)
	rest := slices.DeleteFunc(last.Paths, func(dir string) bool { return slices.Contains(dirs, dir) })
	hanging := c.findHanging(rest)
	return slices.ContainsFunc(rest, func(dir string) bool { return hanging[dir] == nil && isInUse(dir) })
}

// isCopy reports whether a DIR has an older state than its store had.
func (r *Record) isCopy(d DirState) bool {
	s, ok := r.Find(d.File.Store)
	return ok && d.State == Identified && d.File.Record.Generation < s.Written
}

// ignoreCopy ignores a DIR with an older copy of a store.
func (p *Plan) ignoreCopy(d DirState, s *Store) {
	newest := fmt.Sprintf("start with %s, where it was last used", s.Path)
	if s.Path == d.Path {
		newest = "bring back its newest state"
	}
	p.ignore(d.Path, fmt.Sprintf("it has an older copy of disk %s, which lacks what was written since: %s; "+
		"if that is lost and objects are missing, stop the server and run `catena recover DIR...`, which uses the copy", s.ID, newest))
}

// checkCopies returns an error if the copies among the DIRs in use contradict the newest state among them. That
// must have a master which the copies cannot outvote.
func (p *Plan) checkCopies(found []DirState) error {
	var copies, newer []string
	voters, outvoted := 0, 0
	for _, u := range p.Use {
		s, _ := p.Record.Find(u.Store)
		switch isCopy := p.Record.isCopy(found[indexOf(found, u.Path)]); {
		case isCopy && s.Voter:
			copies, outvoted = append(copies, u.Path), outvoted+1
		case isCopy:
			copies = append(copies, u.Path)
		case s.Voter:
			newer, voters = append(newer, u.Path), voters+1
		default:
			newer = append(newer, u.Path)
		}
	}
	most := len(p.Record.Voters()) / 2
	switch {
	case len(newer) == 0 || voters > 0 && outvoted <= most:
		return nil
	case voters > 0:
		return refuse(fmt.Sprintf("start it with the newest state in %s, and only %d of the older copies in %s, and with --older-state", strings.Join(newer, ", "), most, strings.Join(copies, ", ")))
	}
	return refuse(fmt.Sprintf("start it without %s: no master knows the newer state there", strings.Join(newer, ", ")))
}

// generationGap exceeds the number of changes that a missing DIR can have seen since the host's record of
// the last start.
const generationGap = 1 << 40

// checkAge returns an error if most voters are older than the newest start that the host knows.
func (p *Plan) checkAge(found []DirState, o Options) error {
	var older []string
	seen := o.Seen[p.Record.hostKey()]
	for _, u := range p.Use {
		s, _ := p.Record.Find(u.Store)
		if s.Voter && found[indexOf(found, u.Path)].File.Record.Generation < seen.Generation {
			older = append(older, u.Path)
		}
	}
	switch {
	case len(p.current) > 0:
		return nil
	case len(older) >= p.Record.startQuorum():
	case len(p.listed) > 0:
		return refuse(fmt.Sprintf("the witness in the state directory shows that only %s had the newest state: bring that back", p.Record.pathsOf(p.listed)))
	default:
		return nil // the others cannot be outvoted
	}
	given, last := strings.Join(older, ", "), strings.Join(seen.Paths, ", ")
	if given == last {
		return refuse(fmt.Sprintf("%s were restored from older copies: bring back their newest state", given))
	}
	return refuse(
		fmt.Sprintf("the last start of this cluster used %s, which has newer data than %s: start with these directories", last, given),
		"if that start was only a test of copies, go on as if they were lost")
}

// goOnFromCopies marks the missing stores as given up. They have data that the others will never know.
func (p *Plan) goOnFromCopies(o Options) {
	for i := range p.Lost {
		s, _ := p.Record.Find(p.Lost[i].Store.ID)
		s.GivenUp, p.Lost[i].Store.GivenUp = true, true
	}
	p.dropWitness()
	p.Record.addStart(0) // the gap is not part of the last start, or it would hide that the copies have diverged
	p.Record.Generation = max(p.Record.Generation, o.Seen[p.Record.hostKey()].Generation) + generationGap
	p.Record.forgetWritten()
}

// forgetWritten makes no DIR count as an older copy by this record.
func (r *Record) forgetWritten() {
	for i := range r.Stores {
		r.Stores[i].Written = 0
	}
}
