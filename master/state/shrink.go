package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// shrink removes a surplus member.
func (rp *repairer) shrink(c *Chain) *ChangeChain {
	cfg, v := &c.Config, rp.cluster.view(c)
	if len(cfg.Serving) <= int(cfg.Factor) || len(cfg.Settled) < len(cfg.Serving) || len(cfg.Serving)-1 < int(cfg.MinAck) || len(cfg.Syncing) > 0 {
		return nil
	}
	if !v.isMeasured || c.HandBack || c.Leaver.Store.IsZero() && v.isMeasuring() {
		return nil
	}
	if len(rp.members.damagedMembers(c)) > 0 && rp.members.hasIntact(c) {
		return nil // replaceDamaged removes a damaged member once that has reported its damage again
	}
	if rp.members.hasMemberDown(c) {
		return nil // the surplus member could be the last one that works
	}
	out := v.surplus()
	if !rp.members.mayLeave(c, out.Store) || rp.awaitsOldLease(c, out) {
		return nil
	}
	why := "its move is complete"
	if out.Store != c.Leaver.Store {
		why = fmt.Sprintf("more than %d members", cfg.Factor)
		rp.cluster.store(out.Store).usage.Add(&v.weight, -1)
	}
	return &ChangeChain{Kind: ChangeRemove, Replicas: []chain.ReplicaID{out}, Choice: true, Reason: why}
}

// awaitsOldLease reports whether a leaving member was the tail so recently that its lease may not have expired. Without that member, the
// chain would stop until it has (chain/DESIGN.md, rule 10). With it, the chain goes on.
func (rp *repairer) awaitsOldLease(c *Chain, r chain.ReplicaID) bool {
	wasTail := c.Config.Succ(r) == c.Config.Tail()
	return rp.obs.OldLeases[c.Config.Chain] && r.Store == c.Leaver.Store && wasTail
}

// surplus returns the member that a chain needs least. It prefers, in this order: one on a drained store; the one whose removal
// leaves the best spread over failure domains; the one that a move replaces; one on a nearly full store, because the chain refuses new
// objects while a member is full; one on a store that had damage; one of the wrong class; the one on the fullest store; the one
// closest to the tail. The tail itself comes last, because it is the newest member.
func (c *chainView) surplus() chain.ReplicaID {
	var best cheapest[chain.ReplicaID]
	for i, s := range c.serving() {
		best.offer(c.Config.Serving[i],
			oneIf(s.Stays()), -c.placementCost(s, c.appendOthers(nil, s)), oneIf(s.ID != c.Leaver.Store),
			oneIf(!s.isAboutToStop(c)), -s.roomFor(c).shortage(),
			oneIf(!s.health.HadDamage), -wrongClass(c, s), -s.usage.Level(&c.weight, 0), oneIf(s == c.tail()), -i,
		)
	}
	return best.value
}

func (o *Observed) hasMemberDown(st *State, c *Chain) bool {
	return slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool { return o.down(st, r.Store) })
}

// isMeasuring reports whether the store of a member is about to report more free space.
func (c *chainView) isMeasuring() bool {
	return slices.ContainsFunc(c.serving(), func(s *storeView) bool { return s.health.Measuring })
}
