package state

import (
	"fmt"

	"catena/chain"
)

// Placement uses as many zones and racks as it can. This file tells operators when these are too few.

// wideDomains names the levels of a failure domain above the host.
var wideDomains = []string{"zone", "rack"}

// domainOf returns the path of a store's failure domain down to a level.
func domainOf(s *Store, level int) (path [4]string) {
	copy(path[:], s.Domain[:level+1])
	return path
}

// countExposed returns the number of chains that the loss of one domain of a level would leave with at most one copy.
// It counts only the chains with several members in that domain.
func (st *State) countExposed(level int) int {
	return len(st.chainsWhere(func(c *Chain) bool {
		members, most := map[[4]string]int{}, 0
		for _, r := range c.Config.Serving {
			d := domainOf(st.Store(r.Store), level)
			members[d]++
			most = max(most, members[d])
		}
		return most > 1 && len(c.Config.Serving)-most <= 1
	}))
}

// spansDomains reports whether the stores in use are in several domains of a level.
func (st *State) spansDomains(level int) bool {
	domains := map[[4]string]bool{}
	for _, s := range st.Stores {
		if s.State != chain.StoreReplaced {
			domains[domainOf(s, level)] = true
		}
	}
	return len(domains) > 1
}

// spreadNotes warns of chains that depend on one zone or rack, in a cluster that has several.
func (st *State) spreadNotes() []string {
	for level, name := range wideDomains {
		if !st.spansDomains(level) {
			continue
		}
		if n := st.countExposed(level); n > 0 {
			return []string{fmt.Sprintf("%d chains have several copies in one %s; its loss stops them, and may stop the masters; "+
				"hosts with room in three %ss prevent that", n, name, name)}
		}
	}
	return nil
}

// spreadLossNotes warns if more chains depend on one zone or rack than before a change.
func (st *State) spreadLossNotes(before *State) []string {
	for level, name := range wideDomains {
		if !before.spansDomains(level) {
			continue
		}
		if st.countExposed(level) > before.countExposed(level) {
			return []string{fmt.Sprintf("some files will have several copies in one %s, and be unavailable without it; a host in another %s prevents that", name, name)}
		}
	}
	return nil
}
