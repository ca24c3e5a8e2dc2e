package state

import (
	"slices"

	"catena/chain"
)

// waits decides how long a chain waits for an absent store, or for a joiner, before it goes on without.
// absent.go has the waits of a chain that cannot commit meanwhile.
//
// Invariant: no chain waits for a store that has had an I/O error.
type waits struct {
	st      *State
	obs     *Observed
	members *memberStatus
	bans    *bans
	cluster *clusterView
	space   *space
	// lastArrival is when a store that is up last came.
	lastArrival chain.Instant
}

// lastArrival returns waits.lastArrival.
func lastArrival(stores []*storeView) (at chain.Instant) {
	for _, s := range stores {
		if s.isUp {
			at = max(at, s.health.Since)
		}
	}
	return at
}

// maxAwaitedFlaps is the number of recent losses above which chains do not wait for a store that is back. It
// might never stay up for long enough.
const maxAwaitedFlaps = 3

// isAwaited reports whether the store of a replica that left may soon return with its rows: it is
// absent without an I/O error, and not yet for ReplaceAfter. Or it is up, and only a short hold or a ban keeps it from joining.
func (wt *waits) isAwaited(c *Chain, r chain.ReplicaID) bool {
	s := wt.st.Store(r.Store)
	h, known := wt.obs.Stores[r.Store]
	f, was := c.former(r.Store)
	if s == nil || !s.Stays() || s.Broken || known && h.Broken || was && f.Void {
		return false
	}
	if !wt.members.isDown(r.Store) {
		return wt.members.isUp(r.Store) && !wt.obs.isStable(wt.st, r.Store) && h.Flaps <= maxAwaitedFlaps || wt.bans.awaitsEvicted(c, r)
	}
	return wt.obs.WaitLeft(r.Store) > 0
}

// formerAfter returns the former members that a chain has once some replicas have left it. The waits use it, because otherwise the
// planner could drop a joiner for a store that it then does not choose.
func (c *Chain) formerAfter(gone []chain.ReplicaID) []Former {
	former := slices.Clone(c.Former)
	for _, r := range gone {
		former = append(former, Former{Replica: r})
	}
	return former
}

// countAwaited returns for how many of its missing members the chain should wait. These are the last
// ones that left: others have taken the places of earlier ones. A chain with a member on a drained store waits for none, because
// only a complete chain can move.
func (wt *waits) countAwaited(c *Chain, gone []chain.ReplicaID, missing int) (n int) {
	if !wt.st.Paused && slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool { return wt.st.stores().isDraining(r.Store) }) {
		return 0
	}
	var left []chain.ReplicaID // in the order in which they left
	var newest chain.Epoch
	for _, f := range c.formerAfter(gone) {
		served := c.servedUntil(f.Replica)
		if wasJoiner := served.Less(newest); !wasJoiner {
			newest = served
		} else if !f.Discarded && !wt.isAwaited(c, f.Replica) { // Served forgets discarded replicas
			continue // it has taken nobody's place
		}
		left = append(left, f.Replica)
	}
	for i := range min(missing, len(left)) { // missing is negative if there are surplus members
		if wt.isAwaited(c, left[len(left)-1-i]) {
			n++
		}
	}
	return n
}

// takesPlaceOfHost reports whether a store would be the second member on its host while the chain awaits a host without
// one. The chain would then look complete, and would not survive the loss of that host even after the other one is back.
func (wt *waits) takesPlaceOfHost(c *Chain, s *storeView, members []*storeView, gone []chain.ReplicaID) bool {
	hasMember := func(id chain.StoreID) bool {
		return slices.ContainsFunc(members, func(m *storeView) bool { return wt.st.stores().hostOf(m.ID) == wt.st.stores().hostOf(id) })
	}
	isAwaitedHost := func(f Former) bool { return !hasMember(f.Replica.Store) && wt.isAwaited(c, f.Replica) }
	return hasMember(s.ID) && slices.ContainsFunc(c.formerAfter(gone), isAwaitedHost)
}

// waitsForMaintenance explains a chain whose missing member is in maintenance.
const waitsForMaintenance = "it waits for a host in maintenance"

// isInMaintenance reports whether a replica is absent, and an operator holds off its replacement.
func (wt *waits) isInMaintenance(c *Chain, r chain.ReplicaID) bool {
	return wt.members.health(r.Store).MaintenanceLeft > 0 && wt.members.isDown(r.Store) && wt.isAwaited(c, r)
}

// awaitsMaintenance reports whether a chain can commit, and waits for all its missing members, one of which is in maintenance.
func (wt *waits) awaitsMaintenance(c *Chain) bool {
	missing := wt.members.wanted(c) - len(c.Config.Serving)
	return c.Config.Writable() && missing > 0 && wt.countAwaited(c, nil, missing) == missing &&
		slices.ContainsFunc(c.Former, func(f Former) bool { return wt.isInMaintenance(c, f.Replica) })
}

// partitionStallLimit returns how long such a chain keeps its head if the joiner makes no progress.
func (wt *waits) partitionStallLimit(c *chainView) int64 {
	limits := &wt.obs.Limits
	return max(limits.Patience, limits.stallLimit(c.estimate, limits.ReplaceAfter))
}

// expectsCopy reports whether a joiner may be complete within a time after the last loss or return of one of the chain's
// stores. If joiner is zero, a store that is still being opened may become one.
func (wt *waits) expectsCopy(c *Chain, joiner chain.ReplicaID, within int64) bool {
	isRecent := func(r chain.ReplicaID) bool {
		h, known := wt.obs.Stores[r.Store]
		return known && int64(wt.obs.Now-h.Since) < within
	}
	switch {
	case !slices.ContainsFunc(c.knownReplicas(), isRecent):
		return false
	case joiner.Store.IsZero():
		return slices.ContainsFunc(wt.cluster.stores, func(s *storeView) bool { return !s.isUp && !s.isDown })
	}
	return wt.space.leftToCopy(wt.cluster.view(c), joiner) <= wt.obs.Limits.copiedIn(within)
}
