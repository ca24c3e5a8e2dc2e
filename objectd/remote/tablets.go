package remote

import (
	"context"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/transport"
)

// A node that cannot reach the masters must still find the child of a split. So after a tablet has refused a key, the router asks
// that replica's node for its tablets. They are only used for routing, and only until the next map.

// serviceTablets takes the number of tablets that the caller knows. It returns a tabletRoutes, which is empty unless the node knows
// more. Tablets never merge, so more is newer.
const serviceTablets = "chain.tablets"

const maxTabletsRequest = 32

type tabletRoutes []tabletRoute

type tabletRoute struct {
	Tablet chain.Tablet `json:"tablet"`
	Config chain.Config `json:"config"`
}

func (r *Router) serveTablets(_ context.Context, _ transport.Peer, known int) (out tabletRoutes, _ error) {
	if m := r.Map(); m != nil && len(m.Tablets) > known {
		for _, t := range m.Tablets {
			out = append(out, tabletRoute{t, m.Chains[t.Chain]})
		}
	}
	return out, nil
}

// discoverTablets asks the node of a replica for newer tablets. It does not wait.
func (r *Router) discoverTablets(c chain.ChainID, id chain.ReplicaID) {
	rt := r.routes.Load()
	if rt.cmap == nil || !r.beginDiscovery(c) {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(r.background, discoverEvery)
		defer cancel()
		all, err := transport.CallJSON[tabletRoutes](ctx, r.cfg.Endpoint, rt.nodes[id.Store], chain.RoleStore, serviceTablets, len(rt.cmap.Tablets))
		if err == nil { // otherwise the next refusal asks again
			r.learnTablets(all)
		}
	}()
}

func (r *Router) learnTablets(all tabletRoutes) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.routes.Load()
	isInvalid := func(t tabletRoute) bool { return t.Config.Chain != t.Tablet.Chain || t.Config.Validate() != nil }
	if len(all) <= len(old.cmap.Tablets) || slices.ContainsFunc(all, isInvalid) {
		return
	}
	next := *old.cmap
	next.Tablets, next.Chains = nil, maps.Clone(next.Chains)
	for _, t := range all {
		next.Tablets = append(next.Tablets, t.Tablet)
		if next.Chains[t.Config.Chain].Epoch.Less(t.Config.Epoch) {
			next.Chains[t.Config.Chain] = t.Config
		}
	}
	r.install(&routes{&next, old.nodes})
}
