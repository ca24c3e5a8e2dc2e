package state

import (
	"fmt"
	"maps"
	"slices"

	"catena/chain"
)

// Placement uses as many zones and racks as it can. This file tells operators when these are too few.

// spread measures how the members of the chains are spread over the failure domains. It changes nothing.
type spread struct {
	stores storeTable
	chains chainList
	factor uint8
}

func (st *State) spread() spread {
	return spread{stores: st.stores(), chains: st.chains(), factor: st.Factor}
}

// wideDomains names the levels of a failure domain above the host.
var wideDomains = []string{"zone", "rack"}

// domainOf returns the path of a store's failure domain down to a level.
func domainOf(s *Store, level int) (path [4]string) {
	copy(path[:], s.Domain[:level+1])
	return path
}

// countExposed returns the number of chains that the loss of one domain of a level would leave with at most one copy.
// It counts only the chains with several members in that domain.
func (sd spread) countExposed(level int) int {
	return len(sd.chains.where(func(c *Chain) bool {
		members, most := map[[4]string]int{}, 0
		for _, r := range c.Config.Serving {
			d := domainOf(sd.stores.get(r.Store), level)
			members[d]++
			most = max(most, members[d])
		}
		return most > 1 && len(c.Config.Serving)-most <= 1
	}))
}

// spansDomains reports whether the stores in use are in several domains of a level.
func (sd spread) spansDomains(level int) bool {
	domains := map[[4]string]bool{}
	for _, s := range sd.stores.list {
		if s.State != chain.StoreReplaced {
			domains[domainOf(s, level)] = true
		}
	}
	return len(domains) > 1
}

// notes warns of chains that depend on one zone or rack, in a cluster that has several.
func (sd spread) notes() []string {
	for level, name := range wideDomains {
		if !sd.spansDomains(level) {
			continue
		}
		if n := sd.countExposed(level); n > 0 {
			return []string{fmt.Sprintf("%d chains have several copies in one %s; its loss stops them, and may stop the masters; "+
				"hosts with room in three %ss prevent that", n, name, name)}
		}
	}
	return nil
}

// lossNotes warns if more chains depend on one zone or rack than before a change.
func (sd spread) lossNotes(before spread) []string {
	for level, name := range wideDomains {
		if !before.spansDomains(level) {
			continue
		}
		if sd.countExposed(level) > before.countExposed(level) {
			return []string{fmt.Sprintf("some files will have several copies in one %s, and be unavailable without it; a host in another %s prevents that", name, name)}
		}
	}
	return nil
}

// countSharingHost returns the number of chains for which sharesHost is true.
func (sd spread) countSharingHost() int { return len(sd.chains.where(sd.sharesHost)) }

// sharesHost reports whether a chain is on fewer hosts than it has members, apart from surplus ones.
func (sd spread) sharesHost(c *Chain) bool {
	used := map[hostPath]bool{}
	for _, r := range c.Config.Serving {
		used[sd.stores.hostOf(r.Store)] = true
	}
	return len(used) < min(len(c.Config.Serving), int(sd.factor))
}

func (sd spread) servingDomains(c *Chain) (domains [][4]string) {
	for _, r := range c.Config.Serving {
		domains = append(domains, sd.stores.get(r.Store).Domain)
	}
	return domains
}

// crowdedBy is CrowdedDomains for some groups. It ignores a level above the disks with only one name, because a cluster cannot
// survive the loss of its only host anyway.
func (sd spread) crowdedBy(groups []placedGroup) (out []CrowdedDomain) {
	for level, name := range domainLevels {
		isNamed := slices.ContainsFunc(sd.stores.list, func(s *Store) bool { return s.Domain[level] != "" })
		if !isNamed || level != diskLevel && !sd.spansDomains(level) {
			continue
		}
		worst := CrowdedDomain{Level: name}
		for _, g := range groups {
			domain, n := sd.fullestDomain(g.stores, level)
			if n <= int(g.code.M) {
				continue
			}
			if worst.Groups++; n > worst.Positions {
				worst.Name, worst.Code, worst.Positions = domain[level], g.code, n
			}
		}
		if worst.Groups > 0 {
			out = append(out, worst)
		}
	}
	return out
}

// fullestDomain returns the domain of a level that contains the largest share of the given stores, and their number. Replaced stores do not count.
func (sd spread) fullestDomain(stores []chain.StoreID, level int) (fullest [4]string, n int) {
	counts := map[[4]string]int{}
	for _, id := range stores {
		if s := sd.stores.get(id); s.State != chain.StoreReplaced {
			counts[domainOf(s, level)]++
		}
	}
	for _, d := range slices.SortedFunc(maps.Keys(counts), func(a, b [4]string) int { return slices.Compare(a[:], b[:]) }) {
		if counts[d] > n {
			fullest, n = d, counts[d]
		}
	}
	return fullest, n
}
