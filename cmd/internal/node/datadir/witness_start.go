package datadir

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
)

// This file has the rules for the start of a node with a witness. Such a node may have gone on with a minority of its DIRs,
// so a majority proves nothing.

// absentGap exceeds the number of generations by which an absent DIR can be ahead, after changes that never took effect.
const absentGap = 1 << 10

// readListed returns Options.Listed. It is empty for a test of copies, which must not change the witness of the originals.
func (t *start) readListed() map[uint64][]chain.StoreID {
	known := byState(t.found, Identified)
	if t.cfg.StateDir == "" || len(known) == 0 {
		return nil
	}
	r, _ := newest(byState(findUnmounted(t.found, Options{Overrides: t.cfg.Overrides}), Identified))
	listed := readWitness(t.cfg.witnessPath(&r))
	var own []string
	for _, d := range t.found {
		own = append(own, d.Path)
	}
	t.testsCopies = len(listed) > 0 && t.cfg.othersServe(r.hostKey(), own)
	if t.testsCopies {
		return nil
	}
	return listed
}

// consultWitness finds the DIRs in use that are up to date. It reports whether it has changed the record. The operator's
// overrides need no witness, so they end it if it does not agree. copies is as for present.
func (p *Plan) consultWitness(found []DirState, o Options, copies bool) (changed bool) {
	if p.Record.Witness == 0 {
		return false
	}
	p.listed = o.Listed[p.Record.Witness]
	seen := o.Seen[p.Record.hostKey()]
	for _, u := range p.Use {
		d := found[indexOf(found, u.Path)]
		if slices.Contains(p.listed, u.Store) && d.File.Record.Generation >= seen.Generation && !p.Record.isCopy(d) {
			p.current = append(p.current, u.Store)
		}
	}
	if o.Restoring || copies && len(p.current) == 0 && (o.OlderState || slices.ContainsFunc(p.listed, p.uses)) {
		p.dropWitness()
		return true
	}
	if len(p.current) == 0 || len(p.current) == len(p.listed) {
		return false
	}
	for _, id := range without(p.listed, p.current) {
		if s, ok := p.Record.Find(id); ok {
			s.StruckAt = p.Record.Generation
		}
	}
	p.Record.Generation += absentGap
	return true
}

// checkStruck returns a problem if a DIR has gone on apart from one that struck it. A witness that was restored from an older copy
// allows that, because it lists a stale DIR. Both sides may have acknowledged writes, and a start with both would destroy some.
func checkStruck(known []DirState) []string {
	for _, striker := range known {
		for _, d := range known {
			if d.wentOnApartFrom(striker) {
				return []string{fmt.Sprintf("%s and %s have gone on separately, perhaps because the state directory was restored from an older copy, "+
					"and their histories cannot be merged: go on with only one of them, with `catena recover` if its start is refused; "+
					"`catena export` reads the other", striker.Path, d.Path)}
			}
		}
	}
	return nil
}

// wentOnApartFrom reports whether a DIR has changes that another one lacked when it struck that DIR. One change does not count,
// because a crash may have kept it from taking effect. Nor does a store that is replaced or given up, because no start uses it.
func (d DirState) wentOnApartFrom(striker DirState) bool {
	struck, ok := striker.File.Record.Find(d.File.Store)
	if !ok || struck.Replaced() || struck.GivenUp {
		return false
	}
	if s, ok := d.File.Record.Find(striker.File.Store); ok && s.GivenUp {
		return false
	}
	own, ok := d.File.Record.Find(d.File.Store)
	return ok && own.StruckAt < struck.StruckAt && d.File.Record.Generation > struck.StruckAt+1
}

// Current returns the stores in use that the witness shows to be up to date.
func (p *Plan) Current() []chain.StoreID { return p.current }

// dropWitness makes the node need a majority again.
func (p *Plan) dropWitness() { p.Record.Witness, p.listed, p.current = 0, nil, nil }

// checkWitness returns an error unless a DIR in use is up to date, or all voters are present. missing describes the absent ones.
func (p *Plan) checkWitness(missing []string, stateDir string) error {
	switch {
	case len(p.current) > 0, len(missing) == 0:
		return nil
	case p.hasQuorum() && slices.ContainsFunc(p.listed, p.uses):
		return nil // the listed ones are older copies, which checkAge refuses with a better message
	}
	why := "the state directory has no witness that could show that the others are up to date: if it is on a disk that is not mounted, " +
		"or the server last ran with another --state-dir, correct that; a copy of the state directory, as from a backup, does not count"
	switch {
	case len(p.listed) == 0:
	case slices.ContainsFunc(p.listed, p.uses):
		why = "the others were restored from older copies"
	case !p.usesVoter():
		why = "none of the others has a master, so the witness in the state directory says nothing about them"
	default:
		why = fmt.Sprintf("the witness in the state directory shows that the others are out of date: only %s had the newest state", p.Record.pathsOf(p.listed))
	}
	return refuse(
		fmt.Sprintf("not starting, because a missing directory may have newer data; missing: %s", strings.Join(missing, ", ")),
		why,
		"bring back the missing ones with their data: start with their directories, repair or mount their disks, or unmount disks that hide them",
		"do not change the remaining directories, and do not replace the missing ones with empty ones",
		"if they cannot come back, run "+recoverCommand(stateDir)+" with the remaining ones")
}

// usesVoter reports whether a DIR in use is a recorded voter. The witness lists no other DIRs, however new they are.
func (p *Plan) usesVoter() bool { return slices.ContainsFunc(p.Record.Voters(), p.uses) }

// pathsOf returns the paths of stores, or their ids if the record lacks them.
func (r *Record) pathsOf(ids []chain.StoreID) string {
	var out []string
	for _, id := range ids {
		if s, ok := r.Find(id); ok {
			out = append(out, s.Path)
		} else {
			out = append(out, "store "+id.String())
		}
	}
	return strings.Join(out, ", ")
}

// strikeAllBut strikes the listed DIRs other than keep. After that, they cannot start without one of keep.
func (t *start) strikeAllBut(p *Plan, keep []chain.StoreID) error {
	w := t.cfg.openWitness(&p.Record, p.listed)
	defer w.close()
	gone := without(p.listed, keep)
	if err := w.strike(gone); err != nil {
		return errors.Join(fmt.Errorf("cannot record that the server goes on without %s: %w", p.Record.pathsOf(gone), err),
			refuse("make the state directory writable, or bring back the missing directories; if neither is possible, run "+recoverCommand(t.cfg.StateDir)))
	}
	p.listed = without(p.listed, gone)
	return nil
}

// checkHeldByListed is checkHeld with a witness. agree has the DIRs with the plan's record.
func (t *start) checkHeldByListed(p *Plan, agree []chain.StoreID) error {
	lacking := without(p.listed, agree)
	if len(p.listed) == 0 { // a witness elsewhere may list any of them
		lacking = without(p.Record.Voters(), agree)
	}
	switch {
	case len(lacking) == 0:
		return nil
	case len(lacking) < len(p.listed):
		return t.strikeAllBut(p, agree)
	}
	return fmt.Errorf("the new list of stores could not be written to %s: free space on their disks", p.Record.pathsOf(lacking))
}
