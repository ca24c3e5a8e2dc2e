package state

import (
	"slices"

	"catena/chain"
)

// scatter is the number of other stores with which a store should share chains at most. With more
// partners recovery is faster, but the loss of several stores at once is more likely to hit a
// chain.
const scatter = 12

// load counts the replicas and roles of each store, for placement.
type load struct {
	replicas map[chain.StoreID]int
	heads    map[chain.StoreID]int
	tails    map[chain.StoreID]int
	// pairs has the number of chains that two stores share.
	pairs map[[2]chain.StoreID]int
	width map[chain.StoreID]int
}

func newLoad(chains []*Chain) *load {
	l := &load{replicas: map[chain.StoreID]int{}, pairs: map[[2]chain.StoreID]int{}, width: map[chain.StoreID]int{}}
	l.resetRoles()
	for _, c := range chains {
		var ids []chain.StoreID
		for _, r := range slices.Concat(c.Config.Serving, c.Config.Syncing) {
			ids = append(ids, r.Store)
		}
		l.count(ids)
	}
	return l
}

func (l *load) resetRoles() {
	l.heads, l.tails = map[chain.StoreID]int{}, map[chain.StoreID]int{}
}

// count adds a chain on the given stores.
func (l *load) count(ids []chain.StoreID) {
	for i, a := range ids {
		l.replicas[a]++
		for _, b := range ids[:i] {
			l.pair(a, b)
		}
	}
}

// add adds a store to a chain on the others.
func (l *load) add(id chain.StoreID, others []chain.StoreID) {
	l.replicas[id]++
	for _, o := range others {
		l.pair(id, o)
	}
}

func pairKey(a, b chain.StoreID) [2]chain.StoreID {
	if slices.Compare(a[:], b[:]) > 0 {
		a, b = b, a
	}
	return [2]chain.StoreID{a, b}
}

func (l *load) pair(a, b chain.StoreID) {
	k := pairKey(a, b)
	if l.pairs[k] == 0 {
		l.width[a]++
		l.width[b]++
	}
	l.pairs[k]++
}

// shared returns how many chains a store shares with the others, and how many of them would be new
// partners beyond the scatter width.
func (l *load) shared(id chain.StoreID, others []*Store) (chains, beyond int) {
	for _, o := range others {
		n := l.pairs[pairKey(id, o.ID)]
		chains += n
		if n == 0 && (l.width[id] >= scatter || l.width[o.ID] >= scatter) {
			beyond++
		}
	}
	return chains, beyond
}

// place chooses the members of a new chain. The head is the store with the fewest heads. The other
// members are those that fit best beside it. The one with the fewest tails becomes the tail.
func (l *load) place(stores []*Store, n int) []chain.StoreID {
	members := []*Store{l.best(stores, nil, l.heads)}
	for len(members) < n {
		members = append(members, l.best(stores, members, nil))
	}
	tail := n - 1
	for i := n - 2; i > 0; i-- {
		if l.tails[members[i].ID] < l.tails[members[tail].ID] {
			tail = i
		}
	}
	members[tail], members[n-1] = members[n-1], members[tail]
	l.heads[members[0].ID]++
	l.tails[members[n-1].ID]++
	ids := make([]chain.StoreID, n)
	for i, m := range members {
		ids[i] = m.ID
	}
	l.count(ids)
	return ids
}

// best returns the store that fits best beside the others. It prefers a different failure domain,
// as high up as possible, then the fewest new partners beyond the scatter width, the fewest of
// the role, the fewest replicas, the fewest shared chains, and the oldest store.
func (l *load) best(stores, others []*Store, role map[chain.StoreID]int) *Store {
	var best *Store
	var cost []int
	for _, s := range stores {
		if slices.ContainsFunc(others, func(o *Store) bool { return o.ID == s.ID }) {
			continue
		}
		shared, beyond := l.shared(s.ID, others)
		c := []int{conflict(s, others), beyond, role[s.ID], l.replicas[s.ID], shared}
		if best == nil || slices.Compare(c, cost) < 0 {
			best, cost = s, c
		}
	}
	return best
}

// hostPath is a failure domain without its disk. It identifies a host.
type hostPath [3]string

// hostOf returns the host of a store; zero if the store is unknown.
func (st *State) hostOf(id chain.StoreID) hostPath {
	if s := st.Store(id); s != nil {
		return hostPath(s.Domain[:3])
	}
	return hostPath{}
}

// conflict returns the highest level of failure domain in which a store differs from all others:
// 0 zone, 1 rack, 2 host, 3 disk, 4 none. A domain is identified by its whole path: racks "1" in
// two zones are different racks.
func conflict(s *Store, others []*Store) int {
	worst := 0
	for _, o := range others {
		worst = max(worst, SharedLevels(&s.Domain, &o.Domain))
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
