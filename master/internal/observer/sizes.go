package observer

import (
	"catena/chain"
	"catena/master/state"
)

// chainSizes returns state.Observed.Sizes and LackChunks. The caller holds mu.
func (o *Observer) chainSizes(st *state.State) (sizes map[chain.ChainID]int64, lackChunks map[chain.ChainID]bool) {
	sizes, lackChunks = map[chain.ChainID]int64{}, map[chain.ChainID]bool{}
	for _, c := range st.Chains {
		id := c.Config.Chain
		if size, known := o.chainSize(&c.Config); known {
			sizes[id] = size
		}
		for _, r := range c.Config.Serving {
			if o.installed[replicaKey{id, r}].LacksChunks {
				lackChunks[id] = true
			}
		}
	}
	return sizes, lackChunks
}

// chainSize returns the size of the largest member, because a new one is measured later. It is known if
// the stores of all members have reported on the newest epoch. The caller holds mu.
func (o *Observer) chainSize(cfg *chain.Config) (size int64, known bool) {
	for _, r := range cfg.Serving {
		s := o.stores[r.Store]
		if s == nil || s.sizes == nil || o.installed[replicaKey{cfg.Chain, r}].Epoch != cfg.Epoch {
			return 0, false
		}
		size = max(size, s.sizes[cfg.Chain])
	}
	return size, true
}

// estimates returns state.Observed.Estimates. The caller holds mu.
func (o *Observer) estimates(st *state.State) map[chain.ChainID]int64 {
	out := map[chain.ChainID]int64{}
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
