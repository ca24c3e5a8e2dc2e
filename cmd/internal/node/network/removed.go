package network

import (
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/node/wiring"
	masterclient "catena/master/client"
)

// removalGrace is the minimum time during which a newly removed node may still call the others. Its gateway needs that time to
// finish in-flight requests.
const removalGrace = 20 * time.Second

// exclude rejects requests from the nodes that a map lists as removed or gone. They may still fetch the map, which tells
// them of their removal. From chain.FeatureSecrets on, package pki refuses their connections too.
func (n *Node) exclude(m *chain.Map) {
	if m != nil {
		nodes := slices.Clone(m.RemovedNodes)
		for _, fork := range m.Trust.History {
			nodes = append(nodes, fork.Gone...)
		}
		n.Endpoint.Exclude(nodes, masterclient.MapService)
	}
}

// excludeRemoved calls exclude with maps that are at least removalGrace old, until ctx ends.
func (n *Node) excludeRemoved(ctx context.Context, sys *wiring.System) {
	for m := sys.Map(); retry.Pause(ctx, removalGrace); m = sys.Map() {
		n.exclude(m)
	}
}
