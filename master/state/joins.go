package state

import (
	"cmp"
	"slices"

	"catena/chain"
)

// planJoins adds joiners to the chains that lack members. Chains with the fewest members come
// first, and tablets before data chains. Among equals, those that have had fewer joiners (Chain.Next) come
// first, so that failing copies do not starve other chains.
func (p *planner) planJoins() {
	var need []*Chain
	for _, c := range p.st.Chains {
		cfg := &c.Config
		if !p.changed[cfg.Chain] && len(cfg.Syncing) == 0 && len(cfg.Serving) < p.wanted(c) && p.sourceReady(c) && !p.isForcedAndSilent(c) {
			need = append(need, c)
		}
	}
	slices.SortStableFunc(need, func(a, b *Chain) int {
		return cmp.Or(cmp.Compare(len(a.Config.Serving), len(b.Config.Serving)), cmp.Compare(a.Config.Kind, b.Config.Kind), cmp.Compare(a.Next, b.Next))
	})
	for _, c := range need {
		if p.hasChanged(c) {
			continue
		}
		why := ""
		if len(c.Config.Serving) >= int(c.Config.Factor) {
			why = "a member has damaged rows"
		}
		p.joinTo(c, why)
	}
}

// sourceReady reports whether the chain has a tail from which a joiner can be filled.
func (p *planner) sourceReady(c *Chain) bool {
	return len(c.Config.Serving) > 0 && p.works(c, c.Config.Tail())
}

// joinTo plans a joiner if the limits allow it. All chains of a full store may have one at once,
// because removals free its space only in those.
func (p *planner) joinTo(c *Chain, why string) {
	s := p.candidate(c, nil)
	if s == nil {
		return
	}
	busy := p.sources[c.Config.Tail().Store] >= p.obs.Limits.JoinsPerSource || p.targets[s.ID] >= p.obs.Limits.JoinsPerTarget
	if !busy || p.obs.Stores[s.ID].Full {
		p.planJoin(c, s, Leaver{}, why)
	}
}

func (p *planner) countJoiner(c *Chain, id chain.StoreID) {
	if !p.obs.Stores[id].Full {
		p.targets[id]++
		p.sources[c.Config.Tail().Store]++
	}
}

// planJoin plans a joiner. leaver is zero unless it begins a move.
func (p *planner) planJoin(c *Chain, s *Store, leaver Leaver, why string) {
	r := c.joiner(s.ID)
	_, was := c.former(s.ID)
	switch {
	case why != "":
	case was && r.Incarnation < c.Next:
		why = "is back with its rows"
	case was:
		why = "is back and must be filled from scratch"
	case !s.Replaces.IsZero():
		why = "replaces store " + s.Replaces.String()
	default:
		why = "the chain lacks a member"
	}
	p.countJoiner(c, s.ID)
	var others []chain.StoreID
	for _, m := range c.Config.Serving {
		others = append(others, m.Store)
	}
	p.load().add(s.ID, others)
	p.usage.add(c, s.ID, 1)
	p.room.joining[s.ID] += p.obs.Estimates[c.Config.Chain]
	p.change(c, ChangeChain{Kind: ChangeJoin, Replicas: []chain.ReplicaID{r}, Leaver: leaver, Reason: why})
}

// candidate returns the store that should join a chain after the members in gone have been
// removed. It returns nil if there is none, or if the chain should keep waiting for a store that
// may return.
func (p *planner) candidate(c *Chain, gone []chain.ReplicaID) *Store {
	cfg := &c.Config
	var members, cands []*Store
	for _, r := range slices.Concat(cfg.Serving, cfg.Syncing) {
		if s := p.st.Store(r.Store); s != nil && !slices.Contains(gone, r) {
			members = append(members, s)
		}
	}
	for _, s := range p.st.Stores {
		if !c.HasMember(s.ID) && (p.obs.canJoin(p.st, s.ID) || p.obs.canRejoin(p.st, c, s.ID)) {
			cands = append(cands, s)
		}
	}
	// A store whose member diverged can join with a new incarnation.
	for _, r := range gone {
		if s := p.st.Store(r.Store); s != nil && p.isDiverged(c, r) && p.obs.canJoin(p.st, r.Store) {
			cands = append(cands, s)
		}
	}
	// A chain that cannot commit does not wait for absent stores. While it waits, only a store with
	// usable rows may join, because it lacks only what has changed.
	if missing := p.wanted(c) - len(members); len(members) >= int(cfg.MinAck) && missing <= p.countAwaited(c, gone, missing) {
		cands = slices.DeleteFunc(cands, func(s *Store) bool { return !c.hasRows(s.ID) || p.takesPlaceOfHost(c, s, members) })
	}
	if p.leavesRoom(c, members) {
		cands = slices.DeleteFunc(cands, func(s *Store) bool { return !c.hasRows(s.ID) && !p.room.mayHold(&p.obs, c, s) })
	}
	cands = slices.DeleteFunc(cands, func(s *Store) bool { return !p.fitsGroup(c, s) })
	// A chain that cannot commit tries a banned store rather than none.
	allowed := slices.DeleteFunc(slices.Clone(cands), func(s *Store) bool { return p.isBanned(c, s.ID) })
	if len(allowed) > 0 || len(members) >= int(cfg.MinAck) {
		cands = allowed
	}
	return p.choose(c, cands, slices.Concat(members, p.st.siblingStores(c)))
}

// takesPlaceOfHost reports whether a store would be the second member on its host while the chain awaits a host without
// one. The chain would then look complete, and would not survive the loss of that host even after the other one is back.
func (p *planner) takesPlaceOfHost(c *Chain, s *Store, members []*Store) bool {
	hasMember := func(id chain.StoreID) bool {
		return slices.ContainsFunc(members, func(m *Store) bool { return p.st.hostOf(m.ID) == p.st.hostOf(id) })
	}
	return hasMember(s.ID) && slices.ContainsFunc(c.Former, func(f Former) bool { return !hasMember(f.Replica.Store) && p.isAwaited(c, f.Replica) })
}

// leavesRoom reports whether a chain with these members leaves the last space of the stores to writes. It
// does while it can commit and another disk can still be lost. If a disk failed and the others were filled
// completely with its replicas, all chains would refuse new objects.
func (p *planner) leavesRoom(c *Chain, members []*Store) bool {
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
	for _, f := range c.Former {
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

// choose returns the best candidate. It prefers, in this order: a store that is not full; one that is not drained; a
// different failure domain, as high up as possible; a former member with its rows; the replacement
// of a lost store; the class that the chain prefers; a store below the limit of joiners; few new partners beyond the
// scatter width; a low level of usage; few shared chains.
func (p *planner) choose(c *Chain, cands, members []*Store) *Store {
	var best *Store
	var cost []int
	for _, s := range cands {
		shared, beyond := p.load().shared(s.ID, members)
		f, was := c.former(s.ID)
		cs := []int{
			oneIf(p.obs.Stores[s.ID].Full), oneIf(!s.Stays()), p.placementCost(c, s, members), oneIf(!was || f.Void), oneIf(s.Replaces.IsZero()),
			wrongClass(c, s), oneIf(p.targets[s.ID] >= p.obs.Limits.JoinsPerTarget), beyond, p.usage.level(c, s.ID, 1), shared,
		}
		if best == nil || slices.Compare(cs, cost) < 0 {
			best, cost = s, cs
		}
	}
	return best
}

// oneIf returns 1 if the condition is true, and 0 otherwise.
func oneIf(cond bool) int {
	if cond {
		return 1
	}
	return 0
}

// wrongClass returns 1 if a chain would prefer a store of another class, and otherwise 0.
func wrongClass(c *Chain, s *Store) int {
	return oneIf(c.Config.Kind == chain.KindIndex && s.Class != chain.ClassSSD)
}
