package state

import (
	"cmp"
	"slices"
	"sort"

	"catena/chain"
	"catena/master/state/internal/balance"
)

// targets indexes the stores that moves may go to. Most replicas have no reason to move, and the shortlists show that without a look at each store.
//
// Invariant: a rule's shortlist has every store to which the rule would move the replica, as of the creation of the index.
type targets struct {
	all []*storeView
	// forIndex and forChunks have the stores of the class that such chains prefer.
	forIndex, forChunks []*storeView
	// domains is filled on demand with the zones, racks, hosts and disks.
	domains [4][]domain
	// byUsage is filled on demand for each kind of weight.
	byUsage [balance.Kinds]usageOrder
	// idlest is the store with the fewest requests.
	idlest *storeView
	// scratch is the move that bestMove considers. It saves an allocation for each chain.
	scratch move
}

// domain is a failure domain. probe stands for a store in it that shares no smaller domain with any other.
type domain struct {
	probe  *storeView
	stores []*storeView
}

// usageOrder has the stores from the emptiest to the fullest, and their fractions.
type usageOrder struct {
	stores    []*storeView
	fractions []float64
	// maxCapacity is that of the largest store.
	maxCapacity float64
}

func (bl *balancer) newTargets(stores []*storeView) *targets {
	t := &targets{all: stores}
	var idlest cheapest[*storeView]
	for _, s := range stores {
		if s.Class == chain.ClassSSD {
			t.forIndex = append(t.forIndex, s)
		}
		if !s.isForIndex {
			t.forChunks = append(t.forChunks, s)
		}
		idlest.offer(s, int(bl.traffic.replicas[s.ID]))
	}
	t.idlest = idlest.value
	return t
}

// domainsAt returns the domains of a level.
func (t *targets) domainsAt(level int) []domain {
	if t.domains[level] != nil {
		return t.domains[level]
	}
	var out []domain
	at := map[int32]int{}
	for _, s := range t.all {
		if _, ok := at[s.path[level]]; !ok {
			probe := &storeView{}
			copy(probe.path[:], s.path[:level+1])
			at[s.path[level]], out = len(out), append(out, domain{probe: probe})
		}
		d := &out[at[s.path[level]]]
		d.stores = append(d.stores, s)
	}
	t.domains[level] = out
	return out
}

// forDrain is the shortlist of whyDrain.
func (t *targets) forDrain(_ *chainView, m *move) []*storeView {
	if m.from.Stays() {
		return nil
	}
	return t.all
}

// forRoom is the shortlist of whyMakeRoom.
func (t *targets) forRoom(c *chainView, m *move) []*storeView {
	if !m.from.shouldShed(c) {
		return nil
	}
	return t.all
}

// forPlace is the shortlist of whyPlace. No store of a domain costs less than its probe.
func (t *targets) forPlace(c *chainView, m *move) (out []*storeView) {
	switch {
	case wrongClass(c, m.from) == 0:
	case c.Config.Kind.HasChunks():
		out = slices.Clip(t.forChunks)
	default:
		out = slices.Clip(t.forIndex)
	}
	cost := c.placementCost(m.from, m.others)
	for _, d := range t.domainsAt(max(conflict(m.from, m.others)-1, 0)) {
		if c.placementCost(d.probe, m.others) < cost {
			out = append(out, d.stores...)
		}
	}
	return out
}

// forRelief is the shortlist of whyRelieve.
func (bl *balancer) forRelief(t *targets, c *chainView, m *move) []*storeView {
	if t.idlest == nil || c.Config.Kind != chain.KindIndex || !bl.traffic.relieves(c, m.from, t.idlest) {
		return nil
	}
	return t.all
}

// forBalance is the shortlist of whyBalance.
func (t *targets) forBalance(c *chainView, m *move) []*storeView {
	w, o := &c.weight, &t.byUsage[c.weight.Kind]
	if o.stores == nil {
		o.stores = slices.SortedFunc(slices.Values(t.all), func(a, b *storeView) int { return cmp.Compare(a.usage.Fraction(w, 0), b.usage.Fraction(w, 0)) })
		for _, s := range o.stores {
			o.fractions, o.maxCapacity = append(o.fractions, s.usage.Fraction(w, 0)), max(o.maxCapacity, s.usage.CapacityFor(w))
		}
	}
	most := m.from.usage.FullestTarget(w, o.maxCapacity)
	if len(o.stores) == 0 || o.fractions[0] > most {
		return nil
	}
	return o.stores[:sort.Search(len(o.stores), func(i int) bool { return o.fractions[i] > most })]
}
