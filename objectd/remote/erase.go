package remote

import (
	"context"

	"catena/chain"
	"catena/chain/transport"
	"catena/objectd"
)

// serviceErase takes an objectd.EraseRequest and returns the states of the node's disks. A node of an older release refuses it.
const serviceErase = "chain.erase"

// maxEraseRequest has room for the ids of all stores of a cluster.
const maxEraseRequest = 1 << 20

// Erase calls objectd.Node.Erase on a node with stores, which may be this one.
func (r *Router) Erase(ctx context.Context, node chain.NodeID, q objectd.EraseRequest) ([]objectd.EraseState, error) {
	switch {
	case r.closed.Load():
		return nil, errClosed
	case node == r.self && r.cfg.Local != nil:
		return r.cfg.Local.Erase(q), nil
	}
	return transport.CallJSON[[]objectd.EraseState](ctx, r.cfg.Endpoint, node, chain.RoleStore, serviceErase, q)
}

func (r *Router) serveErase(_ context.Context, _ transport.Peer, q objectd.EraseRequest) ([]objectd.EraseState, error) {
	if r.closed.Load() {
		return nil, errClosed
	}
	return r.cfg.Local.Erase(q), nil
}
