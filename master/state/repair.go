package state

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/master/state/internal/reports"
)

// repairer plans the next change of each chain that is not steady, apart from the start of a repair's copy. Each of its rules
// returns a change or nil. Those for special situations are in the files about these, such as damaged.go and partition.go.
//
// Invariant: it plans at most one command for a chain, that of the first rule that applies.
type repairer struct {
	st          *State
	obs         *Observed
	reports     *reports.Index
	members     *memberStatus
	bans        *bans
	disputes    *disputes
	cluster     *clusterView
	space       *space
	copyLimiter *copyLimiter
	waits       *waits
	chooser     *chooser
	out         *batch
}

func (rp *repairer) planRepairs() {
	for _, v := range rp.cluster.unsteady {
		c := v.Chain
		switch ch := rp.repair(c); {
		case ch == nil:
		case rp.needsHandBack(c, ch):
			rp.out.emitFor(c, Command{HandBack: &AskHandBack{Chain: c.Config.Chain, Expect: c.Config.Epoch}})
		default:
			rp.out.change(c, *ch)
		}
	}
}

// repair returns the most urgent change of a chain, apart from a new joiner.
//
// Invariant: a chain without a settled member that works keeps its recoverable set. Only a change that gives it
// such a member may replace the set. The others wait: with a lower min_ack, for example, the set would consist
// of the members that are down, and replicas with every acknowledged write could no longer restart the chain.
func (rp *repairer) repair(c *Chain) *ChangeChain {
	ch := firstChange(c, rp.restart, rp.removeDown, rp.dropJoiner, rp.keepLastCopy, rp.evictUnreachable, rp.disputes.evictSkewed, rp.evictDeferredHead, rp.promote, rp.settle)
	if ch != nil || !rp.members.hasWorkingMember(c) {
		return ch
	}
	return firstChange(c, rp.yieldToReturningMember, rp.bypassAbsentTail, rp.dropTemporaryJoiner, rp.markIntact, rp.replaceDamaged, rp.markDamaged, rp.resize, rp.removeHandedBack, rp.shrink)
}

// firstChange returns the change of the first rule that has one.
func firstChange(c *Chain, rules ...func(*Chain) *ChangeChain) *ChangeChain {
	for _, rule := range rules {
		if ch := rule(c); ch != nil {
			return ch
		}
	}
	return nil
}

// restart restarts a chain without serving members.
func (rp *repairer) restart(c *Chain) *ChangeChain {
	cfg := &c.Config
	serves := func(r chain.ReplicaID) bool { return !rp.reports.HasStopped(cfg, r) && !rp.members.isDown(r.Store) }
	if slices.ContainsFunc(cfg.Serving, serves) {
		return nil
	}
	for _, r := range cfg.Recoverable {
		if !rp.members.isVoid(c, r) && rp.members.isUp(r.Store) {
			return &ChangeChain{Kind: ChangeRestart, Replicas: []chain.ReplicaID{r}, Reason: "no member serves, and this replica has every acknowledged write"}
		}
	}
	return nil
}

// removeFailed removes the members that cannot serve. If the others could not commit, it does so
// only when another store can take their place: see absent.go. A member that returns to an
// unchanged chain needs no resync.
func (rp *repairer) removeFailed(c *Chain) *ChangeChain {
	cfg := &c.Config
	var diverged, down, suspect []chain.ReplicaID
	why := ""
	for _, r := range cfg.Serving {
		switch {
		case rp.reports.IsDiverged(cfg, r):
			diverged = append(diverged, r)
		case rp.members.isDown(r.Store):
			down, why = append(down, r), rp.members.whyDown(r.Store)
		case c.isSuspect(r):
			suspect = append(suspect, r)
		}
	}
	bad := slices.Concat(diverged, down)
	// A suspect is removed when the others can commit, or when its store can join again at once
	// with a new incarnation.
	if len(bad) == 0 && len(suspect) > 0 && rp.members.canSpare(c, suspect[:1]) && (len(cfg.Serving)-1 >= int(cfg.MinAck) || rp.obs.canJoin(rp.st, suspect[0].Store)) {
		return &ChangeChain{Kind: ChangeRemove, Replicas: suspect[:1], Void: true, Reason: "its store failed"}
	}
	if len(bad) == 0 || !rp.members.canSpare(c, bad) {
		return nil
	}
	// The rows of members that are only down stay usable, so they leave in another step.
	void := len(diverged) > 0
	if void {
		bad, why = diverged, "its log diverged: "+rp.reports.WhyDiverged(cfg, diverged[0])
	}
	if len(cfg.Serving)-len(bad) < int(cfg.MinAck) && len(cfg.Syncing) == 0 && rp.chooser.candidate(c, bad) == nil {
		return nil
	}
	if !void && rp.waits.keepsAbsent(c, down) {
		return nil
	}
	return &ChangeChain{Kind: ChangeRemove, Replicas: bad, Void: void, Reason: why}
}

// dropJoiner removes a joiner that cannot finish.
func (rp *repairer) dropJoiner(c *Chain) *ChangeChain {
	for _, r := range c.Config.Syncing {
		switch {
		case rp.reports.IsTooFarBehind(&c.Config, r):
			return &ChangeChain{Kind: ChangeDrop, Replicas: []chain.ReplicaID{r}, Void: true, Reason: "the log no longer reaches back to its rows; it will be filled from scratch"}
		case rp.reports.IsDiverged(&c.Config, r) || c.isSuspect(r) || rp.members.isDamaged(c, r) && rp.members.hasIntact(c):
			return &ChangeChain{Kind: ChangeDrop, Replicas: []chain.ReplicaID{r}, Void: true, Reason: "its rows are void"}
		case rp.members.isDown(r.Store):
			return &ChangeChain{Kind: ChangeDrop, Replicas: []chain.ReplicaID{r}, Reason: rp.members.whyDown(r.Store)}
		case rp.whyEndMove(c) != "":
			return &ChangeChain{Kind: ChangeDrop, Replicas: []chain.ReplicaID{r}, Reason: rp.whyEndMove(c)}
		case rp.members.health(r.Store).Full:
			if why := rp.whyNotWaitForRoom(c, r); why != "" {
				return &ChangeChain{Kind: ChangeDrop, Replicas: []chain.ReplicaID{r}, Void: slices.Contains(c.Unfilled, r), Reason: why}
			}
		}
	}
	return nil
}

// whyEndMove returns why a move's joiner should leave before it is filled. It returns "" if the joiner should
// continue or is not part of a move.
func (rp *repairer) whyEndMove(c *Chain) string {
	switch {
	case c.Leaver.Store.IsZero():
		return ""
	case rp.st.Paused:
		return "an operator has stopped all moves"
	case c.Leaver.Drains && !rp.st.stores().isDraining(c.Leaver.Store):
		return "the drain was cancelled"
	case rp.st.stores().isDraining(c.Config.Syncing[0].Store):
		return "its store is drained"
	}
	return ""
}

// whyNotWaitForRoom returns why a joiner should leave a full store; empty if it should wait there. Until it is in
// sync, the chain refuses new objects.
func (rp *repairer) whyNotWaitForRoom(c *Chain, r chain.ReplicaID) string {
	// A chain that cannot commit would choose such a former member again at once.
	standsIn := c.wasFilled(r) && rp.waits.absenceOf(c) != nil
	switch {
	case len(c.Config.Serving) >= int(c.Config.Factor) && !standsIn: // it was to take over a member's place
		return "its store is full, and the chain has all members"
	case rp.shouldMoveJoiner(c, r):
		return "its store is full, and another one has room"
	case slices.Contains(c.Unfilled, r) && !rp.reports.IsInSync(&c.Config, r) && rp.st.redundancy().canSpareOthers(c):
		return "its store is full, and has no room for a complete copy"
	}
	return ""
}

// shouldMoveJoiner reports whether a joiner waits for room on a full store although another store
// can take its place now.
func (rp *repairer) shouldMoveJoiner(c *Chain, r chain.ReplicaID) bool {
	if !rp.members.health(r.Store).Full {
		return false
	}
	s, v := rp.chooser.candidateInsteadOf(c, r), rp.cluster.view(c)
	if s == nil || s.health.Full || rp.copyLimiter.isBusyTarget(s, v.repairRank()) {
		return false
	}
	// A store in backoff or under a ban is only a last resort, so the chain would choose the full one again.
	return s.isReadyFor(v) && !rp.bans.isBanned(c, s.ID)
}

// evictUnreachable ends a stall between neighbours that cannot reach each other.
func (rp *repairer) evictUnreachable(c *Chain) *ChangeChain {
	if ch := rp.bypassPartition(c); ch != nil {
		return ch
	}
	return rp.disputes.evict(c, chain.ReportUnreachable, "it and %s cannot reach each other")
}

// evictDeferredHead removes a head whose successor has deferred its entry, even below min_ack.
// Until the successor accepts that entry, it gets no lease, so the chain can neither commit nor promote its joiner.
// The entry is not committed, and is dropped with the head.
//
// The entry must still be Limits.Patience ahead. With a smaller difference, the chain commits slowly, and the eviction
// would stop it until the joiner is filled. A joiner with much left to copy delays the eviction by up to Limits.Patience, in which
// the successor's clock may be corrected.
func (rp *repairer) evictDeferredHead(c *Chain) *ChangeChain {
	cfg := &c.Config
	if len(cfg.Serving) < 2 || len(cfg.Syncing) == 0 || !rp.members.canSpare(c, cfg.Serving[:1]) {
		return nil
	}
	succ := cfg.Serving[1]
	limits := &rp.obs.Limits
	_, lasted := rp.disputes.complaint(c, chain.ReportClockSkew, succ, succ)
	if lasted < limits.DisputeAfter || lasted < limits.Patience && !rp.waits.mayDependOnJoiner(rp.cluster.view(c), lasted, limits.Patience) {
		return nil
	}
	if !rp.disputes.isClockBehind(c, succ, limits.Patience) {
		return nil
	}
	reason := fmt.Sprintf("it has an entry whose time is too far ahead for %s", succ)
	return &ChangeChain{Kind: ChangeRemove, Replicas: []chain.ReplicaID{cfg.Head()}, Evicts: true, Reason: reason}
}

// promote makes a joiner a member if the tail has reported it in sync in the current epoch. In an
// index chain, the tail must still be up: the new member needs a lease from it to settle. Until then,
// the recoverable set would consist of the tail alone, whose store may be lost.
func (rp *repairer) promote(c *Chain) *ChangeChain {
	cfg := &c.Config
	if cfg.Kind == chain.KindIndex && rp.members.isDown(cfg.Tail().Store) {
		return nil
	}
	for _, r := range cfg.Syncing {
		if rp.reports.IsInSync(cfg, r) && len(cfg.Settled) == len(cfg.Serving) {
			return &ChangeChain{Kind: ChangePromote, Replicas: []chain.ReplicaID{r}, Reported: cfg.Epoch, Reason: "in sync"}
		}
	}
	return nil
}

func (rp *repairer) settle(c *Chain) *ChangeChain {
	cfg := &c.Config
	for _, r := range cfg.Serving {
		held, ok := rp.reports.LeaseEpoch(cfg, r)
		if ok && !cfg.IsSettled(r) && !held.Less(c.promotedAt(r)) && !cfg.Epoch.Less(held) {
			return &ChangeChain{Kind: ChangeSettle, Replicas: []chain.ReplicaID{r}, Reported: held, Reason: "held a lease"}
		}
	}
	return nil
}

// resize applies the cluster's factor to a chain. min_ack is lowered at once, and raised when there
// are enough members.
func (rp *repairer) resize(c *Chain) *ChangeChain {
	cfg := &c.Config
	factor := rp.cluster.view(c).factor
	want := minAck(factor)
	ack := want
	if want > cfg.MinAck && len(cfg.Serving) < int(want) {
		ack = cfg.MinAck
	}
	if cfg.Factor == factor && cfg.MinAck == ack {
		return nil
	}
	return &ChangeChain{Kind: ChangeResize, Factor: factor, MinAck: ack, Reason: fmt.Sprintf("the factor of the cluster is %d", factor)}
}
