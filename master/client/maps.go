package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
)

const (
	// watchTimeout is how long a request may wait for a newer map.
	watchTimeout = 10 * time.Second
	// callTimeout limits the calls that the receiver answers at once.
	callTimeout = 3 * time.Second
	// askEvery is the interval at which a random master is asked for its map.
	askEvery = time.Second
)

// mapCell holds the newest of the maps that were offered to it. The zero value is ready for use.
type mapCell struct {
	newest atomic.Pointer[chain.Map]
	// floor is the lowest version that offer accepts. It changes only under mu.
	floor atomic.Uint64
	mu    sync.Mutex
	// changed is closed when newest changes. It is nil while nobody waits.
	changed chan struct{}
}

func (c *mapCell) offer(m *chain.Map) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m.Version <= c.version() || m.Version < c.floor.Load() {
		return
	}
	c.newest.Store(m)
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

func (c *mapCell) version() uint64 {
	if m := c.newest.Load(); m != nil {
		return m.Version
	}
	return 0
}

// after waits for a map that is newer than a version. It returns nil if the context ends first.
func (c *mapCell) after(ctx context.Context, version uint64) *chain.Map {
	for {
		c.mu.Lock()
		if c.changed == nil {
			c.changed = make(chan struct{})
		}
		m, changed := c.newest.Load(), c.changed
		c.mu.Unlock()
		if m != nil && m.Version > version {
			return m
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// each calls f with the newest map, and then with newer ones until the context ends. A slow f skips versions.
func (c *mapCell) each(ctx context.Context, f func(*chain.Map)) {
	for m := c.after(ctx, 0); m != nil && ctx.Err() == nil; m = c.after(ctx, m.Version) {
		f(m)
	}
}

// Map returns the newest map, or nil before the first one.
func (c *Client) Map() *chain.Map { return c.current.newest.Load() }

// Subscribe calls back with the current map and then with newer ones, from a goroutine of its own. A slow
// subscriber skips versions. A call may still be running when cancel returns.
func (c *Client) Subscribe(call func(*chain.Map)) (cancel func()) {
	ctx, cancel := context.WithCancel(c.ctx)
	go c.current.each(ctx, call)
	return cancel
}

// WaitCurrent waits for a map that a leader has confirmed as current since this client started. Until then, the map may be
// older than the one that the last process acted on. WaitCurrent returns nil if the context ends first.
func (c *Client) WaitCurrent(ctx context.Context) *chain.Map {
	for {
		if c.leads() {
			return c.current.after(ctx, c.cfg.Masters.Version()-1)
		}
		if l := c.leader.Load(); l != nil {
			return c.current.after(ctx, l.Version-1)
		}
		if !retry.Pause(ctx, c.cfg.Every/5) {
			return nil
		}
	}
}

// use publishes a map, and updates the addresses and links for it.
func (c *Client) use(m *chain.Map) {
	old := c.Map()
	if old == nil {
		old = &chain.Map{}
	}
	for _, n := range m.Nodes {
		// An address that has not changed must not displace one that the node has announced since.
		if was := old.Node(n.ID); n.ID != c.cfg.Self.ID && (was == nil || was.Address != n.Address) {
			c.cfg.Endpoint.Learn(n.ID, n.Address)
		}
	}
	if c.cfg.Masters != nil {
		c.cfg.Masters.Fence(chain.RecoveryOf(m.Version))
	}
	c.current.offer(m)
	c.updateLinks(m)
}

// watchMap follows the map of a node until the context ends.
func (c *Client) watchMap(ctx context.Context, from chain.NodeID) {
	for ctx.Err() == nil {
		if c.fetchMap(ctx, from, true) != nil {
			retry.Pause(ctx, c.cfg.Every)
		}
	}
}

// askOthers asks a random node with the master role for its map every askEvery. So this node finds the voters even if
// all of them have moved while it was away, and gets new maps while it cannot reach them.
func (c *Client) askOthers() {
	for retry.Pause(c.ctx, askEvery) {
		m := c.Map()
		if m == nil {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(m.Nodes), func(n chain.Node) bool {
			return n.ID == c.cfg.Self.ID || !n.Roles.HasAny(chain.RoleMaster)
		})
		if len(others) > 0 {
			_ = c.fetchMap(c.ctx, others[rand.IntN(len(others))].ID, false) // the next node may answer
		}
	}
}

// checkMap returns an error if a map from the network or the disk cannot be one of this cluster.
func checkMap(m *chain.Map, cluster chain.ClusterID) error {
	var errs []error
	if m.Cluster != cluster {
		errs = append(errs, fmt.Errorf("it belongs to cluster %s, not %s", m.Cluster, cluster))
	}
	for _, cfg := range m.Chains {
		if err := cfg.Validate(); err != nil {
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("map %d: %w", m.Version, err)
	}
	return nil
}
