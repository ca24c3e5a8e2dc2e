package network

import (
	"context"
	"time"

	"catena/chain"
	"catena/cmd/internal/wiring"
	masterclient "catena/master/client"
)

// removalGrace is the least time for which a node that was just removed may still call the others. Its gateway needs that to finish the
// requests in flight.
const removalGrace = 20 * time.Second

// exclude refuses the requests of the nodes that a map lists as removed. They may still fetch the map, from which they learn of it.
func (n *Node) exclude(m *chain.Map) {
	if m != nil {
		n.Endpoint.Exclude(m.RemovedNodes, masterclient.MapService)
	}
}

// excludeRemoved calls exclude with maps that are at least removalGrace old, until ctx ends.
func (n *Node) excludeRemoved(ctx context.Context, sys *wiring.System) {
	for {
		m := sys.Map()
		select {
		case <-ctx.Done():
			return
		case <-time.After(removalGrace):
			n.exclude(m)
		}
	}
}
