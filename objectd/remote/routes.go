package remote

import (
	"errors"

	"catena/chain"
	"catena/chain/transport"
	"catena/objectd/internal/sched"
)

// routes is what a router knows about the cluster. It is immutable.
type routes struct {
	// cmap is the newest map, with the newer configurations that refusals have carried. It is nil before
	// the first map.
	cmap *chain.Map
	// nodes has the node of each store for which the map names one.
	nodes map[chain.StoreID]chain.NodeID
}

// config returns the configuration of a chain, if it is known.
func (rt *routes) config(id chain.ChainID) (chain.Config, bool) {
	if rt.cmap == nil {
		return chain.Config{}, false
	}
	return rt.cmap.Config(id)
}

// background returns how a copy for a chain shares a link with clients.
func (rt *routes) background(id chain.ChainID, u sched.Urgency) transport.Background {
	if rt.cmap == nil {
		return transport.Background{}
	}
	return transport.Background{Flow: uint64(id), Share: min(u.Share(rt.cmap.Repair), maxLinkShare)}
}

// maxLinkShare leaves a part of each link to other chains, whose members would otherwise report each other as unreachable.
const maxLinkShare = 0.8

// Map returns the newest map, or nil before the first one. Where a replica has refused a call with a
// newer configuration, the map has that one. It may also have newer tablets.
// So it suits routing, but must not be stored or published.
func (r *Router) Map() *chain.Map { return r.routes.Load().cmap }

// SetMap installs a map if it is newer than the current one. It does not pass the map to the local
// node. Call it before that node's SetMap, so that new replicas reach their neighbours at once.
func (r *Router) SetMap(m *chain.Map) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.Map(); old != nil {
		if old.Version >= m.Version {
			return
		}
		for _, c := range old.Chains {
			m = m.WithConfig(c)
		}
	}
	nodes := make(map[chain.StoreID]chain.NodeID, len(m.Stores))
	for _, s := range m.Stores {
		if !s.Node.IsZero() {
			nodes[s.ID] = s.Node
		}
	}
	r.install(&routes{m, nodes})
}

// learn adopts the configuration in a refusal if it is newer than the map's. Configurations come only
// from the masters' log, so it does not matter who passes them on. learn returns err.
func (r *Router) learn(err error) error {
	refusal, ok := errors.AsType[*chain.Refusal](err)
	if !ok || !isNewer(&refusal.Newest, r.Map()) || refusal.Newest.Validate() != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.routes.Load()
	r.install(&routes{old.cmap.WithConfig(refusal.Newest), old.nodes})
	return err
}

// isNewer reports whether c is newer than its chain's configuration in m. It is false if m lacks the chain.
func isNewer(c *chain.Config, m *chain.Map) bool {
	if m == nil {
		return false
	}
	old, ok := m.Config(c.Chain)
	return ok && old.Epoch.Less(c.Epoch)
}

// install replaces the routes, and ends the calls to replicas that have lost their role. The caller
// holds mu.
func (r *Router) install(rt *routes) {
	r.routes.Store(rt)
	for p := range r.pending {
		if !p.hasRole(rt) {
			p.cancel(errRoleLost)
		}
	}
}

var errRoleLost = errors.New("the replica has lost its role")

// IsLocal reports whether calls to a store go directly to the local node. That includes the stores for
// which the map names no node, as in a cluster that had no network so far.
func (r *Router) IsLocal(id chain.StoreID) bool {
	node, known := r.routes.Load().nodes[id]
	return r.cfg.Local != nil && (!known || node == r.self)
}
