package observer

import (
	"slices"

	"catena/chain"
	"catena/master/state"
)

// perChain indexes what the stores have reported by chain, because each step of the planner reads all of it in that order.
type perChain[V any] map[chain.ChainID][]fromStore[V]

type fromStore[V any] struct {
	store *observedStore
	value V
}

func (p perChain[V]) add(id chain.ChainID, s *observedStore, v V) {
	p[id] = append(p[id], fromStore[V]{s, v})
}

func (p perChain[V]) remove(id chain.ChainID, s *observedStore) {
	if rest := slices.DeleteFunc(p[id], func(f fromStore[V]) bool { return f.store == s }); len(rest) > 0 {
		p[id] = rest
	} else {
		delete(p, id)
	}
}

// findReplica returns the report about a replica; zero if there is none.
func findReplica(reports []fromStore[Replica], r chain.ReplicaID) fromStore[Replica] {
	for _, f := range reports {
		if f.store.id == r.Store && f.value.Incarnation == r.Incarnation {
			return f
		}
	}
	return fromStore[Replica]{}
}

// setSizes replaces the recorded sizes of a store's replicas. The caller holds mu.
func (o *Observer) setSizes(s *observedStore, sizes map[chain.ChainID]int64) {
	for id := range s.sizes {
		o.measured.remove(id, s)
		if _, stays := sizes[id]; !stays {
			delete(s.grewAt, id)
		}
	}
	if s.grewAt == nil {
		s.grewAt = map[chain.ChainID]chain.Instant{}
	}
	now := o.cfg.Now()
	for id, size := range sizes {
		o.measured.add(id, s, size)
		if size > s.sizes[id] {
			s.grewAt[id] = now
		}
	}
	s.sizes = sizes
}

// addSizes sets Sizes, Estimates, JoinerGrewAt, LackChunks and Health.Leaving. The caller holds mu.
func (o *Observer) addSizes(st *state.State, obs *state.Observed) {
	obs.Sizes, obs.Estimates = make(map[chain.ChainID]int64, len(st.Chains)), make(map[chain.ChainID]int64, len(st.Chains))
	obs.LackChunks, obs.JoinerGrewAt = map[chain.ChainID]bool{}, map[chain.ChainID]chain.Instant{}
	for _, c := range st.Chains {
		id := c.Config.Chain
		// A size is that of the largest member, because a new one is measured later.
		var size, estimate int64
		measured := o.measured[id]
		for _, m := range measured {
			isThere := func(r chain.ReplicaID) bool { return r.Store == m.store.id }
			if estimate = max(estimate, m.value); slices.ContainsFunc(c.Config.Serving, isThere) {
				size = max(size, m.value)
			} else if m.value > 0 && slices.ContainsFunc(c.Config.Syncing, isThere) {
				obs.JoinerGrewAt[id] = m.store.grewAt[id]
			} else if m.value > 0 {
				h := obs.Stores[m.store.id]
				h.Leaving += m.value
				obs.Stores[m.store.id] = h
			}
		}
		if size > 0 && !c.Config.Kind.HasChunks() { // a former member may have missed a split, and still have the rows of both halves
			estimate = size
		}
		if len(measured) > 0 {
			obs.Estimates[id] = estimate
		}
		installed, isCurrent := o.installed[id], true
		for _, r := range c.Config.Serving {
			f := findReplica(installed, r)
			if f.value.LacksChunks {
				obs.LackChunks[id] = true
			}
			isCurrent = isCurrent && f.store != nil && f.store.sizes != nil && f.value.Epoch == c.Config.Epoch
		}
		if isCurrent {
			obs.Sizes[id] = size
		}
	}
}
