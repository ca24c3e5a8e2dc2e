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

// leftToCopy estimates the bytes that a replica lacks. The result is too low by what was deleted while it was away.
func (p *planner) leftToCopy(c *chainView, r chain.ReplicaID) int64 {
	if r.Incarnation == c.Next {
		return c.estimate
	}
	held, isMeasured := p.obs.Held[r.Store]
	if !isMeasured && c.wasFilled(r) {
		return 0
	}
	return max(0, c.estimate-held[c.Config.Chain])
}

// isExemptFromHold reports whether a store may rejoin a chain although it was lost recently. One loss is a reboot, not flapping.
func (c *Chain) isExemptFromHold(id chain.StoreID, h *Health) bool {
	_, was := c.former(id)
	return was && h.Flaps <= 1
}

// isReadyFor reports whether a store has been up for long enough to get a missing member of a chain.
func (s *storeView) isReadyFor(c *chainView) bool {
	return s.isStable || s.isUp && c.isExemptFromHold(s.ID, &s.health)
}

// returner returns the store of a former member that should take the place of a replica that is being filled, or nil.
func (p *planner) returner(c *chainView, filling chain.ReplicaID) *storeView {
	if c.wasFilled(filling) {
		return nil
	}
	toBeat := p.leftToCopy(c, filling)
	if c.Config.Kind == chain.KindIndex { // the log may no longer reach back to the former member, and a dropped snapshot starts over
		toBeat -= c.estimate / 2
	}
	others := c.appendOthers(nil, nil)
	var best cheapest[*storeView]
	for _, f := range c.Former {
		s, left := p.store(f.Replica.Store), p.leftToCopy(c, f.Replica)
		if left < toBeat && p.canResume(c, f.Replica) && c.placementCost(s, others) <= c.placementCost(p.store(filling.Store), others) {
			best.offer(s, int(left>>20))
		}
	}
	return best.value
}

// canResume reports whether a former member that was complete can return to its chain now, with its data.
func (p *planner) canResume(c *chainView, r chain.ReplicaID) bool {
	s := p.store(r.Store)
	return s != nil && s.Stays() && s.isReadyFor(c) && !s.health.Full && c.joiner(s.ID) == r && c.wasFilled(r) && !p.isVoid(c.Chain, r) &&
		c.fitsGroup(s) && p.mayHold(c, s) && !p.isBanned(c.Chain, s.ID)
}

// yieldToReturner drops the joiner of a repair, so that a former member joins next. The joiner keeps what it has copied, in case
// the chain needs it again.
func (p *planner) yieldToReturner(c *Chain) *ChangeChain {
	cfg := &c.Config
	if len(cfg.Syncing) == 0 || len(cfg.Serving) >= int(cfg.Factor) || !p.sourceReady(c) || p.isInSync(c, cfg.Syncing[0]) {
		return nil
	}
	s := p.returner(p.view(c), cfg.Syncing[0])
	if s == nil || !p.hasJustReturned(c, s) || p.candidate(c, cfg.Syncing) != s {
		return nil
	}
	return &ChangeChain{Kind: ChangeDrop, Replicas: slices.Clone(cfg.Syncing), Reason: "store " + shortID(s.ID) + " is back, and has less left to copy"}
}

// hasJustReturned reports whether a store has come back recently, and its host has lost no dispute in a chain since. Otherwise it may be up
// and still unable to reach the tail, and would interrupt the joiner whenever its ban ends.
func (p *planner) hasJustReturned(c *Chain, s *storeView) bool {
	const longestHold = 64
	isRecent := int64(p.obs.Now-s.health.Since) <= 2*p.obs.Limits.ReplaceAfter+longestHold*p.obs.Limits.Hold
	return isRecent && !slices.ContainsFunc(p.obs.Evictions, func(e Eviction) bool {
		return e.Chain == c.Config.Chain && e.At >= s.health.Since && p.st.hostOf(e.Store) == p.st.hostOf(s.ID)
	})
}
