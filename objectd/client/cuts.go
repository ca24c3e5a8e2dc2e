package client

import (
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

// A call waits for a silent member because the masters will remove it. A node that is cut off would wait in vain, while
// its clients could use another gateway. Calls to chains whose members all respond are never affected, with or without masters.

// Network is what a node knows about its links to the others.
type Network interface {
	// Silence returns for how long the node of a store has been out of reach, or 0.
	Silence(chain.StoreID) time.Duration
	// HasLeader reports whether this node is in contact with a leader of the masters.
	HasLeader() bool
}

const (
	// cutOffAfter is how long a member must be silent if no leader is in contact. The masters elect one in less time.
	cutOffAfter = 3500 * time.Millisecond
	// cutOffAfterLed is how long the replica that takes a call must be silent otherwise. The masters replace it in less time.
	cutOffAfterLed = 10 * time.Second
	// cutOffTry is how long a call to such a chain is tried. It exceeds the backoff of dials, so the call finds a node that is back.
	cutOffTry = 750 * time.Millisecond
	// cutOffPoll is the interval at which a longer attempt checks its chain.
	cutOffPoll = 100 * time.Millisecond
)

// cuts knows the chains from which this node is cut off. The zero value knows none.
type cuts struct {
	network Network
	node    Node
}

// isCutOff reports whether a service needs a member that is out of reach, and no failover is to be expected.
func (c *cuts) isCutOff(s service) bool {
	if c.network == nil {
		return false
	}
	m := c.node.Map()
	if m == nil {
		return false
	}
	if s.chain != anyChain {
		cfg, ok := m.Config(s.chain)
		return ok && c.needsSilentMember(&cfg, s.writes)
	}
	isAnyCutOff := false
	for id, cfg := range m.Chains {
		if cfg.Kind != chain.KindData || !cfg.Writable() || m.Pending[id] {
			continue
		}
		if !c.needsSilentMember(&cfg, true) {
			return false
		}
		isAnyCutOff = true
	}
	return isAnyCutOff
}

func (c *cuts) needsSilentMember(cfg *chain.Config, writes bool) bool {
	if !c.network.HasLeader() {
		return slices.ContainsFunc(cfg.Serving, func(r chain.ReplicaID) bool { return c.network.Silence(r.Store) >= cutOffAfter })
	}
	called := cfg.Tail()
	if writes {
		called = cfg.Head()
	}
	return c.network.Silence(called.Store) >= cutOffAfterLed
}

// watch returns a context for one attempt, which ends early if its service is cut off.
func (c *cuts) watch(ctx context.Context, s service) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(cutOffTry, func() {
		defer cancel()
		for !c.isCutOff(s) {
			if !retry.Pause(ctx, cutOffPoll) {
				return
			}
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// watchedNode ends the attempts that wait for a chain that is cut off. The read of a chunk needs only one member, so it ends by itself.
type watchedNode struct {
	Node
	cuts *cuts
}

func (n watchedNode) Propose(ctx context.Context, c chain.ChainID, r chain.ReplicaID, cmd *tablet.Command) (tablet.Answer, error) {
	ctx, stop := n.cuts.watch(ctx, service{c, true})
	defer stop()
	return n.Node.Propose(ctx, c, r, cmd)
}

func (n watchedNode) Query(ctx context.Context, c chain.ChainID, r chain.ReplicaID, q *tablet.Query) (tablet.Result, error) {
	ctx, stop := n.cuts.watch(ctx, service{c, false})
	defer stop()
	return n.Node.Query(ctx, c, r, q)
}

func (n watchedNode) OpenChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, e chain.Epoch, h data.Header) error {
	ctx, stop := n.cuts.watch(ctx, service{c, true})
	defer stop()
	return n.Node.OpenChunk(ctx, c, r, e, h)
}

func (n watchedNode) WriteChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, id chain.ChunkID, off uint32, b []byte) error {
	ctx, stop := n.cuts.watch(ctx, service{c, true})
	defer stop()
	return n.Node.WriteChunk(ctx, c, r, id, off, b)
}

func (n watchedNode) SealChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, id chain.ChunkID, sums data.Sums) error {
	ctx, stop := n.cuts.watch(ctx, service{c, true})
	defer stop()
	return n.Node.SealChunk(ctx, c, r, id, sums)
}

func (n watchedNode) CloneChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, e chain.Epoch, h data.Header, old chain.ChunkID, off uint32) error {
	ctx, stop := n.cuts.watch(ctx, service{c, true})
	defer stop()
	return n.Node.CloneChunk(ctx, c, r, e, h, old, off)
}

func (n watchedNode) ProbeChain(ctx context.Context, c chain.ChainID, r chain.ReplicaID, e chain.Epoch) error {
	ctx, stop := n.cuts.watch(ctx, service{c, true})
	defer stop()
	return n.Node.ProbeChain(ctx, c, r, e)
}
