package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"catena/chain"
	"catena/chain/transport"
	"catena/objectd/fsck"
)

// serviceExamine takes an fsck.Request and returns an fsck.Reply. A node of an older release refuses it, and so counts as unchecked.
const serviceExamine = "chain.examine"

// maxExamineRequest has room for a page of chunks with the longest keys.
const maxExamineRequest = 2 << 20

// Examine implements fsck.Cluster.
func (r *Router) Examine(ctx context.Context, q fsck.Request) (reply fsck.Reply, err error) {
	node, known := r.routes.Load().nodes[q.Replica.Store]
	switch {
	case r.IsLocal(q.Replica.Store):
		return r.cfg.Local.Examine(ctx, q)
	case r.closed.Load():
		return reply, errClosed
	case !known:
		return reply, fmt.Errorf("the map has no node for store %s", q.Replica.Store)
	}
	// CallJSON would put the large pages in front of heartbeats.
	out := transport.Request{To: node, Lane: transport.LaneData, Service: serviceExamine, ReplyFrom: chain.RoleStore}
	if out.Head, err = json.Marshal(q); err != nil {
		return reply, err
	}
	in, err := r.cfg.Endpoint.Call(ctx, out)
	if err != nil {
		return reply, fmt.Errorf("node %s: %w", node, err)
	}
	err = json.Unmarshal(in.Head, &reply)
	return reply, err
}

func (r *Router) serveExamine(ctx context.Context, from transport.Peer, q fsck.Request) (fsck.Reply, error) {
	switch {
	case r.closed.Load():
		return fsck.Reply{}, errClosed
	case q.Op == fsck.OpEvict && !from.Roles.HasAny(chain.RoleStore):
		return fsck.Reply{}, errors.New("only a node with stores may evict a replica")
	case q.Verdict != nil:
		return fsck.Reply{}, errors.New("only its own node may set the verdict of a replica")
	}
	return r.cfg.Local.Examine(ctx, q)
}
