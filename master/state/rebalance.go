package state

import (
	"cmp"
	"fmt"
	"slices"

	"catena/chain"
	"catena/master/state/internal/balance"
)

// A move adds a joiner and records the member that it replaces. shrink removes that member once the joiner is serving.

// balancer plans what no repair needs: moves for drains, room, placement and balance, and the rotations of heads.go, ssd.go and traffic.go.
//
// Invariant: it plans nothing while a chain is being repaired, or while an operator has stopped the moves.
type balancer struct {
	st          *State
	obs         *Observed
	members     *memberStatus
	bans        *bans
	cluster     *clusterView
	space       *space
	copyLimiter *copyLimiter
	chooser     *chooser
	copies      *copyPlanner
	out         *batch
	traffic     traffic

	// The remaining fields are for Explain.

	// balanced is Explanation.Balanced.
	balanced bool
	// movesWaitFor is a chain that is being repaired, or nil. No replicas move until the repair ends.
	movesWaitFor *Chain
	// balanceWaitsFor is a chain that awaits its old files, or nil. Only drains and full stores cause moves meanwhile.
	balanceWaitsFor *Chain
	// lacksRoom is set for each store that would get a replica if it had room for it. It is indexed by storeView.index.
	lacksRoom []bool
}

// move is a replacement of one member of a chain.
type move struct {
	from, to *storeView
	// others are the members that stay. The next search overwrites them.
	others []*storeView
	// spreadGain is positive if the move puts the chain into more failure domains, and negative for the opposite.
	spreadGain int
	reason     string
}

// classGain is positive if the chain prefers the class of the target, and negative for the opposite.
func (m *move) classGain(c *chainView) int { return wrongClass(c, m.from) - wrongClass(c, m.to) }

// A moveRule is a reason for moves.
type moveRule struct {
	// shortlist returns the targets to consider for a move that has none yet.
	shortlist func(*targets, *chainView, *move) []*storeView
	// why returns why the source of a move should give up its replica, or "" if it should not.
	why func(*chainView, *move) string
}

// moveRules returns the rules in the order of their urgency. The optional ones wait for a chain that awaits its old files.
func (bl *balancer) moveRules() (needed, optional []moveRule) {
	return []moveRule{{(*targets).forDrain, bl.whyDrain}, {(*targets).forRoom, bl.whyMakeRoom}},
		[]moveRule{{(*targets).forPlace, bl.whyPlace}, {bl.forRelief, bl.whyRelieve}, {(*targets).forBalance, bl.whyBalance}}
}

// rebalance plans moves. It runs when there is nothing else to do. A rule
// applies only when no move from a more urgent rule is queued.
func (bl *balancer) rebalance() {
	if bl.movesWaitFor = bl.cluster.firstUnsteady(bl.isBeingRepaired); bl.movesWaitFor != nil || bl.st.Paused {
		return
	}
	chains := bl.movableChains()
	bl.rotateToSSDs(chains)
	needed, optional := bl.moveRules()
	if queued := bl.planRules(chains, needed...); queued {
		return
	}
	if bl.balanceWaitsFor = bl.cluster.firstUnsteady(bl.awaitsOldFiles); bl.balanceWaitsFor != nil {
		return
	}
	if bl.movesWaitFor = bl.cluster.firstUnsteady(bl.hasMuchToDecode); bl.movesWaitFor != nil {
		return
	}
	if queued := bl.planRules(chains, optional...); queued {
		return
	}
	bl.planRotation(chains)
	if bl.out.isEmpty() && !slices.ContainsFunc(bl.cluster.chains, bl.blocksBalance) {
		bl.spreadHeads(chains)
		bl.balanced = bl.out.isEmpty()
	}
}

// movableChains returns the chains that can move. Those with a former member that can resume come first, because a store that returns after
// its repair has ended should get its own chains back. Then large chains come first, to keep the number of moves low.
func (bl *balancer) movableChains() []*chainView {
	var resumable, others []*chainView
	for i := range bl.cluster.chains {
		switch c := &bl.cluster.chains[i]; {
		case !c.canMove():
		case slices.ContainsFunc(c.Former, func(f Former) bool { return !f.Moved && bl.chooser.canResume(c, f.Replica) }):
			resumable = append(resumable, c)
		default:
			others = append(others, c)
		}
	}
	bySize := func(a, b *chainView) int {
		return cmp.Or(cmp.Compare(b.size, a.size), cmp.Compare(a.Config.Chain, b.Config.Chain))
	}
	slices.SortFunc(resumable, bySize)
	slices.SortFunc(others, bySize)
	return append(resumable, others...)
}

// planRules plans the moves of one rule after the other. It stops at a rule with queued moves, and reports whether there was one.
func (bl *balancer) planRules(chains []*chainView, rules ...moveRule) (queued bool) {
	for _, rule := range rules {
		if bl.planMoves(chains, rule) {
			return true
		}
	}
	return false
}

// awaitsOldFiles reports whether a chain is down because stores that work have lost its replicas. The operator may put their
// old files back. That discards what they have received since, so no chain should move onto them entirely.
func (bl *balancer) awaitsOldFiles(c *Chain) bool {
	isUp := func(r chain.ReplicaID) bool { return bl.members.isUp(r.Store) }
	return !c.isCoded() && !bl.members.hasWorkingMember(c) && slices.ContainsFunc(c.Config.Settled, isUp)
}

// blocksBalance reports whether a chain may still need a move that cannot be planned yet. A rebuild does not count, because
// one chunk with too few shards keeps it from ending.
func (bl *balancer) blocksBalance(c chainView) bool {
	return !c.canMove() && !bl.keepsSurplus(c.Chain) && !c.IsRebuilding() || c.isMeasuring()
}

// isBeingRepaired reports whether a chain is gaining or losing a member for a reason other than a move. Moves wait for such a
// chain. They do not wait for a chain that is blocked on an absent or full store, or on an operator.
func (bl *balancer) isBeingRepaired(c *Chain) bool {
	cfg := &c.Config
	switch {
	case !c.Leaver.Store.IsZero() || bl.members.hasMemberDown(c):
		return false
	case len(cfg.Serving) > int(cfg.Factor):
		return !bl.keepsSurplus(c)
	}
	return bl.isBeingFilled(c)
}

// isBeingFilled reports whether a joiner of the chain is being filled, or will be when other chains are
// done. A store that returns with its rows lacks only what has changed, so it does not count.
func (bl *balancer) isBeingFilled(c *Chain) bool {
	cfg := &c.Config
	switch {
	case !bl.members.sourceReady(c):
		return false
	case len(cfg.Syncing) > 0:
		to := cfg.Syncing[0].Store
		return bl.members.isUp(to) && !bl.members.health(to).Full && !bl.members.sourceLacksRoom(c)
	case len(cfg.Serving) >= bl.members.wanted(c):
		return false
	}
	s := bl.chooser.candidate(c, nil)
	return s != nil && !bl.members.health(s.ID).Full && !c.hasRows(s.ID)
}

// hasMuchToDecode reports whether a rebuild can proceed, and will keep its disks busy for minutes. Optional moves wait for it. They do not
// wait for its end, which one chunk with too few shards prevents.
func (bl *balancer) hasMuchToDecode(c *Chain) bool {
	v := bl.cluster.view(c)
	return c.IsRebuilding() && bl.space.leftToDecode(v) > backlogUnit && v.stores[0].canJoin() && bl.members.completeSiblings(c) >= int(c.Config.Shard.Code.K)
}

// keepsSurplus reports whether a chain keeps its surplus members because it lacks chunks. This state may be permanent.
func (bl *balancer) keepsSurplus(c *Chain) bool {
	return len(c.Config.Serving) > int(c.Config.Factor) && bl.obs.LackChunks[c.Config.Chain]
}

// canMove reports whether a chain has exactly Factor members, all settled, and neither a joiner nor a split. Their stores must be
// stable and must have reported on the chain's newest epoch. The positions of a group move one at a time.
func (c *chainView) canMove() bool {
	for o := range c.siblings {
		if c.Pending || !o.Leaver.Store.IsZero() {
			return false
		}
	}
	factor, unstable := int(c.Config.Factor), slices.ContainsFunc(c.stores, func(s *storeView) bool { return !s.isStable })
	return c.isMeasured && !unstable && c.Child == nil && len(c.stores) == factor && len(c.Config.Settled) == factor
}

// planMoves plans the moves of one rule. It reports whether some have to wait for the limits on joiners, or for the end of a backoff.
func (bl *balancer) planMoves(chains []*chainView, rule moveRule) (queued bool) {
	ready := bl.newTargets(bl.cluster.usableStores())
	inBackoff := bl.newTargets(bl.cluster.storesWhere(func(s *storeView) bool { return s.Stays() && s.isUp && !s.isStable }))
	for _, c := range chains {
		isBusy := bl.copyLimiter.isBusySource(c.tail(), moveRank)
		if queued && isBusy {
			continue
		}
		switch m := bl.bestMove(c, ready, rule, queued); {
		case m.reason == "":
		case isBusy || bl.copyLimiter.isBusyTarget(m.to, moveRank) || bl.awaitsBetterTarget(c, m, inBackoff, rule):
			queued = true
		default:
			bl.planMove(c, m)
		}
	}
	return queued
}

// awaitsBetterTarget reports whether a move would put a chain into fewer failure domains, although a store that is only in backoff would not.
func (bl *balancer) awaitsBetterTarget(c *chainView, m move, inBackoff *targets, rule moveRule) bool {
	if m.spreadGain >= 0 {
		return false
	}
	later := bl.bestMove(c, inBackoff, rule, false)
	return later.reason != "" && later.spreadGain > m.spreadGain
}

// bestMove returns the best move that a rule requests for a chain. Its reason is empty if there is
// no such move. It prefers the best spread over failure domains, the right class, a target that still has the chain's rows, the emptiest
// target, the fullest source, and the fewest new partners. With skipBusy, it ignores a member whose targets are all busy.
func (bl *balancer) bestMove(c *chainView, t *targets, rule moveRule, skipBusy bool) move {
	var best cheapest[move]
	m := &t.scratch
	canBegin := func(s *storeView) bool { return !skipBusy || !bl.copyLimiter.isBusyTarget(s, moveRank) }
	for i, from := range slices.Backward(c.serving()) {
		m.from, m.others = from, c.appendOthers(m.others[:0], from)
		shortlist := rule.shortlist(t, c, m)
		if !slices.ContainsFunc(shortlist, canBegin) || bl.out.changesGroup(c) || !bl.members.mayLeave(c.Chain, from.ID) {
			continue
		}
		fromCost, fromLevel := c.placementCost(from, m.others), from.usage.Level(&c.weight, 0)
		for _, m.to = range shortlist {
			m.spreadGain = fromCost - c.placementCost(m.to, m.others)
			f, was := c.former(m.to.ID)
			cost := append(make([]int, 0, 8), -m.spreadGain, -m.classGain(c), oneIf(!was || f.Void || f.Moved), m.to.usage.Level(&c.weight, 1), -fromLevel)
			if best.beats(cost...) {
				continue
			}
			if m.reason = rule.why(c, m); m.reason != "" && bl.canTake(c, m.from, m.to) {
				_, beyond := bl.cluster.overlap(c, m.to, m.others)
				best.offer(*m, append(cost, beyond, -i, m.to.index)...)
			}
		}
	}
	return best.value
}

// canTake reports whether a store can be the target of a move. It marks the stores that are rejected
// only for lack of space.
func (bl *balancer) canTake(c *chainView, from, s *storeView) bool {
	if s.isForIndex && c.Config.Kind.HasChunks() {
		return false
	}
	if slices.Contains(c.stores, s) || !c.fitsGroup(s) || bl.chooser.mustYieldToSibling(c, s) || bl.bans.isBanned(c.Chain, s.ID) {
		return false
	}
	fits := s.fits(c) || from.isAboutToStop(c) && s.leftWith(c) > s.room.lastSpare()
	if !fits {
		bl.lacksRoom[s.index] = true
	}
	return fits
}

func (bl *balancer) planMove(c *chainView, m move) {
	var leaving Leaver
	if bl.st.Feature >= chain.FeatureGrowth { // below it, shrink finds the leaving member by the same measures
		leaving = Leaver{Store: m.from.ID, Drains: !m.from.Stays()}
	}
	bl.copies.planJoin(c, m.to, leaving, fmt.Sprintf("store %s %s", shortID(m.from.ID), m.reason))
	m.from.usage.Add(&c.weight, -1)
	bl.traffic.noteMove(c.Chain, m)
	bl.space.countLeaving(c, m.from)
}

// whyDrain is the only rule that may put a chain into fewer failure domains.
func (bl *balancer) whyDrain(_ *chainView, m *move) string {
	if m.from.Stays() {
		return ""
	}
	return "is drained"
}

// whyMakeRoom moves replicas off a store that is nearly full.
func (bl *balancer) whyMakeRoom(c *chainView, m *move) string {
	if !m.from.shouldShed(c) || m.from.health.Measuring || m.spreadGain < 0 {
		return ""
	}
	return "is nearly full"
}

// whyPlace spreads a chain over more failure domains, or moves it to its preferred class.
func (bl *balancer) whyPlace(c *chainView, m *move) string {
	switch gain := m.spreadGain; {
	case gain > 0:
		return "shares a failure domain with another member"
	case gain < 0 || m.classGain(c) <= 0 || !bl.allowsOptionalMove(c, m):
		return ""
	case c.Config.Kind.HasChunks():
		return "is kept for the index"
	}
	return "is not of class " + chain.ClassSSD
}

// whyBalance moves replicas from fuller stores to emptier ones.
func (bl *balancer) whyBalance(c *chainView, m *move) string {
	if bl.st.Feature < chain.FeatureGrowth || m.classGain(c) < 0 || !balance.Improves(&c.weight, &m.from.usage, &m.to.usage) {
		return ""
	}
	if m.spreadGain < 0 || !bl.allowsOptionalMove(c, m) || bl.traffic.isWorsenedBy(c, m) {
		return ""
	}
	return "is fuller than others"
}

// allowsOptionalMove reports whether a move for class or balance is allowed. A store that has had damage receives no such move.
// The positions of a leaving code are about to vanish.
// A sole copy stays on its host. Otherwise the cluster would depend on every host that joins before the factor is raised.
func (bl *balancer) allowsOptionalMove(c *chainView, m *move) bool {
	switch {
	case m.to.health.HadDamage || c.weight.Kind == balance.LeavingPositions:
		return false
	case c.isCoded(): // a group that lacks a position may need the target for its rebuild
		return bl.hasCompleteSiblings(c)
	}
	return c.Config.Factor > 1 || m.from.path[hostLevel] == m.to.path[hostLevel]
}

func (bl *balancer) hasCompleteSiblings(c *chainView) bool {
	for o := range c.siblings {
		if o.Pending || !o.isSteady && !bl.members.hasWorkingMember(o.Chain) {
			return false
		}
	}
	return true
}

// AdvancesMove reports whether a planned command promotes or settles the new member of a move. That is not urgent, because the
// old member still serves.
func (st *State) AdvancesMove(cmd Command) bool {
	ch := cmd.Change
	return ch != nil && (ch.Kind == ChangePromote || ch.Kind == ChangeSettle) && !st.Chain(ch.Chain).Leaver.Store.IsZero()
}

func shortID(id chain.ID128) string { return id.String()[:8] }
