package index

import (
	"slices"

	"catena/chain"
)

// grant is a lease that this replica has granted, or may have granted before a restart.
type grant struct {
	// cfg is the configuration in which the lease was granted.
	cfg   chain.Config
	until chain.Instant
	// restart marks a grant that stands for all leases granted before a restart, in cfg's epoch or
	// in older ones whose tail still serves in cfg.
	restart bool
	// unfinished means that the restart interrupted a wait. The replica no longer knows whom it
	// waited for, so the grant binds in every configuration.
	unfinished bool
}

// binds reports whether the grant must expire before self acts in c. That is the case if its tail
// might still serve reads and no replica after self in the old order is in the new chain to wait
// instead.
func (g *grant) binds(c *chain.Config, self chain.ReplicaID) bool {
	if g.restart {
		return g.unfinished || slices.ContainsFunc(g.cfg.Serving, func(m chain.ReplicaID) bool { return c.Position(m) < 0 })
	}
	if g.cfg.Epoch == c.Epoch || c.Position(g.cfg.Tail()) >= 0 {
		return false
	}
	later := g.cfg.Serving[g.cfg.Position(self)+1:]
	return !slices.ContainsFunc(later, func(m chain.ReplicaID) bool { return c.Position(m) >= 0 })
}

// grants records the leases that this replica has granted in any epoch, so that it can wait for them; see DESIGN.md, rules 10 to 12.
//
// Invariant: a grant stays until it has expired or its tail has handed it back.
type grants []grant

// ofEpoch returns the grant that this start has made in an epoch, or nil.
func (gs grants) ofEpoch(epoch chain.Epoch) *grant {
	for i := range gs {
		if g := &gs[i]; !g.restart && g.cfg.Epoch == epoch {
			return g
		}
	}
	return nil
}

// record records until when a lease of c's epoch may be in use downstream.
func (gs *grants) record(c *chain.Config, until chain.Instant) {
	if g := gs.ofEpoch(c.Epoch); g != nil {
		g.until = max(g.until, until)
		return
	}
	*gs = append(*gs, grant{cfg: *c, until: until})
}

// handBack ends the grants to a tail. It cannot serve reads in older epochs either, because it has adopted the current one.
func (gs grants) handBack(tail chain.ReplicaID) {
	for i := range gs {
		if g := &gs[i]; !g.restart && g.cfg.Tail() == tail {
			g.until = 0
		}
	}
}

// waitFor returns when the last grant expires that binds self in c; 0 if none binds.
func (gs grants) waitFor(c *chain.Config, self chain.ReplicaID, now chain.Instant) chain.Instant {
	var until chain.Instant
	for i := range gs {
		if g := &gs[i]; g.until > now && g.binds(c, self) {
			until = max(until, g.until)
		}
	}
	return until
}

// forget drops expired grants.
func (gs *grants) forget(now chain.Instant) {
	*gs = slices.DeleteFunc(*gs, func(g grant) bool { return g.until <= now })
}
