package status

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// replacements decides which directories can be replaced by empty ones now.
// Invariant: of all stores that have data in use or a working master, at most one can be replaced, because the checks
// for it count on the others. So an operator may follow all advice of one status at once.
type replacements struct {
	stores []adminapi.Store
	st     *master.Status
	// recorded are the voters that the next start expects.
	recorded []chain.StoreID
	// next is the index of the store that can be replaced, or -1 if there is none.
	next int
}

// planReplacements chooses the most urgent store of those that can be replaced now.
func planReplacements(stores []adminapi.Store, st *master.Status, recorded []chain.StoreID) *replacements {
	r := &replacements{stores: stores, st: st, recorded: recorded, next: -1}
	most := 0
	for i := range stores {
		if u := r.urgency(i); u > most && r.obstacle(i) == "" {
			r.next, most = i, u
		}
	}
	return r
}

// urgency returns how urgent it is to repair or replace a store, or 0 if that is not needed, or if nothing depends on
// the store any more.
func (r *replacements) urgency(i int) int {
	s, a := &r.st.Stores[i], &r.stores[i]
	switch {
	case s.State == chain.StoreReplaced:
		return 0
	case !s.Alive:
		if s.Away != nil && r.hasMaster(s.ID) {
			return 5
		}
		return 0
	case i == mostDamaged(r.stores):
		return 4
	case a.Space != nil && (a.Space.DamagedReads > 0 || a.Space.Damaged > 0):
		return 3
	case r.hasDamagedLog(s.ID):
		return 2
	case !a.SlowSince.IsZero() && !r.sharesDisk(i):
		return 1
	}
	return 0
}

// hasMaster reports whether the next start can use the master in the directory of a store.
func (r *replacements) hasMaster(id chain.StoreID) bool {
	return slices.Contains(workingVoters(r.recorded, r.st.Voters), id)
}

func (r *replacements) hasDamagedLog(id chain.StoreID) bool {
	return slices.ContainsFunc(r.st.Voters, func(v master.VoterStatus) bool { return v.Store == id && v.Role == master.RoleDead && v.Damaged })
}

// sharesDisk reports whether other stores are on the disk of a store.
func (r *replacements) sharesDisk(i int) bool {
	return len(filter(r.stores, func(o adminapi.Store) bool { return isSameDisk(o, r.stores[i]) })) > 1
}

// whyKeep returns why the directory of a store cannot be replaced by an empty one now, or "" if it can. Then the other
// stores have every object, and the masters can start without it.
func (r *replacements) whyKeep(i int) string {
	if why := r.obstacle(i); why != "" {
		return why
	}
	if r.next >= 0 && r.next != i && r.urgency(i) > 0 {
		return r.first(r.next)
	}
	return ""
}

func (r *replacements) first(i int) string {
	return "first follow the advice about disk " + DiskName(r.stores[i]) + when(len(r.st.Nodes) > 1, " on host "+r.stores[i].Host)
}

// obstacle returns why a store could not be replaced even if no other one had to be, or "" if it could.
func (r *replacements) obstacle(i int) string {
	s := &r.st.Stores[i]
	noQuorum := VotersWithout(s.ID, r.recorded, r.st.Voters)
	if noQuorum != "" && len(r.st.Nodes) > 1 {
		noQuorum = "the cluster's own records would lack a majority without it; first bring back absent hosts and failed disks, or add hosts until there are three"
	}
	switch {
	case s.OnlyCopy > 0 && r.st.Factor == 1 && countUsable(r.stores) < 2:
		return "it has the only copy of some files; first get a second one with `catena store add NEW_DIR --apply`"
	case s.OnlyCopy > 0 && r.st.Factor == 1:
		return "it has the only copy of some files; first get a second one with `catena layout apply`"
	case s.OnlyCopy > 0:
		return "some files cannot be read without it"
	case noQuorum != "":
		return noQuorum
	case r.st.Leader.IsZero(): // the numbers of chains may be outdated
		return "the cluster cannot tell whether it is needed"
	case anyHangs(r.stores, s.ID):
		return "another disk does not respond"
	case !s.Alive: // the others do not get anything from it
		return ""
	case r.st.BelowFactor > 0:
		return "some files lack a copy"
	case r.lacksIntactData(i):
		return "files may need the intact parts of its damaged data"
	}
	return r.damageElsewhere(i)
}

// lacksIntactData reports whether a live store has damaged chunks although it has room to repair them. Then no other store
// has an intact copy, but reads may still need intact blocks of this one.
func (r *replacements) lacksIntactData(i int) bool {
	sp := r.stores[i].Space
	return sp != nil && sp.Damaged > 0 && sp.Free > 0
}

// damageElsewhere returns why a live store may have the only intact copies of data that is damaged on others, or "".
func (r *replacements) damageElsewhere(i int) string {
	suspects := 0
	for n, o := range r.stores {
		switch {
		case n == i || !o.Alive:
		case o.Space == nil || o.Space.Damaged > 0:
			return "other disks may have damaged data"
		case o.Space.DamagedReads > 0:
			suspects++
		}
	}
	worst := mostDamaged(r.stores)
	if suspects == 0 || worst == i || int(r.st.Factor) > suspects+1 { // a copy is left on a store without damage
		return ""
	}
	if isVerifiedSinceDamage(r.stores[worst]) {
		return r.first(worst) + ", because it has had the most damage"
	}
	return r.first(worst) + ", because more of its data may be damaged"
}

// anyHangs reports whether the disk of a store other than id hangs or is inaccessible.
func anyHangs(stores []adminapi.Store, id chain.StoreID) bool {
	return slices.ContainsFunc(stores, func(s adminapi.Store) bool { return s.ID != id.String() && s.IsStalled() })
}

// workingVoters returns the recorded voters that work now.
func workingVoters(recorded []chain.StoreID, now []master.VoterStatus) (out []chain.StoreID) {
	for _, v := range now {
		if v.Role != master.RoleDead && v.Role != master.RoleSpare && v.Role != master.RoleAbsent && slices.Contains(recorded, v.Store) {
			out = append(out, v.Store)
		}
	}
	return out
}

// VotersWithout returns why the masters could not start with an empty directory in place
// of the store, or "" if they could. A start needs the files of a majority of the recorded
// voters, or of one that the witness lists; only voters that work now count.
func VotersWithout(id chain.StoreID, recorded []chain.StoreID, now []master.VoterStatus) string {
	working, need := workingVoters(recorded, now), len(recorded)/2+1
	left := len(working)
	if slices.Contains(working, id) {
		left--
	}
	canGoAlone := func(v master.VoterStatus) bool { return v.Listed && v.Store != id && slices.Contains(working, v.Store) }
	if left >= need || slices.ContainsFunc(now, canGoAlone) {
		return ""
	}
	others := len(recorded)
	if slices.Contains(recorded, id) {
		others--
	}
	instead := "first bring back another lost directory"
	switch {
	case left == others: // no other one is lost
		instead = "if its disk is failing, stop the server and clone it to a new one"
	case len(working) >= need: // a new directory gets the vote of the lost master
		instead = "first add an empty directory to the others, or bring back a lost one"
	}
	return fmt.Sprintf("a start needs the cluster's own records from %d of %d disks, and %d would be left; %s", need, len(recorded), left, instead)
}

// mostDamaged returns the index of the store that has to be replaced before any other one, or -1 if no store in use
// has returned damaged data.
func mostDamaged(stores []adminapi.Store) int {
	worst, most := -1, uint64(0)
	for i, s := range stores {
		if hadDamage(s) && s.Space.DamagedReads > most {
			worst, most = i, s.Space.DamagedReads
		}
	}
	return worst
}
