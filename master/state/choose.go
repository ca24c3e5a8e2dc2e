package state

import (
	"slices"

	"catena/chain"
	"catena/master/state/internal/reports"
)

// chooser finds the store for a member that a chain lacks, or for the rebuild of a position. returning.go has its rules for
// former members.
//
// Invariant: it reserves nothing and counts no copy, so other parts may ask it without planning the copy.
type chooser struct {
	reports     *reports.Index
	members     *memberStatus
	bans        *bans
	cluster     *clusterView
	space       *space
	copyLimiter *copyLimiter
	waits       *waits
	// reserved caches the results of reservedForSiblings.
	reserved map[*chainView][]*storeView
}

// candidate returns the store that should join a chain after the members in gone have been
// removed. It returns nil if there is none, or if the chain should keep waiting for a store that
// may return.
func (ch *chooser) candidate(c *Chain, gone []chain.ReplicaID) *storeView {
	cfg, v := &c.Config, ch.cluster.view(c)
	var members, diverged []*storeView
	for i, r := range slices.Concat(cfg.Serving, cfg.Syncing) {
		if s := v.stores[i]; !slices.Contains(gone, r) {
			members = append(members, s)
		} else if ch.reports.IsDiverged(cfg, r) && s.canJoin() { // it can join with a new incarnation
			diverged = append(diverged, s)
		}
	}
	// A chain that cannot commit, or only with a lowered min_ack, does not wait for absent stores. While it waits, only a store with
	// usable rows may join, because it lacks only what has changed.
	missing := ch.members.wanted(c) - len(members)
	isWaiting := len(members) >= int(max(cfg.MinAck, minAck(cfg.Factor))) && missing <= ch.waits.countAwaited(c, gone, missing)
	keepsSpare := leavesRoom(c, members)
	cands := ch.filledStores(c)
	if !isWaiting {
		cands = slices.Clone(ch.cluster.stores)
	}
	cands = slices.DeleteFunc(cands, func(s *storeView) bool { return slices.Contains(v.stores, s) || !s.isUp })
	cands = slices.DeleteFunc(append(cands, diverged...), func(s *storeView) bool {
		// Even a full store must rejoin a chain that lacks a member: removals free its space only in chains that it belongs to.
		// As a surplus joiner, it would be dropped at once.
		if c.hasRows(s.ID) && (!s.health.Full || len(members) < int(cfg.Factor)) {
			return isWaiting && ch.waits.takesPlaceOfHost(c, s, members, gone) || !v.fitsGroup(s)
		}
		return isWaiting || s.health.Full || keepsSpare && !ch.space.mayHold(v, s) || !v.fitsGroup(s)
	})
	// A chain that cannot commit tries a store that is in backoff or banned rather than none.
	canCommit := len(members) >= int(cfg.MinAck) || c.isCoded()
	isAllowed := func(s *storeView) bool {
		return s.isReadyFor(v) && !ch.bans.isBanned(c, s.ID) || !canCommit && ch.bans.mayRejoinEarly(v, s)
	}
	if canCommit || slices.ContainsFunc(cands, isAllowed) {
		cands = slices.DeleteFunc(cands, func(s *storeView) bool { return !isAllowed(s) })
	}
	if c.isCoded() {
		members = v.appendOthers(members, nil)
	}
	return ch.choose(v, cands, members)
}

// candidateInsteadOf returns the store that a chain would choose if it dropped a joiner. Like that choice, it does not count the absent
// members of a chain that cannot commit.
func (ch *chooser) candidateInsteadOf(c *Chain, joiner chain.ReplicaID) *storeView {
	gone := []chain.ReplicaID{joiner}
	if a := ch.waits.absenceOf(c); a != nil {
		gone = append(gone, a.members...)
	}
	return ch.candidate(c, gone)
}

// filledStores returns the stores that have had a complete replica of a chain, and may still have it.
func (ch *chooser) filledStores(c *Chain) (out []*storeView) {
	for _, r := range c.filledReplicas() {
		if s := ch.cluster.store(r.Store); s != nil {
			out = append(out, s)
		}
	}
	return out
}

// leavesRoom reports whether a chain with these members leaves the last space of the stores to writes. It
// does while it can commit and another disk can still be lost. If a disk failed and the others were filled
// completely with its replicas, all chains would refuse new objects.
func leavesRoom(c *Chain, members []*storeView) bool {
	return len(members) >= max(int(c.Config.MinAck), 2)
}

// choose returns the best candidate. It prefers, in this order: a store that is not full; one on which the copy fits; one that is not drained; a
// different failure domain, as high up as possible; a former member with its rows, and the fewest bytes left to copy; a store that
// does not become nearly full; the class that the chain prefers; a small backlog, so that a lost disk is restored onto many; the replacement
// of a lost store; a store below its limit of joiners; few new partners beyond the scatter width; a low level of usage; few shared chains.
func (ch *chooser) choose(c *chainView, cands, members []*storeView) *storeView {
	var best cheapest[*storeView]
	for _, s := range cands {
		f, was := c.former(s.ID)
		left := ch.space.leftToCopy(c, c.joiner(s.ID))
		isTooSmall := s.health.Free != 0 && s.room.left() < left
		cost := append(make([]int, 0, 16),
			oneIf(s.health.Full), oneIf(isTooSmall), oneIf(!s.Stays()), c.placementCost(s, members), oneIf(!was || f.Void),
			int(left), // as exact as in returningStore, or a joiner that has yielded could be chosen again
			oneIf(s.roomFor(c).left()-left <= s.room.spare()/2 && s.health.Free != 0), wrongClass(c, s), int(ch.copyLimiter.backlog(s)/backlogUnit),
			oneIf(!ch.cluster.isReplacement(c, s)), oneIf(ch.copyLimiter.isBusyTarget(s, c.repairRank())),
		)
		if !best.beats(cost...) {
			shared, beyond := ch.cluster.overlap(c, s, members)
			best.offer(s, append(cost, beyond, s.usage.Level(&c.weight, 1), shared)...)
		}
	}
	return best.value
}

// wrongClass returns 1 if a chain would prefer a store of another class, and otherwise 0.
func wrongClass(c *chainView, s *storeView) int {
	if c.Config.Kind.HasChunks() {
		return oneIf(s.isForIndex)
	}
	return oneIf(s.Class != chain.ClassSSD)
}

// rebuildTarget returns the store for the empty member of a position, or nil if none can take it.
func (ch *chooser) rebuildTarget(c *chainView) *storeView {
	cands := ch.rebuildTargets(c)
	if spare := slices.DeleteFunc(slices.Clone(cands), func(s *storeView) bool { return slices.Contains(ch.reservedForSiblings(c), s) }); len(spare) > 0 {
		cands = spare
	}
	return ch.choose(c, cands, c.appendOthers(nil, nil))
}

// rebuildTargets returns the stores that can take the empty member of a position.
func (ch *chooser) rebuildTargets(c *chainView) []*storeView {
	return ch.cluster.storesWhere(func(s *storeView) bool { return ch.mayRebuildOn(c, s) && c.fitsGroup(s) })
}

func (ch *chooser) mayRebuildOn(c *chainView, s *storeView) bool {
	return s.isReadyFor(c) && !s.health.Full && ch.space.mayHold(c, s)
}

// rebuildCandidates is like rebuildTargets, but ignores failure domains.
func (ch *chooser) rebuildCandidates(c *chainView) []*storeView {
	return ch.cluster.storesWhere(func(s *storeView) bool { return ch.mayRebuildOn(c, s) && !c.hasSiblingOn(s) })
}

// reservedForSiblings returns the last targets of the lost siblings of a position. The limit on failure domains may keep
// such a sibling from the store that a move frees.
func (ch *chooser) reservedForSiblings(c *chainView) []*storeView {
	out, known := ch.reserved[c]
	if known {
		return out
	}
	lost := slices.DeleteFunc(slices.Collect(c.siblings), func(o *chainView) bool { return ch.members.hasWorkingMember(o.Chain) })
	for _, o := range lost {
		if targets := ch.rebuildTargets(o); ch.cluster.countPlaces(o, targets) <= len(lost) {
			out = append(out, targets...)
		}
	}
	put(&ch.reserved, c, out)
	return out
}

// mustYieldToSibling reports whether a position may not move to a store, because the rebuild of a sibling needs it.
func (ch *chooser) mustYieldToSibling(c *chainView, s *storeView) bool {
	return c.isCoded() && slices.Contains(ch.reservedForSiblings(c), s) && !ch.outranksRebuilds(c)
}

// outranksRebuilds reports whether a position may take a store that is reserved for a sibling. That holds during a drain while
// the group is unreadable, because no rebuild can start, and nothing could replace the position's shards.
func (ch *chooser) outranksRebuilds(c *chainView) bool {
	return !c.stores[0].Stays() && ch.members.completeSiblings(c.Chain)+1 < int(c.Config.Shard.Code.K)
}
