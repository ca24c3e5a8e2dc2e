package state

import (
	"slices"

	"catena/chain"
)

// scatter is the number of other stores with which a store should share chains at most. With more
// partners recovery is faster, but the loss of several stores at once is more likely to hit a
// chain.
const scatter = 12

// roles counts the replicas of a store, for placement.
type roles struct {
	replicas, heads, tails int
	// partners has the number of chains that the store shares with each other one.
	partners map[*storeView]int
	// share is the store's capacity in steps of the largest one's. The log uses 0 for all stores, and so places by count.
	share int
}

// shareSteps is the share of the largest store. It is coarse, so that disks of one size are equal, and other rules decide among them.
const shareSteps = 24

// setShares sets the shares of the stores that get new chains.
func setShares(stores []*storeView) {
	largest := int64(1)
	for _, s := range stores {
		largest = max(largest, s.usage.CapacityForChunks())
	}
	for _, s := range stores {
		s.roles.share = int((s.usage.CapacityForChunks()*shareSteps + largest/2) / largest)
	}
}

// perShare returns the cost of one more of something of which a store has n. If the cheapest store gets each, their numbers follow
// their shares, rounded to the nearest.
func (r *roles) perShare(n int) int { return (2*n + 1) << 10 / max(r.share, 1) }

// load has the views of stores, and places new chains on them. The log uses it too, so its choices must never change.
type load struct {
	byID map[chain.StoreID]*storeView
	// domains has the numbers of storeView.path.
	domains map[domainKey]int32
	// maxShared is the number of chains that two stores should share at most. The log uses 0, which is no limit.
	maxShared int
}

type domainKey struct {
	parent int32
	name   string
}

// newLoad returns a load without chains. It has capacity for the given stores.
func newLoad(stores []*Store) *load {
	return &load{byID: make(map[chain.StoreID]*storeView, len(stores)), domains: make(map[domainKey]int32, len(stores))}
}

// viewsOf returns the views of stores, and creates those that are new.
func (l *load) viewsOf(stores []*Store) []*storeView {
	out := make([]*storeView, len(stores))
	for i, s := range stores {
		if out[i] = l.byID[s.ID]; out[i] == nil {
			out[i] = &storeView{Store: s, index: len(l.byID), path: l.pathOf(s)}
			l.byID[s.ID] = out[i]
		}
	}
	return out
}

func (l *load) pathOf(s *Store) (path [4]int32) {
	var k domainKey
	for level, name := range s.Domain {
		if k.name = name; l.domains[k] == 0 {
			l.domains[k] = int32(len(l.domains) + 1)
		}
		k.parent = l.domains[k]
		path[level] = k.parent
	}
	return path
}

func (l *load) resetRoles() {
	for _, s := range l.byID {
		s.roles.heads, s.roles.tails = 0, 0
	}
}

// countRoles counts the replicas and partners of all stores, unless it has done so. Most runs place nothing, and do not need them.
func (cv *clusterView) countRoles() {
	if !cv.hasRoles {
		cv.hasRoles = true
		for i := range cv.chains {
			countChain(cv.chains[i].stores)
		}
	}
}

func countChain(stores []*storeView) {
	for i, s := range stores {
		s.countBeside(stores[:i])
	}
}

// countBeside adds a store to a chain on the others.
func (s *storeView) countBeside(others []*storeView) {
	s.roles.replicas++
	for _, o := range others {
		n := s.roles.partners[o] + 1
		put(&s.roles.partners, o, n)
		put(&o.roles.partners, s, n)
	}
}

// shared returns how many chains a store shares with the others, and how many of them would be new
// partners beyond the scatter width.
func (s *storeView) shared(others []*storeView) (chains, beyond int) {
	for _, o := range others {
		n := o.roles.partners[s]
		chains += n
		beyond += oneIf(n == 0 && max(len(s.roles.partners), len(o.roles.partners)) >= scatter)
	}
	return chains, beyond
}

// place chooses the members of a new chain. The head is the store with the fewest heads. The other
// members are those that fit best beside it. The one with the fewest tails becomes the tail.
func (l *load) place(stores []*Store, n int) []chain.StoreID {
	views := l.viewsOf(stores)
	var members []*storeView
	for len(members) < n {
		members = append(members, l.best(views, members))
	}
	tail := n - 1
	for i := n - 2; i > 0; i-- {
		if members[i].roles.tails < members[tail].roles.tails {
			tail = i
		}
	}
	members[tail], members[n-1] = members[n-1], members[tail]
	members[0].roles.heads++
	members[n-1].roles.tails++
	ids := make([]chain.StoreID, n)
	for i, m := range members {
		ids[i] = m.ID
	}
	countChain(members)
	return ids
}

// best returns the store that fits best beside the others. It prefers a different failure domain,
// as high up as possible, then no partner at maxShared, the fewest new partners beyond the scatter width, the fewest heads
// if there are no others, the fewest replicas, the fewest shared chains, and the oldest store. Heads and replicas count per share.
func (l *load) best(stores, others []*storeView) *storeView {
	var best cheapest[*storeView]
	for _, s := range stores {
		level, heads, replicas := conflict(s, others), s.roles.perShare(s.roles.heads)*oneIf(len(others) == 0), s.roles.perShare(s.roles.replicas)
		if slices.Contains(others, s) || best.beats(level, 0, 0, heads, replicas) {
			continue
		}
		shared, beyond := s.shared(others)
		isTied := l.maxShared > 0 && shared > 0 && slices.ContainsFunc(others, func(o *storeView) bool { return o.roles.partners[s] >= l.maxShared })
		best.offer(s, level, oneIf(isTied), beyond, heads, replicas, shared)
	}
	return best.value
}

// hostPath is a failure domain without its disk. It identifies a host.
type hostPath [3]string

// conflict returns the highest level of failure domain in which a store differs from all others:
// 0 zone, 1 rack, 2 host, 3 disk, 4 none. A domain is identified by its whole path: racks "1" in
// two zones are different racks.
func conflict(s *storeView, others []*storeView) int {
	worst := 0
	for _, o := range others {
		worst = max(worst, s.sharedLevels(o))
	}
	return worst
}

// SharedLevels returns how many levels two failure domains have in common: 0 in different zones, and 4 on the same disk.
func SharedLevels(a, b *[4]string) (n int) {
	for n < len(a) && a[n] == b[n] {
		n++
	}
	return n
}

// overlap is storeView.shared for a new member of a chain. The scatter width does not apply to positions.
func (cv *clusterView) overlap(c *chainView, s *storeView, others []*storeView) (chains, beyond int) {
	if c.isCoded() {
		return 0, 0
	}
	cv.countRoles()
	return s.shared(others)
}
