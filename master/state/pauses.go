package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// This file describes the timers that a chain waits for, each with its end.

// pause describes why a chain takes no writes although the planner will mend it, and returns the longest time until its next step.
// The time is 0 if the chain waits for a copy that advances. The text is empty for any other chain.
func (ex *explainer) pause(c *Chain) (why string, left int64) {
	if a := ex.waits.absenceOf(c); a != nil {
		return ex.pauseForAbsent(ex.cluster.view(c), a)
	}
	down := slices.DeleteFunc(slices.Clone(c.Config.Serving), func(r chain.ReplicaID) bool { return !ex.members.isDown(r.Store) })
	if len(down) > 0 && ex.members.hasWorkingMember(c) && ex.waits.awaitsHeartbeat(c, down) {
		return replicaList(down) + " cannot serve, and leaves at the next heartbeat of another member, normally within a second", chain.Second
	}
	return ex.pauseForDispute(ex.cluster.view(c))
}

func (ex *explainer) pauseForAbsent(c *chainView, a *absence) (why string, left int64) {
	cfg, cause := &c.Config, replicaList(a.members)+" cannot serve"
	if len(cfg.Syncing) == 0 {
		s := ex.chooser.candidate(c.Chain, a.members)
		if s == nil {
			return "", 0
		}
		left = ex.waits.graceLeft(c, a, c.joiner(s.ID))
		if left == 0 { // it waits for other copies
			return "", 0
		}
		return fmt.Sprintf("%s. Waiting another %d s before starting a copy", cause, wholeSeconds(left)), left
	}
	left = ex.waits.graceLeft(c, a, cfg.Syncing[0])
	if left > 0 {
		return fmt.Sprintf("%s. Waiting another %d s before %s takes its place", cause, wholeSeconds(left), cfg.Syncing[0]), left
	}
	return ex.pauseForJoiner(c, cause, a.lasted, a.stallLimit)
}

func (ex *explainer) pauseForDispute(c *chainView) (why string, left int64) {
	cfg, all := &c.Config, ex.disputes.list(c.Chain, chain.ReportUnreachable)
	if len(all) == 0 || cfg.IsSyncing(all[0].succ) {
		return "", 0
	}
	d := all[0]
	cause := fmt.Sprintf("%s and %s cannot reach each other", d.pred, d.succ)
	if !d.stalls {
		left = ex.obs.Limits.DisputeAfter - d.lasted
		return fmt.Sprintf("%s. If that lasts for another %d s, the masters change the chain", cause, wholeSeconds(left)), left
	}
	if len(all) > 1 || len(cfg.Serving) != 2 || len(cfg.Syncing) == 0 || !ex.disputes.mayRemainAlone(c.Chain, d.succ, d.pred) {
		return "", 0
	}
	return ex.pauseForJoiner(c, cause, d.lasted, ex.waits.partitionStallLimit(c))
}

// pauseForJoiner describes a chain for which mayDependOnJoiner is false.
func (ex *explainer) pauseForJoiner(c *chainView, cause string, lasted, stallLimit int64) (why string, left int64) {
	joiner := c.Config.Syncing[0]
	switch {
	case ex.waits.hasCopiedWithin(c, ex.obs.Limits.Patience):
		return fmt.Sprintf("%s. Writes continue when that ends, or when %s is filled: %d MiB are left", cause, joiner, ex.space.leftToCopy(c, joiner)>>20), 0
	case lasted >= stallLimit:
		return fmt.Sprintf("%s, and the copy to %s does not advance; see the advice about its store", cause, joiner), 0
	}
	left = stallLimit - lasted
	return fmt.Sprintf("%s. The copy to %s has not advanced yet; unless it does, the chain depends on it in %d s", cause, joiner, wholeSeconds(left)), left
}

// endOfWait returns the end of a sentence with the time for which a chain still awaits its former members; empty if none is absent.
func (ex *explainer) endOfWait(c *Chain) string {
	var left int64
	for _, f := range c.Former {
		if ex.members.isDown(f.Replica.Store) && ex.waits.isAwaited(c, f.Replica) {
			left = max(left, ex.obs.WaitLeft(f.Replica.Store))
		}
	}
	if left == 0 {
		return ""
	}
	return fmt.Sprintf(", which is in %d s", wholeSeconds(left))
}

// wholeSeconds rounds nanoseconds up to seconds.
func wholeSeconds(d int64) int64 { return (d + chain.Second - 1) / chain.Second }
