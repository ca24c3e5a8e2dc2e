package state

import (
	"slices"

	"catena/chain"
	"catena/master/state/internal/balance"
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
	usage                  balance.Usage
	roles                  roles
	// isForIndex is set for an SSD that gets chunks only if a repair has no other place.
	isForIndex bool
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
	// factor is the number of members that the chain should have now.
	factor uint8
	// isSteady is set if the chain is complete, and nothing was reported about it. Such a chain needs no repair and waits
	// for nothing. Only a move or a split changes it.
	isSteady bool
	weight   balance.Weight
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

// clusterView has the views of all stores and chains, and counts what the placement of a new replica compares.
//
// Invariant: what the log and the observations say does not change during a run. Only room, usage and roles do, as replicas are planned.
type clusterView struct {
	// stores and chains are in the order of the state. unsteady has the chains that are not steady.
	stores   []*storeView
	chains   []chainView
	unsteady []*chainView
	load     *load
	// records has the log's records of the chains, in which a search by id is fastest.
	records chainList
	// hasRoles is set by countRoles.
	hasRoles bool
}

// newClusterView returns the views, without their room and usage. isReported must be true for each chain with a report or a complaint.
func newClusterView(st *State, obs *Observed, bans *bans, isReported func(chain.ChainID) bool) *clusterView {
	cv := &clusterView{load: newLoad(st.Stores), records: st.Chains}
	cv.viewStores(st, obs)
	cv.viewChains(st, obs, bans, isReported)
	return cv
}

func (cv *clusterView) viewStores(st *State, obs *Observed) {
	cv.stores = cv.load.viewsOf(st.Stores)
	ssds := st.ssdUse()
	for _, s := range cv.stores {
		s.health = obs.Stores[s.ID]
		s.isForIndex = ssds == chain.SSDsForIndex && s.Class == chain.ClassSSD
		s.isDown, s.isUp, s.isStable = obs.down(st, s.ID), obs.up(st, s.ID), obs.isStable(st, s.ID)
	}
}

func (cv *clusterView) viewChains(st *State, obs *Observed, bans *bans, isReported func(chain.ChainID) bool) {
	cv.chains = make([]chainView, len(st.Chains))
	stores := make([]*storeView, 0, int(st.Factor+1)*len(cv.chains))
	limits := map[chain.Code]spreadLimit{}
	for i, c := range st.Chains {
		cfg, v, first := &c.Config, &cv.chains[i], len(stores)
		for _, members := range [...][]chain.ReplicaID{cfg.Serving, cfg.Syncing} {
			for _, r := range members {
				stores = append(stores, cv.store(r.Store))
			}
		}
		v.Chain, v.stores, v.factor = c, slices.Clip(stores[first:]), st.FactorOf(cfg.Kind)
		v.size, v.isMeasured = obs.Sizes[cfg.Chain]
		v.estimate = finalSize(obs.Estimates, v)
		if code := cfg.Shard.Code; c.isCoded() {
			limit, known := limits[code]
			if !known {
				limit = st.spreadLimitOf(code)
				limits[code] = limit
			}
			v.group, v.limit = cv.chains[i-int(cfg.Shard.Number):][:code.Width()], limit
		}
		if st.mayHaveExtraCopies(c) {
			v.factor = max(v.factor, uint8(min(countSystemDisks(c, cv.stores, bans), obs.Limits.SystemCopies)))
		}
		v.isSteady = v.isComplete() && !isReported(cfg.Chain) && !obs.LackChunks[cfg.Chain]
		if !v.isSteady {
			cv.unsteady = append(cv.unsteady, v)
		}
	}
}

// store returns the view of a store, or nil if it is unknown.
func (cv *clusterView) store(id chain.StoreID) *storeView { return cv.load.byID[id] }

func (cv *clusterView) view(c *Chain) *chainView {
	return &cv.chains[cv.records.index(c.Config.Chain)]
}

func (cv *clusterView) storesWhere(match func(*storeView) bool) []*storeView {
	return slices.DeleteFunc(slices.Clone(cv.stores), func(s *storeView) bool { return !match(s) })
}

// usableStores returns the stores that may get new chains and moves.
func (cv *clusterView) usableStores() []*storeView {
	return cv.storesWhere(func(s *storeView) bool { return s.Stays() && s.canJoin() })
}

// storesForChunks returns the stores that may get new data chains and groups.
func (cv *clusterView) storesForChunks() []*storeView {
	return slices.DeleteFunc(cv.usableStores(), func(s *storeView) bool { return s.isForIndex })
}

// recordsOf returns the log's records of stores.
func recordsOf(stores []*storeView) (out []*Store) {
	for _, s := range stores {
		out = append(out, s.Store)
	}
	return out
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

// isComplete reports whether a chain has exactly the members that it should have, all settled, sound and on stores that are not down.
func (c *chainView) isComplete() bool {
	cfg := &c.Config
	return cfg.Factor == c.factor && cfg.MinAck == minAck(c.factor) && len(c.stores) == int(c.factor) && len(cfg.Settled) == int(c.factor) &&
		len(c.Suspect)+len(c.Damaged) == 0 && !c.IsRebuilding() && !slices.ContainsFunc(c.stores, func(s *storeView) bool { return s.isDown })
}

// isReplacement reports whether a store has replaced another one, and the chain lacks a member that was on a replaced store. These need
// not be the same, because disks that were replaced together may get each other's chains.
func (cv *clusterView) isReplacement(c *chainView, s *storeView) bool {
	if s.Replaces.IsZero() {
		return false
	}
	isReplaced := func(s *storeView) bool { return s != nil && s.State == chain.StoreReplaced }
	missing := int(c.Config.Factor) - len(c.Config.Serving) + oneIf(c.IsRebuilding())
	for _, f := range slices.Backward(c.Former) {
		if missing > 0 && (f.Replica.Store == s.ID || isReplaced(cv.store(f.Replica.Store))) {
			return true
		}
		missing -= oneIf(c.wasFilled(f.Replica))
	}
	return slices.ContainsFunc(c.stores, isReplaced)
}

// firstUnsteady returns the first chain that is not steady and matches, or nil.
func (cv *clusterView) firstUnsteady(match func(*Chain) bool) *Chain {
	for _, c := range cv.unsteady {
		if match(c.Chain) {
			return c.Chain
		}
	}
	return nil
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

// oneIf returns 1 if the condition is true, and 0 otherwise.
func oneIf(cond bool) int {
	if cond {
		return 1
	}
	return 0
}
