package state

import (
	"slices"

	"catena/chain"
)

// Members that leave a chain below min_ack stay in its recoverable set, so they can return only as new incarnations. The chain
// then commits nothing until a copy is complete, however soon they are back. If they stay members, it commits as soon as enough of
// them return. So the chain first gets a temporary joiner, which is filled while they are still members. They leave when it has
// little left to copy. If they return before that, the joiner is dropped.

const (
	// restartGrace is how long an absent member may take to return before a new replica is created. A process restarts in that time.
	restartGrace = 2 * chain.Second
	// startGrace replaces it while stores are still arriving, as after a power cut or an outage of the network.
	startGrace = 8 * chain.Second
)

// absence describes the members without which a chain cannot commit.
type absence struct {
	members []chain.ReplicaID
	// since is when a member's store last went or came, and lasted the time since then. Members that are up count too, because no copy
	// could start while they were away.
	since  chain.Instant
	lasted int64
	// stallLimit is how long the chain keeps the members if its joiner makes no progress.
	stallLimit int64
}

// absenceOf returns nil if the members that work can commit, if none of them is settled, or if too few of the others may return.
func (wt *waits) absenceOf(c *Chain) *absence {
	cfg, a := &c.Config, &absence{}
	for _, r := range cfg.Serving {
		h, known := wt.obs.Stores[r.Store]
		if !known {
			h.Since = wt.obs.Now
		}
		a.since = max(a.since, h.Since)
		if wt.members.isDown(r.Store) {
			a.members = append(a.members, r)
		}
	}
	lacking := int(cfg.MinAck) - (len(cfg.Serving) - len(a.members))
	if lacking <= 0 || !wt.members.hasWorkingMember(c) {
		return nil
	}
	returning, awaited := 0, int64(0)
	for _, r := range a.members {
		if wt.mayReturn(c, r, a.members) {
			returning++
			awaited = max(awaited, wt.obs.WaitLeft(r.Store))
		}
	}
	if returning < lacking {
		return nil
	}
	a.lasted = int64(wt.obs.Now - a.since)
	a.stallLimit = wt.obs.Limits.stallLimit(wt.obs.Estimates[cfg.Chain], max(wt.obs.Limits.ReplaceAfter, a.lasted+awaited))
	return a
}

// graceLeft returns how much longer a chain waits for absent members before it turns to a joiner. A former member with its rows
// need not wait. A large chain waits for members that an operator has all put into maintenance.
func (wt *waits) graceLeft(c *chainView, a *absence, joiner chain.ReplicaID) int64 {
	if c.wasFilled(joiner) {
		return 0
	}
	isUnplanned := func(r chain.ReplicaID) bool { return wt.members.health(r.Store).MaintenanceLeft == 0 }
	if c.estimate > wt.obs.Limits.copiedIn(wt.obs.Limits.Patience) && !slices.ContainsFunc(a.members, isUnplanned) {
		return max(0, a.stallLimit-a.lasted)
	}
	end := max(a.since.Add(restartGrace), min(a.since, wt.lastArrival).Add(startGrace))
	return max(0, min(int64(end-wt.obs.Now), a.stallLimit-a.lasted))
}

// keepsAbsent reports whether members that are down must stay in their chain for now.
func (wt *waits) keepsAbsent(c *Chain, down []chain.ReplicaID) bool {
	a := wt.absenceOf(c)
	if a == nil {
		return wt.awaitsHeartbeat(c, down)
	}
	if len(c.Config.Syncing) == 0 {
		return true
	}
	v, joiner := wt.cluster.view(c), c.Config.Syncing[0]
	return !wt.members.works(c, joiner) || wt.graceLeft(v, a, joiner) > 0 || !wt.mayDependOnJoiner(v, a.lasted, a.stallLimit)
}

// awaitsHeartbeat reports whether the settled members that would remain may all have been cut off, which is noticed later than a
// restart. They would be the whole recoverable set, and the member that returns could not restart the chain.
func (wt *waits) awaitsHeartbeat(c *Chain, down []chain.ReplicaID) bool {
	isHeard := func(r chain.ReplicaID) bool { return wt.members.works(c, r) && !wt.members.health(r.Store).Unheard }
	mayReturn := func(r chain.ReplicaID) bool { return wt.mayReturn(c, r, down) }
	return !slices.ContainsFunc(c.Config.Settled, isHeard) && slices.ContainsFunc(down, mayReturn)
}

// mayDependOnJoiner reports whether a chain that has not committed for the time lasted should go below min_ack. It does when the rest
// of the copy takes no longer than that, so a member that returns a moment later at most doubles the outage. It also does if the copy
// has not grown for stallLimit, because a source of an older release may fill no joiner while its predecessor is silent.
func (wt *waits) mayDependOnJoiner(c *chainView, lasted, stallLimit int64) bool {
	limits, joiner, target := &wt.obs.Limits, c.Config.Syncing[0], &c.newest().health
	left, isNew := wt.space.leftToCopy(c, joiner), !c.wasFilled(joiner)
	if isNew && (target.Full || target.Free != 0 && target.Free < left) {
		return false
	}
	isShort := left <= max(maxCatchUp, limits.copiedIn(min(lasted, limits.Patience)))
	if isShort && (!isNew || wt.isSizeKnown(c)) {
		return true
	}
	return lasted >= stallLimit && !wt.hasCopiedWithin(c, stallLimit)
}

// isSizeKnown reports whether a chain's estimate can be trusted. After a start, it is 0 until a member's store is measured.
func (wt *waits) isSizeKnown(c *chainView) bool {
	_, isListed := wt.obs.Estimates[c.Config.Chain]
	isMeasured := func(s *storeView) bool { return wt.obs.Held[s.ID] != nil }
	return isListed || slices.ContainsFunc(c.serving(), isMeasured)
}

// hasCopiedWithin reports whether a chain's joiner has grown recently. For a data chain, all joiners on its store count, because it may await its turn.
func (wt *waits) hasCopiedWithin(c *chainView, period int64) bool {
	return slices.ContainsFunc(wt.cluster.unsteady, func(o *chainView) bool {
		at, grew := wt.obs.JoinerGrewAt[o.Config.Chain]
		return grew && int64(wt.obs.Now-at) < period && (o == c || c.Config.Kind.HasChunks() && o.newest() == c.newest())
	})
}

// bypassAbsentTail gives a temporary joiner a source: only the tail fills a joiner.
func (rp *repairer) bypassAbsentTail(c *Chain) *ChangeChain {
	cfg, a := &c.Config, rp.waits.absenceOf(c)
	if a == nil || len(cfg.Syncing) == 0 || !slices.Contains(a.members, cfg.Tail()) || rp.waits.graceLeft(rp.cluster.view(c), a, cfg.Syncing[0]) > 0 {
		return nil
	}
	tail, reason := []chain.ReplicaID{cfg.Tail()}, "it is absent, and cannot fill "+cfg.Syncing[0].String()
	switch {
	case !cfg.IsSettled(cfg.Tail()): // it cannot be the head, but may return with its rows
		return &ChangeChain{Kind: ChangeRemove, Replicas: tail, Reason: reason}
	case rp.st.Feature < chain.FeatureSplit || len(cfg.Settled) < len(cfg.Serving):
		return nil
	}
	return &ChangeChain{Kind: ChangeRotate, Replicas: tail, Choice: true, Reason: reason}
}

// dropTemporaryJoiner ends the copy to such a joiner once the chain commits again, and would not begin that copy now.
// The joiner keeps what it has.
func (rp *repairer) dropTemporaryJoiner(c *Chain) *ChangeChain {
	cfg, v := &c.Config, rp.cluster.view(c)
	began, isTemporary := rp.obs.Standbys[cfg.Chain]
	if !isTemporary || len(cfg.Syncing) == 0 || c.wasFilled(cfg.Syncing[0]) || !cfg.Writable() || v.working() < len(cfg.Serving) {
		return nil
	}
	// Members that cannot reach each other need a few seconds to say so in a new epoch.
	if rp.disputes.hasComplaints(cfg.Chain) || int64(rp.obs.Now-began) < 2*rp.obs.Limits.DisputeAfter {
		return nil
	}
	if missing := rp.members.wanted(c) - len(cfg.Serving); missing > rp.waits.countAwaited(c, nil, missing) {
		return nil
	}
	return &ChangeChain{Kind: ChangeDrop, Replicas: slices.Clone(cfg.Syncing), Reason: "the chain commits again without it"}
}

// mayReturn reports whether a member that is down may return without an operator. It cannot after an
// I/O error, or if its host runs another member: that host has started without the store. Nor does a chain wait
// for a store that an operator removes.
func (wt *waits) mayReturn(c *Chain, r chain.ReplicaID, down []chain.ReplicaID) bool {
	s := wt.st.Store(r.Store)
	if s == nil || s.State == chain.StoreReplaced || s.Intent == chain.IntentRemove || s.Broken || wt.members.health(r.Store).Broken {
		return false
	}
	return !slices.ContainsFunc(c.Config.Serving, func(m chain.ReplicaID) bool {
		return !slices.Contains(down, m) && wt.st.stores().hostOf(m.Store) == wt.st.stores().hostOf(r.Store)
	})
}

// copiedIn returns the bytes that a joiner is expected to copy in a time.
func (l *Limits) copiedIn(d int64) int64 { return d / chain.Second * l.CopyRate }

// stallLimit returns how long a chain of this size waits for a joiner that makes no progress before it goes below min_ack.
func (l *Limits) stallLimit(size, most int64) int64 {
	seconds := min(size/max(l.CopyRate, 1), most/chain.Second)
	return min(l.Patience+seconds*chain.Second, most)
}
