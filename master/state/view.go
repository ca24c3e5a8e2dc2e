package state

import (
	"slices"

	"catena/chain"
)

// The planner compares many pairs of a chain and a store. Views join the log's records with what was observed and planned, so that
// a comparison neither looks up an id nor allocates. They last for one run.

// storeView is what the planner knows about a store.
type storeView struct {
	*Store
	// index is the position in State.Stores, which breaks ties.
	index int
	// path numbers the store's zone, rack, host and disk, from 1.
	path   [4]int32
	health Health
	// isDown, isUp and isStable are the results of the methods of Observed.
	isDown, isUp, isStable bool
	room                   room
	usage                  usage
	roles                  roles
	copies                 copies
	// isForIndex is set for an SSD that gets chunks only if a repair has no other place.
	isForIndex bool
	// lacksRoom is set if the store would get a replica if it had room for it.
	lacksRoom bool
}

func (s *storeView) canJoin() bool { return s.isStable && !s.health.Full }

// sharedLevels is SharedLevels for two stores.
func (s *storeView) sharedLevels(o *storeView) (n int) {
	for n < len(s.path) && s.path[n] == o.path[n] {
		n++
	}
	return n
}

// chainView is what the planner knows about a chain.
type chainView struct {
	*Chain
	// stores has the stores of the serving members, and then that of the joiner.
	stores []*storeView
	// group has all positions of the chain's group, and limit is their spread limit. Both are zero for a replicated chain.
	group []chainView
	limit spreadLimit
	// size is from Observed.Sizes if isMeasured is set. estimate is from Observed.Estimates.
	size, estimate int64
	isMeasured     bool
	isSteady       bool
	weight         weight
}

func (c *chainView) serving() []*storeView { return c.stores[:len(c.Config.Serving)] }
func (c *chainView) tail() *storeView      { return c.stores[len(c.Config.Serving)-1] }

// working returns the number of serving members whose stores are not down.
func (c *chainView) working() (n int) {
	for _, s := range c.serving() {
		n += oneIf(!s.isDown)
	}
	return n
}

// source returns the store that fills a joiner: the tail, or the member that becomes the tail because those after it are down.
func (c *chainView) source() *storeView {
	for _, s := range slices.Backward(c.serving()) {
		if !s.isDown {
			return s
		}
	}
	return c.tail()
}

// newest returns the store of the joiner, or else that of the tail.
func (c *chainView) newest() *storeView { return c.stores[len(c.stores)-1] }

// siblings yields the other positions of the chain's group.
func (c *chainView) siblings(yield func(*chainView) bool) {
	for i := range c.group {
		if o := &c.group[i]; o.Chain != c.Chain && !yield(o) {
			return
		}
	}
}

// appendOthers appends the stores of the serving members, except for one. For a position, it appends those of the siblings instead. A
// sibling that moves counts at its target.
func (c *chainView) appendOthers(out []*storeView, except *storeView) []*storeView {
	for o := range c.siblings {
		out = append(out, o.newest())
	}
	for _, s := range c.serving() {
		if s != except && !c.isCoded() {
			out = append(out, s)
		}
	}
	return out
}

// store returns the view of a store, or nil if it is unknown.
func (p *planner) store(id chain.StoreID) *storeView { return p.load.byID[id] }

func (p *planner) view(c *Chain) *chainView { return &p.chains[p.st.chainIndex(c.Config.Chain)] }

func (p *planner) storesWhere(match func(*storeView) bool) []*storeView {
	return slices.DeleteFunc(slices.Clone(p.stores), func(s *storeView) bool { return !match(s) })
}

// usableStores returns the stores that may get new chains and moves.
func (p *planner) usableStores() []*storeView {
	return p.storesWhere(func(s *storeView) bool { return s.Stays() && s.canJoin() })
}

// storesForChunks returns the stores that may get new data chains and groups.
func (p *planner) storesForChunks() []*storeView {
	return slices.DeleteFunc(p.usableStores(), func(s *storeView) bool { return s.isForIndex })
}

// recordsOf returns the log's records of stores.
func recordsOf(stores []*storeView) (out []*Store) {
	for _, s := range stores {
		out = append(out, s.Store)
	}
	return out
}

func (p *planner) viewStores() {
	p.load = newLoad(p.st.Stores)
	p.stores = p.load.viewsOf(p.st.Stores)
	ssds := p.st.ssdUse()
	for _, s := range p.stores {
		s.health = p.obs.Stores[s.ID]
		s.isForIndex = ssds == chain.SSDsForIndex && s.Class == chain.ClassSSD
		s.isDown, s.isUp, s.isStable = p.obs.down(p.st, s.ID), p.obs.up(p.st, s.ID), p.obs.isStable(p.st, s.ID)
		if s.isUp {
			p.lastArrival = max(p.lastArrival, s.health.Since)
		}
	}
}

func (p *planner) viewChains() {
	p.chains = make([]chainView, len(p.st.Chains))
	stores := make([]*storeView, 0, int(p.st.Factor+1)*len(p.chains))
	for i, c := range p.st.Chains {
		cfg, v, first := &c.Config, &p.chains[i], len(stores)
		for _, members := range [...][]chain.ReplicaID{cfg.Serving, cfg.Syncing} {
			for _, r := range members {
				stores = append(stores, p.store(r.Store))
			}
		}
		v.Chain, v.stores = c, slices.Clip(stores[first:])
		v.size, v.isMeasured = p.obs.Sizes[cfg.Chain]
		v.estimate = finalSize(p.obs.Estimates, v)
		if c.isCoded() {
			v.group, v.limit = p.chains[i-int(cfg.Shard.Number):][:cfg.Shard.Code.Width()], p.limitOf(cfg.Shard.Code)
		}
		if v.isSteady = p.isSteady(v); !v.isSteady {
			p.unsteady = append(p.unsteady, v)
		}
	}
}

// finalSize returns a chain's size. For a position that is lost or rebuilding, that is the size of its largest sibling.
// Its store then looks as full as it will be, so moves need not wait for a rebuild, which may never end.
func finalSize(sizes map[chain.ChainID]int64, c *chainView) int64 {
	size := sizes[c.Config.Chain]
	if c.needsDecoding() {
		for _, id := range c.Config.Siblings() {
			size = max(size, sizes[id])
		}
	}
	return size
}

func (c *chainView) needsDecoding() bool {
	return c.IsRebuilding() || c.isCoded() && c.stores[0].isDown
}

// isSteady reports whether a chain is complete, and nothing was reported about it.
//
// Invariant: such a chain needs no repair and waits for nothing. Only a move or a split changes it.
func (p *planner) isSteady(c *chainView) bool {
	cfg, factor := &c.Config, p.factorOf(c.Chain)
	return cfg.Factor == factor && cfg.MinAck == minAck(factor) && len(c.stores) == int(factor) && len(cfg.Settled) == int(factor) &&
		len(c.Suspect)+len(c.Damaged) == 0 && !c.IsRebuilding() && !p.reported[cfg.Chain] && !p.obs.LackChunks[cfg.Chain] &&
		!slices.ContainsFunc(c.stores, func(s *storeView) bool { return s.isDown })
}

// cheapest keeps the first of the values with the lowest cost. Costs are compared element by element.
type cheapest[T any] struct {
	value T
	cost  []int
}

func (b *cheapest[T]) offer(v T, cost ...int) {
	if b.cost == nil || slices.Compare(cost, b.cost) < 0 {
		b.value, b.cost = v, append(b.cost[:0], cost...)
	}
}

// beats reports whether the value is cheaper than any whose cost begins with prefix.
func (b *cheapest[T]) beats(prefix ...int) bool {
	return b.cost != nil && slices.Compare(b.cost[:len(prefix)], prefix) < 0
}
