package state

import (
	"cmp"
	"slices"

	"catena/chain"
)

// maxPlaced bounds the repairs that one run begins, because a failover waits while their stores are chosen. The next run continues.
const maxPlaced = 128

// planJoins adds joiners to the chains that lack members. Chains with the fewest members come
// first, and tablets before data chains. Among equals, those that have had fewer joiners (Chain.Next) come
// first, so that failing copies do not starve other chains.
func (p *planner) planJoins() {
	var need []*chainView
	for _, c := range p.unsteady {
		cfg := &c.Config
		if p.changed[cfg.Chain] || len(cfg.Syncing) > 0 || p.isForcedAndSilent(c.Chain) {
			continue
		}
		if len(cfg.Serving) < p.wanted(c.Chain) && p.sourceReady(c.Chain) || p.absenceOf(c.Chain) != nil {
			need = append(need, c)
		}
	}
	slices.SortStableFunc(need, func(a, b *chainView) int {
		return cmp.Or(cmp.Compare(a.repairRank(), b.repairRank()), cmp.Compare(a.Next, b.Next))
	})
	for _, c := range need {
		if p.placed >= maxPlaced || p.hasChanged(c) {
			continue
		}
		p.joinTo(c)
	}
}

// sourceReady reports whether the chain has a tail from which a joiner can be filled.
func (p *planner) sourceReady(c *Chain) bool {
	return len(c.Config.Serving) > 0 && p.works(c, c.Config.Tail())
}

// joinTo plans a joiner if the limits allow it.
func (p *planner) joinTo(c *chainView) {
	r := c.repairRank()
	isBusy := p.isBusySource(c.source(), r)
	if isBusy && !slices.ContainsFunc(c.Former, func(f Former) bool { return p.obs.up(p.st, f.Replica.Store) }) {
		return // only a store that returns could do without a slot
	}
	var gone []chain.ReplicaID
	a, why := p.absenceOf(c.Chain), ""
	if a != nil {
		gone, why = a.members, "the chain cannot commit while members are absent"
	} else if len(c.Config.Serving) >= int(c.Config.Factor) {
		why = "a member has damaged rows"
	}
	s := p.candidate(c.Chain, gone)
	if s == nil || a != nil && p.graceLeft(c, a, c.joiner(s.ID)) > 0 {
		return
	}
	if !isBusy && !p.isBusyTarget(s, r) && !p.wouldCrowd(c, s, r) || !p.needsSlot(c, c.joiner(s.ID), r) {
		p.planJoin(c, s, Leaver{}, why)
	}
}

// planJoin plans a joiner. leaver is zero unless it begins a move.
func (p *planner) planJoin(c *chainView, s *storeView, leaver Leaver, why string) {
	r := c.joiner(s.ID)
	_, was := c.former(s.ID)
	switch {
	case why != "":
	case was && r.Incarnation < c.Next:
		why = "is back with its rows"
	case was:
		why = "is back and must be filled from scratch"
	case p.isReplacement(c, s):
		why = "replaces store " + s.Replaces.String()
	default:
		why = "the chain lacks a member"
	}
	p.countJoiner(c, r, c.working() >= p.wanted(c.Chain))
	p.placed++
	p.countRoles()
	s.countBeside(c.serving())
	s.usage.add(&c.weight, 1)
	p.reserve(c, r)
	isStandby := p.absenceOf(c.Chain) != nil
	p.change(c.Chain, ChangeChain{Kind: ChangeJoin, Replicas: []chain.ReplicaID{r}, Leaver: leaver, Standby: isStandby, Reason: why})
}

// candidate returns the store that should join a chain after the members in gone have been
// removed. It returns nil if there is none, or if the chain should keep waiting for a store that
// may return.
func (p *planner) candidate(c *Chain, gone []chain.ReplicaID) *storeView {
	cfg, v := &c.Config, p.view(c)
	var members, diverged []*storeView
	for i, r := range slices.Concat(cfg.Serving, cfg.Syncing) {
		if s := v.stores[i]; !slices.Contains(gone, r) {
			members = append(members, s)
		} else if p.isDiverged(c, r) && s.canJoin() { // it can join with a new incarnation
			diverged = append(diverged, s)
		}
	}
	// A chain that cannot commit, or only with a lowered min_ack, does not wait for absent stores. While it waits, only a store with
	// usable rows may join, because it lacks only what has changed.
	missing := p.wanted(c) - len(members)
	isWaiting := len(members) >= int(max(cfg.MinAck, minAck(cfg.Factor))) && missing <= p.countAwaited(c, gone, missing)
	leavesRoom := p.leavesRoom(c, members)
	cands := p.filledStores(c)
	if !isWaiting {
		cands = slices.Clone(p.stores)
	}
	cands = slices.DeleteFunc(cands, func(s *storeView) bool { return slices.Contains(v.stores, s) || !s.isUp })
	cands = slices.DeleteFunc(append(cands, diverged...), func(s *storeView) bool {
		if c.hasRows(s.ID) { // even a full store must rejoin: removals free its space only in chains that it belongs to
			return isWaiting && p.takesPlaceOfHost(c, s, members) || !v.fitsGroup(s)
		}
		return isWaiting || s.health.Full || leavesRoom && !p.mayHold(v, s) || !v.fitsGroup(s)
	})
	// A chain that cannot commit tries a store that is held or banned rather than none.
	canCommit := len(members) >= int(cfg.MinAck) || c.isCoded()
	isAllowed := func(s *storeView) bool {
		return s.isReadyFor(v) && !p.isBanned(c, s.ID) || !canCommit && p.mayRejoinEarly(v, s)
	}
	if canCommit || slices.ContainsFunc(cands, isAllowed) {
		cands = slices.DeleteFunc(cands, func(s *storeView) bool { return !isAllowed(s) })
	}
	if c.isCoded() {
		members = v.appendOthers(members, nil)
	}
	return p.choose(v, cands, members)
}

// mayRejoinEarly reports whether a chain that cannot commit takes a former member back despite its hold or ban, because it has the
// rows. Its dispute may have been with a member that is down now. A store that keeps failing, or loses another dispute, has no such claim.
func (p *planner) mayRejoinEarly(c *chainView, s *storeView) bool {
	if !c.wasFilled(c.joiner(s.ID)) || s.health.Flaps > maxAwaitedFlaps {
		return false
	}
	_, evictedAt := p.evictionsOf(c.Chain, s.ID)
	isLostSince := func(m *storeView) bool { return m.isDown && m.health.Since > evictedAt }
	return !p.isBanned(c.Chain, s.ID) || slices.ContainsFunc(c.serving(), isLostSince)
}

// filledStores returns the stores that have had a complete replica of a chain, and may still have it.
func (p *planner) filledStores(c *Chain) (out []*storeView) {
	for _, r := range c.filledReplicas() {
		if s := p.store(r.Store); s != nil {
			out = append(out, s)
		}
	}
	return out
}

// takesPlaceOfHost reports whether a store would be the second member on its host while the chain awaits a host without
// one. The chain would then look complete, and would not survive the loss of that host even after the other one is back.
func (p *planner) takesPlaceOfHost(c *Chain, s *storeView, members []*storeView) bool {
	hasMember := func(id chain.StoreID) bool {
		return slices.ContainsFunc(members, func(m *storeView) bool { return p.st.hostOf(m.ID) == p.st.hostOf(id) })
	}
	return hasMember(s.ID) && slices.ContainsFunc(c.Former, func(f Former) bool { return !hasMember(f.Replica.Store) && p.isAwaited(c, f.Replica) })
}

// leavesRoom reports whether a chain with these members leaves the last space of the stores to writes. It
// does while it can commit and another disk can still be lost. If a disk failed and the others were filled
// completely with its replicas, all chains would refuse new objects.
func (p *planner) leavesRoom(c *Chain, members []*storeView) bool {
	return len(members) >= max(int(c.Config.MinAck), 2)
}

// countAwaited returns for how many of its missing members the chain should wait. These are the last
// ones that left: others have taken the places of earlier ones. A chain with a member on a drained store waits for none, because
// only a complete chain can move.
func (p *planner) countAwaited(c *Chain, gone []chain.ReplicaID, missing int) (n int) {
	if !p.st.Paused && slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool { return p.st.isDraining(r.Store) }) {
		return 0
	}
	var left []chain.ReplicaID // in the order in which they left
	var newest chain.Epoch
	for _, f := range c.Former {
		var served chain.Epoch
		if i := slices.IndexFunc(c.Served, func(s Served) bool { return s.Replica == f.Replica }); i >= 0 {
			served = c.Served[i].Epoch
		}
		if wasJoiner := served.Less(newest); !wasJoiner {
			newest = served
		} else if !f.Discarded && !p.isAwaited(c, f.Replica) { // Served forgets discarded replicas
			continue // it has taken nobody's place
		}
		left = append(left, f.Replica)
	}
	left = append(left, gone...)
	for i := range min(missing, len(left)) { // missing is negative if there are surplus members
		if p.isAwaited(c, left[len(left)-1-i]) {
			n++
		}
	}
	return n
}

// maxAwaitedFlaps is the number of recent losses above which chains do not wait for a store that is back. It
// might never stay up for long enough.
const maxAwaitedFlaps = 3

// isAwaited reports whether the store of a replica that left may soon return with its rows: it is
// absent without an I/O error, and not yet for ReplaceAfter. Or it is up, and only a short hold or a ban keeps it from joining.
func (p *planner) isAwaited(c *Chain, r chain.ReplicaID) bool {
	s := p.st.Store(r.Store)
	h, known := p.obs.Stores[r.Store]
	f, was := c.former(r.Store)
	if s == nil || !s.Stays() || s.Broken || known && h.Broken || was && f.Void {
		return false
	}
	if !p.obs.down(p.st, r.Store) {
		return p.obs.up(p.st, r.Store) && !p.obs.isStable(p.st, r.Store) && h.Flaps <= maxAwaitedFlaps || p.awaitsEvicted(c, r)
	}
	return p.obs.WaitLeft(r.Store) > 0
}

// choose returns the best candidate. It prefers, in this order: a store that is not full; one on which the copy fits; one that is not drained; a
// different failure domain, as high up as possible; a former member with its rows, and the fewest bytes left to copy; a store that
// does not become nearly full; the class that the chain prefers; a small backlog, so that a lost disk is restored onto many; the replacement
// of a lost store; a store with a free slot; few new partners beyond the scatter width; a low level of usage; few shared chains.
func (p *planner) choose(c *chainView, cands, members []*storeView) *storeView {
	var best cheapest[*storeView]
	for _, s := range cands {
		f, was := c.former(s.ID)
		left := p.leftToCopy(c, c.joiner(s.ID))
		isTooSmall := s.health.Free != 0 && s.room.left() < left
		cost := append(make([]int, 0, 16),
			oneIf(s.health.Full), oneIf(isTooSmall), oneIf(!s.Stays()), c.placementCost(s, members), oneIf(!was || f.Void),
			int(left), // as exact as in returner, or a joiner that has yielded could be chosen again
			oneIf(s.roomFor(c).left()-left <= s.room.spare()/2 && s.health.Free != 0), wrongClass(c, s), int(s.copies.backlog/backlogUnit),
			oneIf(!p.isReplacement(c, s)), oneIf(p.isBusyTarget(s, c.repairRank())),
		)
		if !best.beats(cost...) {
			shared, beyond := p.overlap(c, s, members)
			best.offer(s, append(cost, beyond, s.usage.level(&c.weight, 1), shared)...)
		}
	}
	return best.value
}

// overlap is storeView.shared for a new member of a chain. The scatter width does not apply to positions.
func (p *planner) overlap(c *chainView, s *storeView, others []*storeView) (chains, beyond int) {
	if c.isCoded() {
		return 0, 0
	}
	p.countRoles()
	return s.shared(others)
}

// oneIf returns 1 if the condition is true, and 0 otherwise.
func oneIf(cond bool) int {
	if cond {
		return 1
	}
	return 0
}

// wrongClass returns 1 if a chain would prefer a store of another class, and otherwise 0.
func wrongClass(c *chainView, s *storeView) int {
	if c.Config.Kind.HasChunks() {
		return oneIf(s.isForIndex)
	}
	return oneIf(s.Class != chain.ClassSSD)
}
