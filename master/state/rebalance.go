package state

import (
	"cmp"
	"fmt"
	"slices"

	"catena/chain"
)

// A move adds a joiner and records the member that it replaces. shrink removes that member once the joiner is serving.

// move is a replacement of one member of a chain.
type move struct {
	from, to *Store
	// others are the members that stay.
	others []*Store
	// spreadGain is positive if the move puts the chain into more failure domains, and negative for the opposite.
	spreadGain int
}

// classGain is positive if the chain prefers the class of the target, and negative for the opposite.
func (m move) classGain(c *Chain) int { return wrongClass(c, m.from) - wrongClass(c, m.to) }

// A moveRule returns why the source of a move should give up its replica, or "" if it should not.
type moveRule func(*Chain, move) string

// rebalance plans moves. It runs when there is nothing else to do. Large chains move first, to keep the number of moves low. A
// rule applies only when no move from a more urgent rule is queued.
func (p *planner) rebalance() {
	if i := slices.IndexFunc(p.st.Chains, p.isBeingRepaired); i >= 0 {
		p.movesWaitFor = p.st.Chains[i]
		return
	}
	if p.st.Paused {
		return
	}
	chains := slices.DeleteFunc(slices.Clone(p.st.Chains), func(c *Chain) bool { return !p.canMove(c) })
	slices.SortStableFunc(chains, func(a, b *Chain) int {
		return cmp.Compare(p.room.sizes[b.Config.Chain], p.room.sizes[a.Config.Chain])
	})
	if queued := p.planRules(chains, p.whyDrain, p.whyMakeRoom); queued {
		return
	}
	if i := slices.IndexFunc(p.st.Chains, p.awaitsOldFiles); i >= 0 {
		p.balanceWaitsFor = p.st.Chains[i]
		return
	}
	if queued := p.planRules(chains, p.whyPlace, p.whyRelieve, p.whyBalance); queued {
		return
	}
	p.planRotation(chains)
	p.balanced = len(p.cmds) == 0 && !slices.ContainsFunc(p.st.Chains, p.blocksBalance)
}

// planRules plans the moves of one rule after the other. It stops at a rule with queued moves, and reports whether there was one.
func (p *planner) planRules(chains []*Chain, rules ...moveRule) (queued bool) {
	for _, rule := range rules {
		if p.planMoves(chains, rule) {
			return true
		}
	}
	return false
}

// awaitsOldFiles reports whether a chain is down because stores that work have lost its replicas. The operator may put their
// old files back. That discards what they have received since, so no chain should move onto them entirely.
func (p *planner) awaitsOldFiles(c *Chain) bool {
	isUp := func(r chain.ReplicaID) bool { return p.obs.up(p.st, r.Store) }
	return !c.isCoded() && !p.hasWorkingMember(c) && slices.ContainsFunc(c.Config.Settled, isUp)
}

// blocksBalance reports whether a chain may still need a move that cannot be planned yet. A rebuild does not count, because
// one chunk with too few shards keeps it from ending.
func (p *planner) blocksBalance(c *Chain) bool {
	return !p.canMove(c) && !p.keepsSurplus(c) && !c.IsRebuilding() || p.isMeasuring(c)
}

// isBeingRepaired reports whether a chain is gaining or losing a member for a reason other than a move. Moves wait for such a
// chain. They do not wait for a chain that is blocked on an absent or full store, or on an operator.
func (p *planner) isBeingRepaired(c *Chain) bool {
	cfg := &c.Config
	switch {
	case !c.Leaver.Store.IsZero() || p.obs.hasMemberDown(p.st, c):
		return false
	case len(cfg.Serving) > int(cfg.Factor):
		return !p.keepsSurplus(c)
	}
	return p.isBeingFilled(c)
}

// keepsSurplus reports whether a chain keeps its surplus members because it lacks chunks. This state may be permanent.
func (p *planner) keepsSurplus(c *Chain) bool {
	return len(c.Config.Serving) > int(c.Config.Factor) && p.obs.LackChunks[c.Config.Chain]
}

// canMove reports whether a chain has exactly Factor members, all settled, and neither a joiner nor a split. Their stores must be
// stable and must have reported on the chain's newest epoch. The positions of a group move one at a time.
func (p *planner) canMove(c *Chain) bool {
	cfg := &c.Config
	_, known := p.obs.Sizes[cfg.Chain]
	unstable := slices.ContainsFunc(cfg.Serving, func(r chain.ReplicaID) bool { return !p.obs.isStable(p.st, r.Store) })
	if slices.ContainsFunc(p.st.Siblings(c), func(s *Chain) bool { return !s.Leaver.Store.IsZero() }) || c.isCoded() && c.Pending {
		return false
	}
	return known && !unstable && c.Child == nil && len(cfg.Serving) == int(cfg.Factor) && len(cfg.Syncing) == 0 && len(cfg.Settled) == len(cfg.Serving)
}

// planMoves plans the moves of one rule. It reports whether some have to wait for the limits on joiners, or for the end of a hold.
func (p *planner) planMoves(chains []*Chain, rule moveRule) (queued bool) {
	targets := slices.DeleteFunc(slices.Clone(p.st.Stores), func(s *Store) bool { return !s.Stays() || !p.obs.canJoin(p.st, s.ID) })
	held := slices.DeleteFunc(slices.Clone(p.st.Stores), func(s *Store) bool { return !s.Stays() || p.obs.holdLeft(p.st, s.ID) == 0 })
	for _, c := range chains {
		if p.hasChanged(c) {
			continue
		}
		switch m, why := p.bestMove(c, targets, rule); {
		case why == "":
		case p.awaitsBetterTarget(c, m, held, rule):
			queued = true
		case p.targets[m.to.ID] >= p.obs.Limits.JoinsPerTarget || p.sources[c.Config.Tail().Store] >= p.obs.Limits.JoinsPerSource:
			queued = true
		default:
			p.planMove(c, m, why)
		}
	}
	return queued
}

// awaitsBetterTarget reports whether a move would put a chain into fewer failure domains, although a store that is only held would not.
func (p *planner) awaitsBetterTarget(c *Chain, m move, held []*Store, rule moveRule) bool {
	if m.spreadGain >= 0 {
		return false
	}
	later, why := p.bestMove(c, held, rule)
	return why != "" && later.spreadGain > m.spreadGain
}

// bestMove returns the best move that a rule requests for a chain, and the reason. The reason is empty if there is
// no such move. It prefers the best spread over failure domains, the right class, the emptiest target, the fullest
// source, and the fewest new partners.
func (p *planner) bestMove(c *Chain, targets []*Store, rule moveRule) (best move, reason string) {
	var cost []int
	for _, r := range slices.Backward(c.Config.Serving) {
		m := move{from: p.st.Store(r.Store), others: p.membersWithout(c, r.Store)}
		if !p.mayLeave(c, r.Store) {
			continue
		}
		fromCost := p.placementCost(c, m.from, m.others)
		for _, m.to = range targets {
			m.spreadGain = fromCost - p.placementCost(c, m.to, m.others)
			why := rule(c, m)
			if why == "" || !p.canTake(c, m.to) {
				continue
			}
			_, beyond := p.load().shared(m.to.ID, m.others)
			cs := []int{-m.spreadGain, -m.classGain(c), p.usage.level(c, m.to.ID, 1), -p.usage.level(c, m.from.ID, 0), beyond}
			if cost == nil || slices.Compare(cs, cost) < 0 {
				best, reason, cost = m, why, cs
			}
		}
	}
	return best, reason
}

// canTake reports whether a store can be the target of a move. It records in noRoom the stores that are rejected
// only for lack of space.
func (p *planner) canTake(c *Chain, s *Store) bool {
	if c.HasMember(s.ID) || !p.fitsGroup(c, s) || p.mustYieldToSibling(c, s) || p.isBanned(c, s.ID) {
		return false
	}
	fits := p.room.fits(c.Config.Chain, s.ID)
	p.noRoom[s.ID] = p.noRoom[s.ID] || !fits
	return fits
}

func (p *planner) planMove(c *Chain, m move, why string) {
	var leaver Leaver
	if p.st.Feature >= chain.FeatureGrowth { // below it, shrink finds the leaver by the same measures
		leaver = Leaver{Store: m.from.ID, Drains: !m.from.Stays()}
	}
	p.planJoin(c, m.to, leaver, fmt.Sprintf("store %s %s", shortID(m.from.ID), why))
	p.usage.add(c, m.from.ID, -1)
	p.traffic.noteMove(m, p.obs.replicaRate(c))
	p.room.leaving[m.from.ID] += p.room.sizes[c.Config.Chain]
}

// whyDrain is the only rule that may put a chain into fewer failure domains.
func (p *planner) whyDrain(_ *Chain, m move) string {
	if m.from.Stays() {
		return ""
	}
	return "is drained"
}

// whyMakeRoom moves replicas off a store that is nearly full.
func (p *planner) whyMakeRoom(_ *Chain, m move) string {
	if p.room.shortage(m.from.ID) == 0 || p.obs.Stores[m.from.ID].Measuring || m.spreadGain < 0 {
		return ""
	}
	return "is nearly full"
}

// whyPlace spreads a chain over more failure domains, or moves it to its preferred class.
func (p *planner) whyPlace(c *Chain, m move) string {
	switch gain := m.spreadGain; {
	case gain > 0:
		return "shares a failure domain with another member"
	case gain == 0 && m.classGain(c) > 0 && p.allowsOptionalMove(c, m):
		return "is not of class " + chain.ClassSSD
	}
	return ""
}

// whyBalance moves replicas from fuller stores to emptier ones.
func (p *planner) whyBalance(c *Chain, m move) string {
	if p.st.Feature < chain.FeatureGrowth || m.classGain(c) < 0 || !p.usage.improvesBalance(c, m.from.ID, m.to.ID) {
		return ""
	}
	if m.spreadGain < 0 || !p.allowsOptionalMove(c, m) || p.worsensTraffic(c, m) {
		return ""
	}
	return "is fuller than others"
}

// allowsOptionalMove reports whether a move for class or balance is allowed. A store that has had damage receives no such move.
// A sole copy stays on its host. Otherwise the cluster would depend on every host that joins before the factor is raised.
func (p *planner) allowsOptionalMove(c *Chain, m move) bool {
	switch {
	case p.obs.Stores[m.to.ID].HadDamage:
		return false
	case c.isCoded(): // a group that lacks a position may need the target for its rebuild
		return p.completeSiblings(c) == c.Config.Shard.Code.Width()-1
	}
	return c.Config.Factor > 1 || hostPath(m.from.Domain[:3]) == hostPath(m.to.Domain[:3])
}

// AdvancesMove reports whether a planned command promotes or settles the new member of a move. That is not urgent, because the
// old member still serves.
func (st *State) AdvancesMove(cmd Command) bool {
	ch := cmd.Change
	return ch != nil && (ch.Kind == ChangePromote || ch.Kind == ChangeSettle) && !st.Chain(ch.Chain).Leaver.Store.IsZero()
}

// whyEndMove returns why a move's joiner should leave before it is filled. It returns "" if the joiner should
// continue or is not part of a move.
func (p *planner) whyEndMove(c *Chain) string {
	switch {
	case c.Leaver.Store.IsZero():
		return ""
	case p.st.Paused:
		return "an operator has stopped all moves"
	case c.Leaver.Drains && !p.st.isDraining(c.Leaver.Store):
		return "the drain was cancelled"
	case p.st.isDraining(c.Config.Syncing[0].Store):
		return "its store is drained"
	}
	return ""
}

func shortID(id chain.ID128) string { return id.String()[:8] }
