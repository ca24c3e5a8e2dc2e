package wiring

import (
	"context"
	"slices"
	"sync"
	"time"

	"catena/chain"
)

// The limits of the steps of HandOver. Each usually takes a round trip or a few syncs.
const resignTimeout, handBackTimeout, leaveTimeout = time.Second, 250 * time.Millisecond, time.Second

// HandOver prepares a planned stop, so that the requests of other nodes hardly pause. It passes on the leadership of the masters,
// hands back the leases of the tails, and waits until the chains continue without this node. StopStores must follow. Without other
// nodes, HandOver does nothing.
func (s *System) HandOver(ctx context.Context) {
	if s.link == nil || s.Map() == nil || len(s.Map().Nodes) < 2 {
		return
	}
	s.resign(ctx)
	s.handBack(ctx)
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	leaderKnows := s.link.AnnounceStop(ctx)
	if s.Masters != nil && s.Masters.Leads() && !s.hasLeftChains(s.Map()) {
		s.stopping.Store(true)
		s.Masters.NoteOwnStop()
		leaderKnows = true
	}
	if leaderKnows {
		s.link.WaitMap(ctx, s.hasLeftChains)
	}
	if s.stopping.Load() { // no other master can tell the nodes that this one has left its chains
		s.link.WaitDelivered(ctx)
	}
}

func (s *System) resign(ctx context.Context) {
	if s.Masters == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	if err := s.Masters.Resign(ctx); err != nil {
		s.cfg.Logger.Warn("cannot pass on the leadership; the masters elect a leader after this stop", "err", err)
	}
}

// handBack hands back the leases of this node's tails, and waits until their chains know that. A hand-back counts only in its own epoch,
// so the removal of the tail must not overtake it. The acknowledgement of a probe follows it up the chain.
func (s *System) handBack(ctx context.Context) {
	if s.Node == nil {
		return
	}
	s.Node.HandBackLeases()
	ctx, cancel := context.WithTimeout(ctx, handBackTimeout)
	defer cancel()
	var probes sync.WaitGroup
	for id, c := range s.Map().Chains {
		if c.Kind == chain.KindIndex && s.Node.IsLocal(c.Tail().Store) {
			probes.Go(func() { _ = s.replicas.ProbeChain(ctx, id, c.Head(), c.Epoch) }) // otherwise the chain waits for the lease
		}
	}
	probes.Wait()
}

// hasLeftChains reports whether this node serves only in chains that cannot commit without it.
func (s *System) hasLeftChains(m *chain.Map) bool {
	isLocal := func(r chain.ReplicaID) bool { return s.replicas.IsLocal(r.Store) }
	for _, c := range m.Chains {
		others := slices.DeleteFunc(slices.Clone(c.Serving), isLocal)
		if len(others) < len(c.Serving) && len(others) >= int(c.MinAck) {
			return false
		}
	}
	return true
}
