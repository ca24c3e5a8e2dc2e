package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// A chain whose last two members cannot reach each other can spare neither. It continues with the one that a third store
// reaches. A joiner shows which one that is: it tries the tail, and after a rotation the other member.

// bypassPartition returns the next step for such a chain, or nil.
func (rp *repairer) bypassPartition(c *Chain) *ChangeChain {
	cfg := &c.Config
	if len(cfg.Serving) != 2 || cfg.MinAck != 2 {
		return nil
	}
	head, tail, all := cfg.Head(), cfg.Tail(), rp.disputes.list(c, chain.ReportUnreachable)
	if len(all) == 0 || all[0].succ != tail {
		return nil
	}
	if len(cfg.Syncing) == 0 {
		if !all[0].stalls {
			return nil
		}
		return rp.joinThirdStore(c)
	}
	v, joiner, reachesTail := rp.cluster.view(c), cfg.Syncing[0], len(all) == 1
	switch {
	case !reachesTail && all[1].stalls, all[0].stalls && !rp.disputes.mayRemainAlone(c, tail, head):
		return rp.tryHead(c)
	case reachesTail && all[0].stalls && rp.members.works(c, joiner) && rp.waits.mayDependOnJoiner(v, all[0].lasted, rp.waits.partitionStallLimit(v)):
		reason := fmt.Sprintf("it and %s cannot reach each other, and %s takes its place", tail, joiner)
		return &ChangeChain{Kind: ChangeRemove, Replicas: []chain.ReplicaID{head}, Evicts: true, Reason: reason}
	}
	return nil
}

// joinThirdStore adds a temporary joiner, also to a chain that has all its members or awaits an absent one.
func (rp *repairer) joinThirdStore(c *Chain) *ChangeChain {
	v := rp.cluster.view(c)
	candidates := rp.cluster.storesWhere(func(s *storeView) bool {
		return !c.HasMember(s.ID) && s.isUp && !s.health.Full && rp.space.mayHold(v, s) && !rp.bans.isBanned(c, s.ID)
	})
	// A store that was lost recently is better than none.
	isInBackoff := func(s *storeView) bool { return !s.isStable && !rp.bans.mayRejoinEarly(v, s) }
	if ready := slices.DeleteFunc(slices.Clone(candidates), isInBackoff); len(ready) > 0 {
		candidates = ready
	}
	s := rp.chooser.choose(v, candidates, v.serving())
	if s == nil {
		return nil
	}
	joiner, r := c.joiner(s.ID), v.repairRank()
	if rp.copyLimiter.isBusyTarget(s, r) && rp.copyLimiter.isLimited(v, joiner, r) {
		return nil
	}
	rp.copyLimiter.countJoiner(v, joiner, false)
	rp.space.reserve(v, joiner)
	return &ChangeChain{Kind: ChangeJoin, Replicas: []chain.ReplicaID{joiner}, Standby: true, Reason: "the last two members cannot reach each other"}
}

// tryHead makes the head the joiner's source, unless the joiner has just tried it.
func (rp *repairer) tryHead(c *Chain) *ChangeChain {
	cfg := &c.Config
	if !rp.disputes.mayRemainAlone(c, cfg.Head(), cfg.Tail()) || rp.bans.wasJustRotated(c) {
		return nil
	}
	reason := fmt.Sprintf("it and %s cannot reach each other, and it cannot fill %s", cfg.Head(), cfg.Syncing[0])
	if !cfg.IsSettled(cfg.Tail()) { // it cannot be the head, but may return with its rows
		return &ChangeChain{Kind: ChangeRemove, Replicas: []chain.ReplicaID{cfg.Tail()}, Evicts: true, Reason: reason}
	}
	return &ChangeChain{Kind: ChangeRotate, Replicas: []chain.ReplicaID{cfg.Tail()}, Choice: true, Evicts: true, Standby: true, Reason: reason}
}
