package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// This file spreads the positions of a group over failure domains.
//
// Invariant: the planner never raises the number of a group's positions in a zone, rack or host above M. This limit applies at each
// level at which the stores that stay can meet it. Absent stores count too, so a position waits for a lost host. Only an operator's
// drain, removal or revert lifts the limit.

// spreadLimit is the limit on the positions of a group in one failure domain. The zero value limits nothing.
type spreadLimit struct {
	// levels is the number of levels with a limit: 1 for hosts, 2 for racks too, and 3 for zones too.
	levels int
	// maxPositions is the M of the code.
	maxPositions int
}

// top returns the highest level with a limit. It is diskLevel if there is none.
func (l spreadLimit) top() int { return diskLevel - l.levels }

// spreadLimitOn returns the strictest limit that a group can meet on the given stores.
func spreadLimitOn(stores []*Store, code chain.Code) spreadLimit {
	for level := range diskLevel {
		if placesAt(level, stores, int(code.M)) >= code.Width() {
			return spreadLimit{levels: diskLevel - level, maxPositions: int(code.M)}
		}
	}
	return spreadLimit{}
}

// placesAt returns how many positions fit on the stores. Each domain of the level takes at most room.
func placesAt(level int, stores []*Store, room int) (places int) {
	counts := map[[4]string]int{}
	for _, s := range stores {
		d := domainOf(s, level)
		counts[d]++
		places += oneIf(counts[d] <= room)
	}
	return places
}

// spreadLimitOf returns the limit for the groups of a code.
func (st *State) spreadLimitOf(code chain.Code) spreadLimit {
	stores := st.stayingForChunks()
	if st.Coding.IsLeaving(code) { // its positions wait on a drained store, rather than crowd a domain
		stores = slices.DeleteFunc(slices.Clone(st.Stores), func(s *Store) bool { return s.State == chain.StoreReplaced })
	}
	return spreadLimitOn(stores, code)
}

// crowdedLevel returns the highest level at which a position on a store would break the limit. A position may stay in a domain
// that has too many, because that makes nothing worse.
func (c *chainView) crowdedLevel(s *storeView) (level int, isCrowded bool) {
	for level = c.limit.top(); level < diskLevel; level++ {
		if c.siblingsInDomain(s, level) >= c.limit.maxPositions && !anyInDomain(c.serving(), s, level) {
			return level, true
		}
	}
	return 0, false
}

// anyInDomain reports whether one of the stores is in the domain of s at a level.
func anyInDomain(stores []*storeView, s *storeView, level int) bool {
	return slices.ContainsFunc(stores, func(o *storeView) bool { return o.path[level] == s.path[level] })
}

// siblingsInDomain counts the siblings of a position in a store's domain at a level. A moving sibling counts at both ends, because its
// move may be cancelled.
func (c *chainView) siblingsInDomain(s *storeView, level int) (n int) {
	for o := range c.siblings {
		n += oneIf(anyInDomain(o.stores, s, level))
	}
	return n
}

// countPlaces returns how many more positions of c's group fit on c's targets within the limit. Two disks are only one place
// if their host has room for one more position.
func (cv *clusterView) countPlaces(c *chainView, targets []*storeView) int {
	least := len(targets)
	for level := c.limit.top(); level < diskLevel; level++ {
		places, counts := 0, make([]int, len(cv.load.domains)+1)
		for _, s := range targets {
			counts[s.path[level]]++
			places += oneIf(counts[s.path[level]] <= max(c.limit.maxPositions-c.siblingsInDomain(s, level), 1))
		}
		least = min(least, places)
	}
	return least
}

// fitsGroup reports whether the siblings of a position allow it on a store. It is true for a chain of another kind.
func (c *chainView) fitsGroup(s *storeView) bool {
	_, isCrowded := c.crowdedLevel(s)
	return !isCrowded && !c.hasSiblingOn(s)
}

// hasSiblingOn is chainList.hasSiblingOn for views.
func (c *chainView) hasSiblingOn(s *storeView) (found bool) {
	for o := range c.siblings {
		found = found || slices.Contains(o.stores, s)
	}
	return found
}

// whyCrowded describes what a position waits for if the limit rules out all the given stores. Otherwise it returns "".
func (c *chainView) whyCrowded(stores []*storeView) string {
	if len(stores) == 0 || slices.ContainsFunc(stores, c.fitsGroup) {
		return ""
	}
	level, _ := c.crowdedLevel(stores[0])
	return fmt.Sprintf("it waits for a store with room in %[1]s %[2]q, because any other %[1]s would hold more than %[3]d positions of its group. "+
		"Bring back or replace what is lost there, add a store there, or add a %[1]s",
		domainLevels[level], c.stores[0].Domain[level], c.Config.Shard.Code.M)
}

// whyLimitLifted describes the limit that a change lifts. It returns "" if there is none.
func (st *State) whyLimitLifted(after *State) string {
	for _, code := range slices.DeleteFunc(st.Coding.InUse(), after.Coding.IsLeaving) {
		if old := spreadLimitOn(st.stayingForChunks(), code); spreadLimitOn(after.stayingForChunks(), code).levels < old.levels {
			return fmt.Sprintf("with the remaining disks, one %[1]s would hold more than %[2]d shards of each file with the code %[3]s, "+
				"and its loss would make these files unreadable", domainLevels[old.top()], code.M, code)
		}
	}
	return ""
}

// crowdingBase exceeds the number of positions in a group.
const crowdingBase = chain.MaxDataShards + chain.MaxParityShards + 1

// crowding measures how many of the others share a failure domain with a store: first the zone, then the rack, the host and
// the disk. Unlike conflict, it distinguishes two positions on a host from three. Exceeding the limit costs more than all of these.
func (l spreadLimit) crowding(s *storeView, others []*storeView) (cost int) {
	var inside [4]int
	for _, o := range others {
		for level := range s.sharedLevels(o) {
			inside[level]++
		}
	}
	for _, n := range inside[l.top():diskLevel] {
		cost += oneIf(n >= l.maxPositions)
	}
	for _, n := range inside {
		cost = cost*crowdingBase + n
	}
	return cost
}

// Crowding returns the cost of two members of a group in domains a and b. Each level outweighs all members at the levels below.
func Crowding(a, b *[4]string) (cost int) {
	shared := SharedLevels(a, b)
	for level := range a {
		cost = cost*crowdingBase + oneIf(shared > level)
	}
	return cost
}

// placementCost returns the cost of placing a member of a chain on a store, beside the other members or the other positions.
func (c *chainView) placementCost(s *storeView, others []*storeView) int {
	if c.isCoded() {
		return c.limit.crowding(s, others)
	}
	return conflict(s, others)
}
