package observer

import (
	"catena/chain"
	"catena/master/state"
)

// chainSizes returns state.Observed.Sizes and LackChunks. A size is that of the largest member, because a new one is measured
// later. It is known if the stores of all members have reported on the newest epoch. The caller holds mu.
func (o *Observer) chainSizes(st *state.State) (sizes map[chain.ChainID]int64, lackChunks map[chain.ChainID]bool) {
	sizes, lackChunks = make(map[chain.ChainID]int64, len(st.Chains)), map[chain.ChainID]bool{}
	for _, c := range st.Chains {
		id, size, known := c.Config.Chain, int64(0), true
		for _, r := range c.Config.Serving {
			s, installed := o.stores[r.Store], o.installed[replicaKey{id, r}]
			if installed.LacksChunks {
				lackChunks[id] = true
			}
			if known = known && s != nil && s.sizes != nil && installed.Epoch == c.Config.Epoch; known {
				size = max(size, s.sizes[id])
			}
		}
		if known {
			sizes[id] = size
		}
	}
	return sizes, lackChunks
}

// estimates returns state.Observed.Estimates. The caller holds mu.
func (o *Observer) estimates(st *state.State) map[chain.ChainID]int64 {
	out := make(map[chain.ChainID]int64, len(st.Chains))
	for _, s := range o.stores {
		for id, size := range s.sizes {
			out[id] = max(out[id], size)
		}
	}
	for _, t := range st.Tablets { // a former member may have missed a split, and still have the rows of both halves
		var size int64
		for _, r := range st.Chain(t.Chain).Config.Serving {
			if s := o.stores[r.Store]; s != nil {
				size = max(size, s.sizes[t.Chain])
			}
		}
		if size > 0 {
			out[t.Chain] = size
		}
	}
	return out
}

// leaving returns state.Health.Leaving. The caller holds mu.
func (o *Observer) leaving(st *state.State, id chain.StoreID) (bytes int64) {
	s := o.stores[id]
	if s == nil {
		return 0
	}
	for of, size := range s.sizes {
		if c := st.Chain(of); c != nil && size > 0 && !c.HasMember(id) {
			bytes += size
		}
	}
	return bytes
}
