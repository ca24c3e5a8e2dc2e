package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
)

// restart returns the plan for a formed node. record is the newest record.
func restart(found []DirState, record Record, o Options) (Plan, error) {
	p, changed, err := present(found, record, o, false)
	if err == nil {
		err = p.checkAge(found, o)
	}
	if err != nil || o.OlderState {
		if p, err = useCopies(found, record, o, err); err != nil {
			return Plan{}, err
		}
		changed = true
	}
	p.noteReplaced(found)
	p.noteLost()
	placed, err := p.placeEmpty(found, o)
	if err != nil {
		return Plan{}, err
	}
	p.ignoreRest(found)
	changed = p.keepFeature(found) || changed
	changed = p.followRemoved(found) || changed
	changed = o.OnlyCopies && p.forgetAdded() || changed
	if p.keepRecord() || changed || placed {
		p.raiseGeneration(p.Record)
	}
	slices.SortStableFunc(p.Use, func(a, b Use) int { return indexOf(found, a.Path) - indexOf(found, b.Path) })
	p.Notes = append(p.Notes, standingNotes(found, p)...)
	return p, nil
}

// present returns a plan that uses the present stores, with or without older copies. It returns an error unless
// they have a majority of the voters. changed reports whether the record has changed.
func present(found []DirState, record Record, o Options, copies bool) (p Plan, changed bool, err error) {
	p = Plan{Record: record.Clone(), replacedAt: map[chain.StoreID]string{}}
	if changed, err = p.usePresent(found, o, copies); err != nil {
		return p, false, err
	}
	p.findLost(found)
	changed = p.consultWitness(found, o, copies) || changed
	changed = p.consultHost(found, o) || changed
	if o.Restoring && len(p.Use) > 0 && p.checkMajority(o.StateDir) != nil {
		p.voteWithPresent()
		changed = true
	}
	return p, changed, p.checkMajority(o.StateDir)
}

// useCopies returns a plan that uses older copies, if OlderState allows it. refused says why there is no start
// without them, and is nil if there is one. Then the missing stores can still return.
func useCopies(found []DirState, record Record, o Options, refused error) (Plan, error) {
	p, _, err := present(found, record, o, true)
	if err != nil {
		return Plan{}, cmp.Or(refused, err) // the copies do not help
	}
	err = p.checkCopies(found)
	if !o.OlderState {
		return Plan{}, errors.Join(refused, refuse(copiesAdvice(record, o)...))
	}
	if err == nil && refused != nil {
		p.goOnFromCopies(o)
	}
	return p, err
}

// copiesAdvice returns how to go on if the newest DIRs are missing.
func copiesAdvice(record Record, o Options) []string {
	const lost = "if they are lost for good, "
	recovery := lost + "run " + recoverCommand(o.StateDir) + ": it shows what is left, and asks before it gives up the rest"
	// A recovery gives up the nodes that do not answer, so it cannot help if none of them starts.
	const allNodes = "only if ALL nodes of a cluster were restored from copies, start each once with --older-state instead"
	switch {
	case !record.Shared:
		return []string{recovery}
	case o.Restoring: // no master can admit a new node
		return []string{lost + "restore to an empty directory, or on another node"}
	case record.NodeRoles().HasAny(chain.RoleMaster):
		return []string{recovery, allNodes}
	}
	return []string{lost + "join as a new node with --join TOKEN@HOST and empty directories: the other nodes refill it", allNodes}
}

func indexOf(found []DirState, path string) int {
	return slices.IndexFunc(found, func(d DirState) bool { return d.Path == path })
}

// usePresent adds the present stores to the plan, except for replaced ones that the operator does not
// want to use again, and older copies unless copies is set. It reports whether the record of a store has changed.
func (p *Plan) usePresent(found []DirState, o Options, copies bool) (moved bool, err error) {
	var problems []string
	for _, d := range byState(found, Identified) {
		s, ok := p.Record.Find(d.File.Store)
		if ok && slices.Contains(o.ReplacedStores, d.Path) {
			moved = p.reuse(s, d.Path) || moved
		}
		switch {
		case !ok:
			problems = append(problems, fmt.Sprintf("directory %s has store %s of this cluster, which is not in this node's record: start without it", d.Path, d.File.Store))
			continue
		case s.Replaced():
			p.replacedAt[s.ID] = d.Path
			continue // noteReplaced ignores it
		case s.GivenUp:
			p.ignoreGivenUp(d)
			continue
		case !copies && p.Record.isCopy(d):
			p.ignoreCopy(d, s)
			continue
		case s.Path != d.Path:
			p.Notes = append(p.Notes, fmt.Sprintf("store %s has moved from %s to %s", s.ID, s.Path, d.Path))
			s.Path, moved = d.Path, true
		}
		if d.Mount != (Mount{}) && s.Mount != d.Mount {
			s.Mount, moved = d.Mount, true
		}
		p.Use = append(p.Use, Use{Path: d.Path, Store: s.ID, Stale: !d.File.Record.Equal(p.Record)})
	}
	// If a later store has moved, the earlier ones are stale, too. raiseGeneration marks them.
	return moved, refuse(problems...)
}

// reuse uses a replaced store again. It returns false if the store was not replaced.
func (p *Plan) reuse(s *Store, path string) bool {
	if !s.Replaced() {
		p.Notes = append(p.Notes, fmt.Sprintf("--replaced-store %s has no effect, because store %s was not replaced; "+
			"if the replaced one is below the mount point, stop the server, unmount the disk, and start with the flag again", path, s.ID))
		return false
	}
	p.Notes = append(p.Notes, fmt.Sprintf("using store %s in %s again, which store %s had replaced", s.ID, path, s.ReplacedBy))
	s.ReplacedBy = chain.StoreID{}
	return true
}

// ignore ignores a DIR with a store, and adds a note about it.
func (p *Plan) ignore(path, why string) {
	p.Ignored = append(p.Ignored, Ignored{Path: path, Reason: why})
	p.Notes = append(p.Notes, fmt.Sprintf("directory %s is not used, because %s", path, why))
}

// ignoreGivenUp ignores a DIR whose store was given up.
func (p *Plan) ignoreGivenUp(d DirState) {
	p.ignore(d.Path, fmt.Sprintf("the others went on from an older state without its disk %s; `catena recover --found %s` heals lost objects from it; "+
		"to use the disk again, stop the server, move everything in it elsewhere, and start with the empty directory", d.File.Store, d.Path))
}

// noteReplaced ignores the DIRs with replaced stores and adds notes about them. Their data may be
// needed until every chain has all its copies.
func (p *Plan) noteReplaced(found []DirState) {
	for _, d := range byState(found, Identified) {
		s, _ := p.Record.Find(d.File.Store)
		if !s.Replaced() {
			continue
		}
		by := s.ReplacedBy
		for next, _ := p.Record.Find(by); next.Replaced(); next, _ = p.Record.Find(by) {
			by = next.ReplacedBy
		}
		then := "after that, you can empty it and add it as a new disk"
		if !p.uses(by) {
			then = fmt.Sprintf("start with the directory of disk %s", by)
		}
		if l, _ := p.FindLost(by); l.Hidden {
			then = "the new directory is below the mount point: unmount the disk and restart to use it"
		}
		why := fmt.Sprintf("its disk %s was replaced by disk %s: keep it as it is until `catena status --wait` succeeds; %s; if objects are missing without it, start once with --replaced-store %s", s.ID, by, then, d.Path)
		p.ignore(d.Path, why)
	}
}

// UseAgain returns how to use a store again that was replaced.
func (p *Plan) UseAgain(s Store) string {
	if path, ok := p.replacedAt[s.ID]; ok {
		return fmt.Sprintf("it was replaced: to use it again, start once with --replaced-store %s", path)
	}
	return fmt.Sprintf("it was replaced: to use it again, mount its old disk, which was at %s, at a path of its own, "+
		"and start once with --replaced-store DIR, where DIR is its directory there, and DIR added to the other directories", s.Path)
}

// findLost lists the recorded stores that are not used, replaced or removed.
func (p *Plan) findLost(found []DirState) {
	for _, s := range p.Record.Stores {
		if s.Replaced() || s.isDropped() || p.uses(s.ID) {
			continue
		}
		l := Lost{Store: s, Reason: "the server was started without its directory", State: Missing}
		if i := dirOf(s, found); i >= 0 {
			d := found[i]
			l.Store.Path, l.Reason, l.State = d.Path, d.absence(), d.State
			l.Hidden, l.Hung = d.State == Covering, d.Hung
			if d.State == Damaged {
				l.Reason += "; to use it again, stop the server and run `catena recover DIR...`"
			}
			if d.State == Identified {
				l.Found, l.Hidden = d.File.Store, isUnmounted(d.Mount, s.Mount)
			}
			if p.Record.isCopy(d) && d.File.Store == s.ID {
				l = Lost{Store: s, Reason: d.Path + " has only an older copy", State: Missing}
				if s.Path == d.Path {
					l.State, l.OlderCopy = Damaged, true // it can only be replaced
				}
			}
			if s.GivenUp {
				l.Reason, l.Found, l.Hidden = "the others went on from an older state without it", chain.StoreID{}, false
			}
			if s.GivenUp && len(p.Record.History) > 0 {
				l.Reason = "the others went on without it; if it still has data, that belongs to another history: `catena recover --found` heals lost objects from it, and `catena export` reads it"
			}
			if l.Hidden && d.State == Identified {
				l.Reason = fmt.Sprintf("it is below the mount point, and a disk with another store, %s, is mounted there", l.Found)
			}
		}
		p.Lost = append(p.Lost, l)
	}
}

// dirOf returns the index of the DIR that has the store. If its identity is unknown, it is the
// DIR at the recorded path, or -1.
func dirOf(s Store, found []DirState) int {
	if i := slices.IndexFunc(found, func(d DirState) bool { return d.File.Store == s.ID }); i >= 0 {
		return i
	}
	return indexOf(found, s.Path)
}

// FindLost returns what is known about a lost store.
func (p *Plan) FindLost(id chain.StoreID) (Lost, bool) {
	i := slices.IndexFunc(p.Lost, func(l Lost) bool { return l.Store.ID == id })
	if i < 0 {
		return Lost{}, false
	}
	return p.Lost[i], true
}

// noteLost adds notes about the lost stores. It mentions a new disk, which helps only if the start has
// a majority of the voters.
func (p *Plan) noteLost() {
	for _, l := range p.Lost {
		note := fmt.Sprintf("store %s (%s) is missing: %s", l.Store.ID, l.Store.Path, l.Reason)
		if l.State == Unmounted {
			note += ": mount it and restart; if the disk is lost for good, `catena status` says whether it can be replaced"
		}
		p.Notes = append(p.Notes, note)
	}
}

func (p *Plan) uses(id chain.StoreID) bool {
	return slices.ContainsFunc(p.Use, func(u Use) bool { return u.Store == id })
}

// checkMajority returns an error unless a majority of the recorded voters is present, or the state directory allows the start. An empty
// DIR in place of a voter does not count.
func (p *Plan) checkMajority(stateDir string) error {
	voters := p.Record.Voters()
	var missing []string
	for _, id := range voters {
		if p.uses(id) {
			continue
		}
		s, _ := p.Record.Find(id)
		why := p.UseAgain(*s)
		for _, l := range p.Lost {
			if l.Store.ID == id {
				why = l.Reason
			}
		}
		missing = append(missing, fmt.Sprintf("store %s at %s (%s)", id, s.Path, why))
	}
	if p.Record.Witness != 0 {
		return p.checkWitness(missing, stateDir)
	}
	if p.hasQuorum() || len(p.current) > 0 {
		return nil
	}
	have, need := len(voters)-len(missing), p.Record.startQuorum()
	if p.Record.Shared {
		return refuse(
			fmt.Sprintf("only %d of the %d directories that keep this node's record are present, but a start needs %d; missing: %s", have, len(voters), need, strings.Join(missing, ", ")),
			"fewer are enough only if the state directory shows that one of them is up to date: these have missed changes or are on the system disk, or the server last ran with another --state-dir",
			fmt.Sprintf("bring back at least %d of the missing ones with their data: start with their directories, repair or mount their disks, or unmount disks that hide them", need-have),
			"if they are lost for good, join as a new node with --join TOKEN@HOST and empty directories; keep these as they are until `catena status --verbose` on another host shows no chain below its factor",
			"if other hosts are lost too, run "+recoverCommand(stateDir)+" with the remaining directories instead")
	}
	return refuse(
		fmt.Sprintf("only %d of the %d recorded voters are present, but a start needs %d; missing: %s", have, len(voters), need, strings.Join(missing, ", ")),
		fmt.Sprintf("bring back at least %d of the missing ones with their data: start with their directories, repair or mount their disks, or unmount disks that hide them", need-have),
		"do not change the remaining directories, and do not replace the missing ones with empty ones",
		"if they cannot come back, run "+recoverCommand(stateDir)+" with the remaining directories: it shows what is left, and asks before it changes anything")
}

// placeEmpty creates a new store in each empty DIR. The new store replaces the lost store with the
// same path, but not one whose disk is not mounted, unless NewStores allows it. At another path it is added, because
// the lost one may return, and a replacement could destroy its only copies. Only Replace changes that.
func (p *Plan) placeEmpty(found []DirState, o Options) (placed bool, err error) {
	lost := slices.DeleteFunc(slices.Clone(p.Lost), func(l Lost) bool {
		i := indexOf(found, l.Store.Path)
		return i >= 0 && found[i].State == Unmounted
	})
	var elsewhere []DirState
	for _, d := range byState(found, Empty) {
		// If several stores were lost at one path, replace the latest.
		if i := lastIndex(lost, d.Path); i >= 0 {
			p.add(d, lost[i].Store.ID, o)
			lost = slices.Delete(lost, i, i+1)
		} else {
			elsewhere = append(elsewhere, d)
		}
		placed = true
	}
	var problems []string
	for _, path := range o.Replace {
		i := lastIndex(p.Lost, path)
		switch {
		case i >= 0 && p.Record.isReplaced(p.Lost[i].Store.ID):
			// done, because a new disk is at its path, too
		case i < 0 && slices.ContainsFunc(p.Record.Stores, func(s Store) bool { return s.Path == path && s.Replaced() }):
			// done, perhaps by an earlier start
		case i < 0:
			problems = append(problems, fmt.Sprintf("--replace %s: no store is missing there", path))
		case len(elsewhere) == 0:
			problems = append(problems, fmt.Sprintf("--replace %s: no empty directory is given that could replace its store", path))
		default:
			p.add(elsewhere[0], p.Lost[i].Store.ID, o)
			elsewhere = elsewhere[1:]
		}
	}
	for _, d := range elsewhere {
		p.add(d, chain.StoreID{}, o)
	}
	return placed, refuse(problems...)
}

// add creates a new store in an empty DIR. It replaces another store unless replaces is zero.
func (p *Plan) add(d DirState, replaces chain.StoreID, o Options) {
	s := Store{ID: o.NewID(), Path: d.Path, Mount: d.Mount, Incarnation: 1, Added: d.Added}
	p.Record.Stores = append(p.Record.Stores, s)
	p.Use = append(p.Use, Use{Path: d.Path, Store: s.ID, Create: true, Replaces: replaces})
	if replaces.IsZero() {
		p.Notes = append(p.Notes, fmt.Sprintf("adding empty directory %s as store %s", d.Path, s.ID))
		return
	}
	old, _ := p.Record.Find(replaces)
	old.ReplacedBy = s.ID
	p.Notes = append(p.Notes, fmt.Sprintf("using empty directory %s as store %s, which replaces the lost store %s (%s)", d.Path, s.ID, old.ID, old.Path))
}

// ignoreRest ignores the DIRs without a usable store. It adds a note for each, unless noteLost has
// already explained it.
func (p *Plan) ignoreRest(found []DirState) {
	for _, d := range found {
		if d.State == Identified || d.State == Empty {
			continue
		}
		p.Ignored = append(p.Ignored, Ignored{Path: d.Path, Reason: d.absence()})
		named := slices.ContainsFunc(p.Lost, func(l Lost) bool { return l.Store.Path == d.Path || l.Store.ID == d.File.Store })
		if !named {
			p.Notes = append(p.Notes, fmt.Sprintf("directory %s is not used: %s", d.Path, d.absence()))
		}
	}
}

// lastIndex returns the index of the latest lost store at a path, or -1.
func lastIndex(lost []Lost, path string) int {
	for i := len(lost) - 1; i >= 0; i-- {
		if lost[i].Store.Path == path {
			return i
		}
	}
	return -1
}
