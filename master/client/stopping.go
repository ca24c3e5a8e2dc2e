package client

import (
	"context"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/retry"
	"catena/master"
)

// AnnounceStop notifies the other nodes with a voter that this process is about to end. It reports whether one of them is the leader,
// and returns as soon as it knows that. A leader of an older release refuses the notice.
func (c *Client) AnnounceStop(ctx context.Context) (leaderKnows bool) {
	c.mu.Lock()
	voters := slices.Collect(maps.Keys(c.links))
	c.mu.Unlock()
	leads := make(chan bool, len(voters))
	for _, id := range voters {
		c.tasks.Go(func() {
			// The followers should get the notice too, so these calls outlive ctx.
			callCtx, cancel := context.WithTimeout(c.ctx, callTimeout)
			defer cancel()
			ack, err := transport.CallJSON[master.StopAck](callCtx, c.cfg.Endpoint, id, chain.RoleMaster, master.StopService, master.StopNotice{Start: c.start})
			leads <- err == nil && ack.Leads
		})
	}
	for range voters {
		select {
		case yes := <-leads:
			if yes {
				return true
			}
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// WaitMap waits until done accepts the newest map, or until the context ends.
func (c *Client) WaitMap(ctx context.Context, done func(*chain.Map) bool) {
	for m := c.current.after(ctx, 0); m != nil && !done(m); {
		m = c.current.after(ctx, m.Version)
	}
}

// WaitDelivered waits until the nodes that watch this process have its present map, or until the context ends. A watcher
// acknowledges a map by asking for the next one.
func (c *Client) WaitDelivered(ctx context.Context) {
	m := c.Map()
	for !c.isDelivered(m) && retry.Pause(ctx, minPause) {
	}
}

func (c *Client) isDelivered(m *chain.Map) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !slices.ContainsFunc(m.Nodes, func(n chain.Node) bool {
		has, watches := c.watchers[n.ID]
		return watches && has < m.Version
	})
}

func (c *Client) noteWatcher(id chain.NodeID, has uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watchers[id] = has
}
