package redundancy

import (
	"cmp"
	"maps"
	"slices"

	"catena/chain"
	"catena/master"
	"catena/master/state"
	"catena/objectd"
)

// Cluster is what is known about the replicas at one time.
type Cluster struct {
	// factor and tabletFactor are 0 if no master has responded.
	factor, tabletFactor int
	groups               []state.GroupStatus
	chains               map[chain.ChainID]chain.Config
	// isDown has the stores that do not work, according to the masters.
	isDown map[chain.StoreID]bool
	// isChainDown has the chains that are down. Their stores may work, but have lost the replicas.
	isChainDown map[chain.ChainID]bool
	contents    map[replicaKey]objectd.Contents
	// rates has Bytes that are weighted by tabletCost.
	rates map[chain.StoreID]objectd.CopyRate
	// cap is chain.RepairSettings.Cap.
	cap int64
}

type replicaKey struct {
	chain   chain.ChainID
	replica chain.ReplicaID
}

// New combines the masters' status with the reports of the nodes that have responded. m may be nil, or older than st.
func New(st *master.Status, m *chain.Map, reports []objectd.CopyReport) *Cluster {
	c := &Cluster{
		factor: int(st.Factor), tabletFactor: int(st.Factor), chains: map[chain.ChainID]chain.Config{}, isDown: map[chain.StoreID]bool{},
		isChainDown: map[chain.ChainID]bool{}, contents: map[replicaKey]objectd.Contents{}, rates: map[chain.StoreID]objectd.CopyRate{},
	}
	if st.Coding != nil {
		c.tabletFactor, c.groups = int(st.Coding.TabletFactor), st.Coding.Groups
	}
	if m != nil {
		maps.Copy(c.chains, m.Chains)
		c.cap = m.Repair.Cap
	}
	for i := range st.Below {
		c.isChainDown[st.Below[i].Config.Chain] = st.Below[i].Down
		if cfg := st.Below[i].Config; c.chains[cfg.Chain].Epoch.Less(cfg.Epoch) {
			c.chains[cfg.Chain] = cfg
		}
	}
	for i := range st.Stores {
		c.isDown[st.Stores[i].ID] = !st.Stores[i].Alive
	}
	for _, r := range reports {
		for id, rate := range r.Rates {
			rate.Bytes += rate.TabletBytes * (c.tabletCost() - 1)
			c.rates[id] = rate
		}
		for _, has := range r.Replicas {
			c.contents[replicaKey{has.Chain, has.Replica}] = has
		}
	}
	return c
}

// Below is what has fewer copies than the factor.
type Below struct {
	// Chunks and Bytes are exact if Uncounted is 0, and lower bounds otherwise.
	Chunks, Bytes int64
	// Uncounted is the number of data chains that may have more such chunks.
	Uncounted int
	// Tablets counts the index chains with fewer working members than the factor. TabletBytes is about their size.
	Tablets     int
	TabletBytes int64
}

// BelowFactor counts what has fewer copies than the factor on working members and joiners. LackingShards counts the coded chunks.
func (c *Cluster) BelowFactor() (out Below) {
	for _, cfg := range c.chains {
		working := len(c.working(cfg.Serving))
		switch {
		case cfg.Kind == chain.KindCoded:
		case cfg.Kind == chain.KindData:
			chunks, bytes, isExact := c.countChunks(&cfg, cmp.Or(c.factor, int(cfg.Factor))-working)
			out.Chunks, out.Bytes = out.Chunks+chunks, out.Bytes+bytes
			if !isExact {
				out.Uncounted++
			}
		case working < cmp.Or(c.tabletFactor, int(cfg.Factor)) || c.isChainDown[cfg.Chain]:
			source, _ := c.source(&cfg)
			out.Tablets, out.TabletBytes = out.Tablets+1, out.TabletBytes+source.Size
		}
	}
	return out
}

// countChunks counts the chunks of a data chain that is missing the given number of members. Unless a replica is uncertain, all
// members have the same acknowledged chunks, and a joiner has a subset of them.
func (c *Cluster) countChunks(cfg *chain.Config, missing int) (chunks, bytes int64, isExact bool) {
	members := c.working(cfg.Serving)
	certain := 0
	for _, r := range members {
		if has, known := c.contents[replicaKey{cfg.Chain, r}]; known && !has.Uncertain {
			certain++
		}
	}
	if missing <= 0 {
		return 0, 0, certain >= len(members)+missing
	}
	all, known := c.source(cfg)
	isExact = known && certain == len(members)
	joiners := c.working(cfg.Syncing)
	if missing > len(joiners) {
		return all.Chunks, all.Bytes, isExact
	}
	copied, known := c.contents[replicaKey{cfg.Chain, joiners[0]}]
	if !known && c.responds(joiners[0].Store) { // its node has yet to start it, so it is empty
		return all.Chunks, all.Bytes, isExact
	}
	if !known {
		return 0, 0, false
	}
	return max(all.Chunks-copied.Chunks, 0), max(all.Bytes-copied.Bytes, 0), isExact && !copied.Uncertain
}

// working returns the replicas whose stores work.
func (c *Cluster) working(replicas []chain.ReplicaID) []chain.ReplicaID {
	return slices.DeleteFunc(slices.Clone(replicas), func(r chain.ReplicaID) bool { return c.isDown[r.Store] })
}

// responds reports whether the node of a store has reported on it.
func (c *Cluster) responds(id chain.StoreID) bool {
	_, ok := c.rates[id]
	return ok
}

// source returns the contents of the last member that has reported. It has the fewest unacknowledged chunks, and fills
// the joiner.
func (c *Cluster) source(cfg *chain.Config) (has objectd.Contents, known bool) {
	for _, r := range slices.Backward(cfg.Serving) {
		if has, known = c.contents[replicaKey{cfg.Chain, r}]; known {
			break
		}
	}
	return has, known
}
