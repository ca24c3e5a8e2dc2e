package state

import (
	"slices"

	"catena/chain"
)

// DrainFailing returns the command that drains a store whose disk is failing, if that costs no fault tolerance.
// Otherwise the store stays in use, because most of its copies are intact. There is at most one command, so that each
// forecast includes the earlier drains.
func DrainFailing(st *State, obs Observed) []Command {
	out := newBatch(st)
	for _, s := range st.Stores {
		if h := obs.Stores[s.ID]; !h.Failing || !h.Alive || !s.Stays() || st.Paused {
			continue
		}
		drain := &SetIntent{Stores: []chain.StoreID{s.ID}, Intent: chain.IntentDrain}
		if isSafeDrain(st, obs, drain) {
			out.emit(Command{Intent: drain})
			break
		}
	}
	return out.cmds
}

// isSafeDrain reports whether a drain would finish, and leave each chain, the groups and the voters in as many failure domains as before.
func isSafeDrain(st *State, obs Observed, drain *SetIntent) bool {
	r := newSimulation(st, obs)
	isUsable := func(s *Store) bool { return s.Stays() && obs.up(st, s.ID) }
	if r.st.execute(Command{Intent: drain}) != nil || losesSpread(st.voterDirs().domains(isUsable, hasMasterRole), r.st.voterDirs().domains(isUsable, hasMasterRole), voterSpread) {
		return false
	}
	if st.whyLimitLifted(r.st) != "" {
		return false
	}
	r.run()
	return !slices.ContainsFunc(st.Chains, func(before *Chain) bool {
		after := r.st.Chain(before.Config.Chain)
		return slices.ContainsFunc(drain.Stores, after.HasMember) || losesSpread(st.spread().servingDomains(before), r.st.spread().servingDomains(after), int(st.Factor))
	})
}

// losesSpread reports whether the number of distinct domains falls at any level, and ends below enough.
func losesSpread(before, after [][4]string, enough int) bool {
	for level := range 4 {
		if countDistinct(after, level) < min(countDistinct(before, level), enough) {
			return true
		}
	}
	return false
}

func countDistinct(domains [][4]string, level int) int {
	seen := map[[4]string]bool{}
	for _, d := range domains {
		clear(d[level+1:])
		seen[d] = true
	}
	return len(seen)
}
