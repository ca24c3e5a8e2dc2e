package client

import (
	"context"
	"errors"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/retry"
	"catena/master/state"
)

// This file makes a node ignore replaced masters and find the restored ones.

const (
	// announceService takes no arguments. It makes the receiver ask the caller for its map.
	announceService = "map.announce"
	// announceEvery is well below master.Timing.SilentAfter, so that the nodes report before their stores count as absent.
	announceEvery = 500 * time.Millisecond
)

// ErrGone is the refusal of a node that a recovery went on without. A map would make its stores overwrite their replicas, which may
// have writes that the cluster lacks. Nodes match this text, so it must not change.
var ErrGone = errors.New("the cluster was recovered without this node")

var errOtherHistory = errors.New("the node belongs to another history of the cluster")

// isGone reports whether a recovery went on without a node.
func (c *Client) isGone(id chain.NodeID) bool {
	m := c.Received()
	return m != nil && m.Trust.IsGone(id)
}

// Fence makes the node ignore masters with a lower recovery number: it takes no maps from them, and sends them no heartbeats.
func (c *Client) Fence(recovery uint32) {
	c.received.raiseFloor(chain.FirstOfRecovery(recovery))
	if m := c.Map(); m != nil {
		c.updateLinks(m)
	}
}

// isFenced reports whether a map version or a Raft term belongs to masters that this node ignores.
func (c *Client) isFenced(versionOrTerm uint64) bool {
	return chain.RecoveryOf(versionOrTerm) < chain.RecoveryOf(max(c.received.floor.Load(), c.received.version()))
}

func (c *mapCell) raiseFloor(version uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.floor.Store(max(c.floor.Load(), version))
}

// Received returns the newest map, even if it is not in use yet. It returns nil before the first one.
func (c *Client) Received() *chain.Map { return c.received.newest.Load() }

// Leader returns the leader on another node if it has just replied, or else nil.
func (c *Client) Leader() *state.Leader {
	if l := c.recentLeader(); l != nil {
		return &state.Leader{Node: l.node, Recovery: chain.RecoveryOf(l.Term)}
	}
	return nil
}

// AskForMap asks a node with the master role for a newer map.
func (c *Client) AskForMap(ctx context.Context, from chain.NodeID) error {
	return c.fetchMap(ctx, from, false)
}

// announce contacts the nodes that send no heartbeats to a restored leader. Their maps may list only masters that
// no longer exist.
func (c *Client) announce() {
	for retry.Pause(c.ctx, announceEvery) {
		for _, id := range c.cfg.Masters.Unheard() {
			c.tasks.Go(func() {
				ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
				defer cancel()
				_, _ = transport.CallJSON[struct{}](ctx, c.cfg.Endpoint, id, chain.AllRoles, announceService, struct{}{}) // the node may be down
			})
		}
	}
}

func (c *Client) serveAnnounce(_ context.Context, from transport.Peer, _ struct{}) (struct{}, error) {
	ctx, cancel := context.WithTimeout(c.ctx, wholeTimeout) // a whole map may take longer than the caller waits
	defer cancel()
	return struct{}{}, c.AskForMap(ctx, from.Node)
}
