package state

import (
	"slices"

	"catena/chain"
)

// redundancy tells from the log's records whether a chain has the members that it should have.
//
// Invariant: only the methods that take a Confirm depend on anything but the log. So Apply may use the others.
type redundancy struct {
	stores   storeTable
	factorOf func(chain.Kind) uint8
}

func (st *State) redundancy() redundancy {
	return redundancy{stores: st.stores(), factorOf: st.FactorOf}
}

// isComplete reports whether, according to the log, the chain has as many intact members as its
// factor, and no joiner.
func (rd redundancy) isComplete(c *Chain) bool {
	return rd.hasAllMembers(c) && len(c.Config.Syncing) == 0
}

// hasAllMembers is like isComplete, but allows a joiner.
func (rd redundancy) hasAllMembers(c *Chain) bool {
	return len(c.Config.Serving) >= int(max(c.Config.Factor, rd.factorOf(c.Config.Kind))) && rd.hasSoundMembers(c)
}

// hasSoundMembers reports whether, according to the log, all members are settled and sound and on live stores.
func (rd redundancy) hasSoundMembers(c *Chain) bool {
	cfg := &c.Config
	return len(cfg.Settled) == len(cfg.Serving) && !slices.ContainsFunc(cfg.Serving, func(r chain.ReplicaID) bool {
		s := rd.stores.get(r.Store)
		return s == nil || s.State != chain.StoreLive || !c.isSound(r)
	})
}

// hasAllCopies is like FullyReplicated, but ignores the joiner of a move.
func (rd redundancy) hasAllCopies(c *Chain, by Confirm) bool {
	isMoving := !c.Leaver.Store.IsZero()
	return (isMoving || len(c.Config.Syncing) == 0) && rd.hasAllMembers(c) && !c.IsRebuilding() && by.confirms(c)
}

// hasItsOnlyCopy reports whether a chain of factor 1 has a working member without known damage. That member may be suspect:
// no better copy exists, so nothing would ever end an alert about it.
func (rd redundancy) hasItsOnlyCopy(c *Chain, by Confirm) bool {
	cfg := &c.Config
	if max(cfg.Factor, rd.factorOf(chain.KindData)) > 1 || len(cfg.Serving) != 1 || len(cfg.Settled) != 1 || len(cfg.Syncing) > 0 {
		return false
	}
	s := rd.stores.get(cfg.Head().Store)
	return s != nil && s.State == chain.StoreLive && len(c.Damaged) == 0 && by.confirms(c)
}

// canMakeRoom reports whether, according to the log, an incomplete chain can do without the void
// rows of former members.
func (rd redundancy) canMakeRoom(c *Chain) bool {
	return len(c.Config.Syncing) == 0 && rd.canSpareOthers(c)
}

// canSpareOthers reports whether, according to the log, the members are enough to commit and to lose one of them.
func (rd redundancy) canSpareOthers(c *Chain) bool {
	return len(c.Config.Serving) >= max(int(c.Config.MinAck), 2) && rd.hasSoundMembers(c)
}
