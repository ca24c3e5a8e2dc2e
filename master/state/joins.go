package state

import (
	"cmp"
	"slices"

	"catena/chain"
	"catena/master/state/internal/reports"
)

// maxPlaced bounds the repairs that one run begins, because a failover waits while their stores are chosen. The next run continues.
const maxPlaced = 128

// copyPlanner begins copies: it plans joiners, and the rebuilds of rebuild.go.
//
// Invariant: each copy that it plans counts at once in the room, the usage and the backlog of its store, so the next choice sees it.
type copyPlanner struct {
	st          *State
	obs         *Observed
	reports     *reports.Index
	members     *memberStatus
	cluster     *clusterView
	space       *space
	copyLimiter *copyLimiter
	waits       *waits
	chooser     *chooser
	out         *batch
	// placed counts the joiners and rebuilds that it has planned.
	placed int
}

// planJoins adds joiners to the chains that lack members. Chains with the fewest members come
// first, and tablets before data chains. Among equals, those that have had fewer joiners (Chain.Next) come
// first, so that failing copies do not starve other chains.
func (cp *copyPlanner) planJoins() {
	var need []*chainView
	for _, c := range cp.cluster.unsteady {
		cfg := &c.Config
		if cp.out.changes(c.Chain) || len(cfg.Syncing) > 0 || cp.isForcedAndSilent(c.Chain) {
			continue
		}
		if len(cfg.Serving) < cp.members.wanted(c.Chain) && cp.members.sourceReady(c.Chain) || cp.waits.absenceOf(c.Chain) != nil {
			need = append(need, c)
		}
	}
	slices.SortStableFunc(need, func(a, b *chainView) int {
		return cmp.Or(cmp.Compare(a.repairRank(), b.repairRank()), cmp.Compare(a.Next, b.Next))
	})
	for _, c := range need {
		if cp.placed >= maxPlaced || cp.out.changesGroup(c) {
			continue
		}
		cp.joinTo(c)
	}
}

// joinTo plans a joiner if the limits allow it.
func (cp *copyPlanner) joinTo(c *chainView) {
	r := c.repairRank()
	isBusy := cp.copyLimiter.isBusySource(c.source(), r)
	if isBusy && !slices.ContainsFunc(c.Former, func(f Former) bool { return cp.members.isUp(f.Replica.Store) }) {
		return // only a store that returns is exempt from the limit
	}
	var gone []chain.ReplicaID
	a, why := cp.waits.absenceOf(c.Chain), ""
	if a != nil {
		gone, why = a.members, "the chain cannot commit while members are absent"
	} else if len(c.Config.Serving) >= int(c.Config.Factor) {
		why = "a member has damaged rows"
	}
	s := cp.chooser.candidate(c.Chain, gone)
	if s == nil || a != nil && cp.waits.graceLeft(c, a, c.joiner(s.ID)) > 0 {
		return
	}
	if !isBusy && !cp.copyLimiter.isBusyTarget(s, r) && !cp.copyLimiter.wouldOverfill(c, s, r) || !cp.copyLimiter.isLimited(c, c.joiner(s.ID), r) {
		cp.planJoin(c, s, Leaver{}, why)
	}
}

// planJoin plans a joiner. leaving is zero unless it begins a move.
func (cp *copyPlanner) planJoin(c *chainView, s *storeView, leaving Leaver, why string) {
	r := c.joiner(s.ID)
	_, was := c.former(s.ID)
	switch {
	case why != "":
	case was && r.Incarnation < c.Next:
		why = "is back with its rows"
	case was:
		why = "is back and must be filled from scratch"
	case cp.cluster.isReplacement(c, s):
		why = "replaces store " + s.Replaces.String()
	default:
		why = "the chain lacks a member"
	}
	cp.copyLimiter.countJoiner(c, r, c.working() >= cp.members.wanted(c.Chain))
	cp.placed++
	cp.cluster.countRoles()
	s.countBeside(c.serving())
	s.usage.Add(&c.weight, 1)
	cp.space.reserve(c, r)
	isTemporary := cp.waits.absenceOf(c.Chain) != nil
	cp.out.change(c.Chain, ChangeChain{Kind: ChangeJoin, Replicas: []chain.ReplicaID{r}, Leaver: leaving, Standby: isTemporary, Reason: why})
}

// isForcedAndSilent reports whether the only member of a chain was forced to start it, and has not reported on the
// newest epoch. If it has lost its rows, another replica is needed, which a joiner on the same store would replace.
func (cp *copyPlanner) isForcedAndSilent(c *Chain) bool {
	_, reported := cp.obs.Sizes[c.Config.Chain]
	return !reported && len(c.Config.Serving) == 1 && slices.ContainsFunc(cp.st.Forced, func(f Forced) bool {
		return f.Chain == c.Config.Chain && f.Replica == c.Config.Head()
	})
}
