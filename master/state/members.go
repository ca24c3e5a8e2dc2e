package state

import (
	"cmp"
	"slices"

	"catena/chain"
	"catena/master/state/internal/reports"
)

// memberStatus answers whether a replica can serve now. It joins the log's records with the health of the stores and with the
// reports of the replicas.
//
// Invariant: its answers do not depend on what a run has planned. A store that nobody has heard from yet is neither up nor down.
type memberStatus struct {
	st      *State
	obs     *Observed
	reports *reports.Index
}

func newMemberStatus(st *State, obs *Observed) *memberStatus {
	return &memberStatus{st: st, obs: obs, reports: reports.NewIndex(obs.Reports)}
}

func (ms *memberStatus) isDown(id chain.StoreID) bool   { return ms.obs.down(ms.st, id) }
func (ms *memberStatus) isUp(id chain.StoreID) bool     { return ms.obs.up(ms.st, id) }
func (ms *memberStatus) health(id chain.StoreID) Health { return ms.obs.Stores[id] }
func (ms *memberStatus) hasMemberDown(c *Chain) bool    { return ms.obs.hasMemberDown(ms.st, c) }

// isPresent reports whether a store's data is at hand. A store whose log waits for space counts as down, but has lost nothing.
func (ms *memberStatus) isPresent(id chain.StoreID) bool {
	h := ms.health(id)
	return !ms.isDown(id) || h.WaitsForSpace && !h.Broken
}

func (ms *memberStatus) whyDown(id chain.StoreID) string {
	s := ms.st.Store(id)
	h := ms.health(id)
	switch {
	case s == nil:
		return "its store is not known"
	case ms.obs.IsReplaced(s):
		return "its store was replaced"
	case h.Broken || s.Broken:
		return "its store failed: " + cmp.Or(h.Reason, s.Reason)
	case h.Reason != "" || s.Reason != "":
		return "its store is absent: " + cmp.Or(h.Reason, s.Reason)
	}
	return "its store is silent"
}

// works reports whether a member can serve: its store is up, and it has not diverged.
func (ms *memberStatus) works(c *Chain, r chain.ReplicaID) bool {
	return !ms.isDown(r.Store) && !ms.reports.IsDiverged(&c.Config, r)
}

// hasWorkingMember reports whether a settled member works.
func (ms *memberStatus) hasWorkingMember(c *Chain) bool {
	return slices.ContainsFunc(c.Config.Settled, func(r chain.ReplicaID) bool { return ms.works(c, r) })
}

// canSpare reports whether a settled member that is up remains without the given ones.
func (ms *memberStatus) canSpare(c *Chain, gone []chain.ReplicaID) bool {
	return slices.ContainsFunc(c.Config.Settled, func(r chain.ReplicaID) bool {
		return !slices.Contains(gone, r) && !ms.isDown(r.Store)
	})
}

// sourceReady reports whether the chain has a tail from which a joiner can be filled.
func (ms *memberStatus) sourceReady(c *Chain) bool {
	return len(c.Config.Serving) > 0 && ms.works(c, c.Config.Tail())
}

// sourceLacksRoom reports whether the tail may have to copy chunks to a full store before it can fill a joiner.
func (ms *memberStatus) sourceLacksRoom(c *Chain) bool {
	return ms.obs.LackChunks[c.Config.Chain] && ms.health(c.Config.Tail().Store).Full
}

// isVoid reports whether the rows of a replica are unusable, because it diverged or its store failed.
func (ms *memberStatus) isVoid(c *Chain, r chain.ReplicaID) bool {
	f, was := c.former(r.Store)
	return was && f.Replica == r && f.Void || c.isSuspect(r) || ms.reports.IsDiverged(&c.Config, r)
}

// whyUnfit returns why a replica cannot restart its chain; empty if it can.
func (ms *memberStatus) whyUnfit(c *Chain, r chain.ReplicaID) string {
	switch {
	case ms.reports.IsDiverged(&c.Config, r):
		return "its rows are void: " + ms.reports.WhyDiverged(&c.Config, r)
	case ms.isVoid(c, r):
		return "its store failed after it was placed there"
	case !ms.isUp(r.Store):
		return ms.whyDown(r.Store)
	}
	return ""
}

// isDamaged reports whether a replica has reported damaged rows.
func (ms *memberStatus) isDamaged(c *Chain, r chain.ReplicaID) bool {
	_, ok := ms.reports.Damage(&c.Config, r)
	return ok || slices.Contains(c.Damaged, r)
}

func (ms *memberStatus) whyDamaged(c *Chain, r chain.ReplicaID) string {
	why := "it has damaged rows"
	if detail, ok := ms.reports.Damage(&c.Config, r); ok {
		why += ": " + detail
	}
	return why
}

// damagedMembers returns the serving members with damaged rows.
func (ms *memberStatus) damagedMembers(c *Chain) []chain.ReplicaID {
	return slices.DeleteFunc(slices.Clone(c.Config.Serving), func(r chain.ReplicaID) bool { return !ms.isDamaged(c, r) })
}

// isIntact reports whether a member is up and has reported no damage.
func (ms *memberStatus) isIntact(c *Chain, r chain.ReplicaID) bool {
	return ms.works(c, r) && !ms.isDamaged(c, r) && !c.isSuspect(r)
}

// hasIntact reports whether a settled member is intact. Otherwise, replacing the damaged ones gains nothing.
func (ms *memberStatus) hasIntact(c *Chain) bool {
	return slices.ContainsFunc(c.Config.Settled, func(r chain.ReplicaID) bool { return ms.isIntact(c, r) })
}

// wanted returns how many members a chain should have. To replace a damaged one without which it could not
// commit, it needs another member first.
func (ms *memberStatus) wanted(c *Chain) int {
	cfg := &c.Config
	damaged := slices.ContainsFunc(cfg.Serving, func(r chain.ReplicaID) bool { return ms.reports.IsStillDamaged(cfg, r) })
	if len(cfg.Serving) <= int(cfg.MinAck) && damaged && ms.isIntact(c, cfg.Tail()) {
		return max(int(cfg.Factor), len(cfg.Serving)+1)
	}
	return int(cfg.Factor)
}

// mayLeave reports whether the surplus member on a store may leave its chain. While members lack chunks, it could have the
// only copy of one. The only member on a full store may still leave, because its disk blocks all writes and the others have
// room for what they lack. Its store keeps each chunk until all remaining members have a copy.
func (ms *memberStatus) mayLeave(c *Chain, id chain.StoreID) bool {
	isOnlyFullMember := !slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool {
		return ms.health(r.Store).Full != (r.Store == id)
	})
	return !ms.obs.LackChunks[c.Config.Chain] || isOnlyFullMember
}

// completeSiblings returns the number of other positions that work and are not pending.
func (ms *memberStatus) completeSiblings(c *Chain) (n int) {
	for _, s := range ms.st.Siblings(c) {
		n += oneIf(!s.Pending && ms.hasWorkingMember(s))
	}
	return n
}

// awaitsLostSiblings reports whether a chain is a new position with a sibling that has started and is down. The new one is
// rebuilt last, because nothing else shows that those siblings have no shards.
func (ms *memberStatus) awaitsLostSiblings(c *Chain) bool {
	isStartedAndDown := func(s *Chain) bool { return !s.Pending && !ms.hasWorkingMember(s) }
	return c.IsNewPosition() && slices.ContainsFunc(ms.st.Siblings(c), isStartedAndDown)
}

// whyUnsound returns why an empty member should replace one that works, or "" if it should not. A damaged member stays until
// K siblings are intact, because damaged siblings may be unable to restore its shards.
func (ms *memberStatus) whyUnsound(c *Chain, r chain.ReplicaID) string {
	isUnfit := func(s *Chain) bool { return s.Pending || !ms.hasIntact(s) }
	switch {
	case c.isSuspect(r):
		return "its store failed"
	case ms.reports.IsStillDamaged(&c.Config, r) && len(slices.DeleteFunc(ms.st.Siblings(c), isUnfit)) >= int(c.Config.Shard.Code.K):
		return ms.whyDamaged(c, r)
	case c.IsRebuilding() && ms.health(r.Store).Full:
		return "its store is full"
	}
	return ""
}
