package state

import (
	"slices"

	"catena/chain"
)

// A member that returns takes its place back from the replica that is being filled instead, if it has less left to copy.
//
// Invariant: only a replica that was once complete takes the place of another, and only of one that never was. So measurements that
// are late or wrong cannot make two replicas take turns.

// wasFilled reports whether a replica has ever had all data of its chain.
func (c *Chain) wasFilled(r chain.ReplicaID) bool {
	isDecoding := c.IsRebuilding() && r.Incarnation == c.Next-1 // Unfilled lacks it below chain.FeatureRepair
	return r.Incarnation < c.Next && !isDecoding && !slices.Contains(c.Unfilled, r)
}

// isExemptFromBackoff reports whether a store may rejoin a chain although it was lost recently. One loss is a reboot, not flapping.
func (c *Chain) isExemptFromBackoff(id chain.StoreID, h *Health) bool {
	_, was := c.former(id)
	return was && h.Flaps <= 1
}

// isReadyFor reports whether a store has been up for long enough to get a missing member of a chain.
func (s *storeView) isReadyFor(c *chainView) bool {
	return s.isStable || s.isUp && c.isExemptFromBackoff(s.ID, &s.health)
}

// returningStore returns the store of a former member that should take the place of a replica that is being filled, or nil.
func (ch *chooser) returningStore(c *chainView, filling chain.ReplicaID) *storeView {
	if c.wasFilled(filling) {
		return nil
	}
	toBeat := ch.space.leftToCopy(c, filling)
	if c.Config.Kind == chain.KindIndex { // the log may no longer reach back to the former member, and a dropped snapshot starts over
		toBeat -= c.estimate / 2
	}
	others := c.appendOthers(nil, nil)
	if ch.waits.absenceOf(c.Chain) != nil { // the next joiner is placed as if the absent members had left
		others = slices.DeleteFunc(others, func(s *storeView) bool { return s.isDown })
	}
	var best cheapest[*storeView]
	for _, f := range c.Former {
		s, left := ch.cluster.store(f.Replica.Store), ch.space.leftToCopy(c, f.Replica)
		if left < toBeat && ch.canResume(c, f.Replica) && c.placementCost(s, others) <= c.placementCost(ch.cluster.store(filling.Store), others) {
			best.offer(s, int(left>>20))
		}
	}
	return best.value
}

// canResume reports whether a former member that was complete can return to its chain now, with its data.
func (ch *chooser) canResume(c *chainView, r chain.ReplicaID) bool {
	s := ch.cluster.store(r.Store)
	return s != nil && s.Stays() && s.isReadyFor(c) && !s.health.Full && c.joiner(s.ID) == r && c.wasFilled(r) && !ch.members.isVoid(c.Chain, r) &&
		c.fitsGroup(s) && ch.space.mayHold(c, s) && !ch.bans.isBanned(c.Chain, s.ID)
}

// yieldToReturningMember drops the joiner of a repair, so that a former member joins next. The joiner keeps what it has copied, in case
// the chain needs it again.
func (rp *repairer) yieldToReturningMember(c *Chain) *ChangeChain {
	cfg := &c.Config
	if len(cfg.Syncing) == 0 || len(cfg.Serving) >= int(cfg.Factor) || !rp.members.sourceReady(c) || rp.reports.IsInSync(cfg, cfg.Syncing[0]) {
		return nil
	}
	s := rp.chooser.returningStore(rp.cluster.view(c), cfg.Syncing[0])
	if s == nil || !rp.bans.hasJustReturned(c, s) || rp.chooser.candidateInsteadOf(c, cfg.Syncing[0]) != s {
		return nil
	}
	return &ChangeChain{Kind: ChangeDrop, Replicas: slices.Clone(cfg.Syncing), Reason: "store " + shortID(s.ID) + " is back, and has less left to copy"}
}
