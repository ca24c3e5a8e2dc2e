package state

import (
	"slices"

	"catena/chain"
)

// Members that leave a chain below min_ack stay in its recoverable set, so they can return only as new
// incarnations. The chain then commits nothing until a complete copy was made, however soon they are back.
// If they stay members, it commits as soon as enough of them return.

// patienceLeft returns how much longer a chain keeps members that are down, although it could start a copy
// without them. It is 0 if the others can commit, or if too few of them may return.
//
// The chain waits about as long as the copy would take. An outage then lasts at most twice as long as with
// the best choice in hindsight, plus Limits.Patience.
func (p *planner) patienceLeft(c *Chain, down []chain.ReplicaID) int64 {
	cfg := &c.Config
	lacking := int(cfg.MinAck) - (len(cfg.Serving) - len(down))
	var since chain.Instant
	returning, awaited := 0, int64(0)
	for _, r := range cfg.Serving {
		// Members that are up count too: no copy could start while they were away as well.
		h, known := p.obs.Stores[r.Store]
		if !known {
			h.Since = p.obs.Now
		}
		since = max(since, h.Since)
		if slices.Contains(down, r) && p.mayReturn(c, r, down) {
			returning, awaited = returning+1, max(awaited, p.obs.WaitLeft(r.Store))
		}
	}
	if lacking <= 0 || returning < lacking {
		return 0
	}
	waited := int64(p.obs.Now - since)
	return max(0, p.obs.Limits.patience(p.obs.Estimates[cfg.Chain], max(p.obs.Limits.ReplaceAfter, waited+awaited))-waited)
}

// mayReturn reports whether a member that is down may return without an operator. It cannot after an
// I/O error, or if its host runs another member: that host has started without the store. Nor does a chain wait
// for a store that an operator removes.
func (p *planner) mayReturn(c *Chain, r chain.ReplicaID, down []chain.ReplicaID) bool {
	s := p.st.Store(r.Store)
	if s == nil || s.State == chain.StoreReplaced || s.Intent == chain.IntentRemove || s.Broken || p.obs.Stores[r.Store].Broken {
		return false
	}
	return !slices.ContainsFunc(c.Config.Serving, func(m chain.ReplicaID) bool {
		return !slices.Contains(down, m) && p.st.hostOf(m.Store) == p.st.hostOf(r.Store)
	})
}

// patience returns how long a chain of this size waits for absent members before it goes below min_ack.
func (l *Limits) patience(size, most int64) int64 {
	seconds := min(size/max(l.CopyRate, 1), most/chain.Second)
	return min(l.Patience+seconds*chain.Second, most)
}

// waitsForMaintenance explains a chain whose missing member is in maintenance.
const waitsForMaintenance = "it waits for a host in maintenance"

// isInMaintenance reports whether a replica is absent, and an operator holds off its replacement.
func (p *planner) isInMaintenance(c *Chain, r chain.ReplicaID) bool {
	return p.obs.Stores[r.Store].MaintenanceLeft > 0 && p.obs.down(p.st, r.Store) && p.isAwaited(c, r)
}

// awaitsMaintenance reports whether a chain can commit, and waits for all its missing members, one of which is in maintenance.
func (p *planner) awaitsMaintenance(c *Chain) bool {
	missing := p.wanted(c) - len(c.Config.Serving)
	return c.Config.Writable() && missing > 0 && p.countAwaited(c, nil, missing) == missing &&
		slices.ContainsFunc(c.Former, func(f Former) bool { return p.isInMaintenance(c, f.Replica) })
}
