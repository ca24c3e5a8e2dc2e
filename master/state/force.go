package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// Served records the last epoch in which a replica served. The replica has every write that was
// acknowledged until that epoch ended, unless an I/O error or a forced start has lost some.
type Served struct {
	Replica chain.ReplicaID `json:"replica"`
	Epoch   chain.Epoch     `json:"epoch"`
}

// recordServed updates Served after a change of the configuration old.
func (n *Chain) recordServed(old *chain.Config) {
	for _, r := range old.Serving {
		n.Served = append(n.Served, Served{Replica: r, Epoch: old.Epoch})
	}
	known := n.knownReplicas()
	n.Served = slices.DeleteFunc(n.Served, func(s Served) bool {
		return n.Config.Position(s.Replica) >= 0 || !slices.Contains(known, s.Replica)
	})
}

// GivenUpOn returns the number of chains with a former replica on a store that may have writes which a forced start, a loss
// or a recovery has given up.
func (st *State) GivenUpOn(id chain.StoreID) (chains int) {
	for _, c := range st.Chains {
		if _, ok := st.losses().givenUpReplica(c, id); ok {
			chains++
		}
	}
	return chains
}

// KeptOn returns the part of GivenUpOn whose replicas the store keeps until ReleaseLosses.
func (st *State) KeptOn(id chain.StoreID) (chains int) {
	for _, c := range st.Chains {
		if r, ok := st.losses().givenUpReplica(c, id); ok && st.Losses.KeepsReplica(&c.Config, r) {
			chains++
		}
	}
	return chains
}

// unkeptOn returns the rest of GivenUpOn, which a removal of the store deletes without waiting for ReleaseLosses.
func (st *State) unkeptOn(id chain.StoreID) (chains int) { return st.GivenUpOn(id) - st.KeptOn(id) }

// IsOverruled reports whether an operator has forced a chain to start from a salvaged replica since its report.
func (st *State) IsOverruled(r chain.Report) bool {
	return r.Salvaged && slices.ContainsFunc(st.Forced, func(f Forced) bool { return f.Chain == r.Chain && f.Replica == r.Replica && r.Epoch.Less(f.Epoch) })
}

// servedUntil returns the last epoch in which a replica served, or zero if that is unknown or it never did. For a
// member that serves now, it is the current one.
func (c *Chain) servedUntil(r chain.ReplicaID) chain.Epoch {
	if c.Config.Position(r) >= 0 {
		return c.Config.Epoch
	}
	for _, s := range c.Served {
		if s.Replica == r {
			return s.Epoch
		}
	}
	return chain.Epoch{}
}

// LastServed returns the replicas that may still have their rows, newest first, each with the last epoch in which
// it served, or zero if that is unknown. The members that serve now come first.
func (c *Chain) LastServed() (out []Served) {
	for _, r := range slices.Backward(c.knownReplicas()) { // former members are in the order in which they left
		out = append(out, Served{Replica: r, Epoch: c.servedUntil(r)})
	}
	slices.SortStableFunc(out, func(a, b Served) int { return b.Epoch.Compare(a.Epoch) })
	return out
}

// CheckForce checks whether an operator may restart a chain with this replica, although it may lack
// acknowledged writes. The error is the reason for a refusal. There is no need to force a restart
// while a replica that has every acknowledged write can serve. withoutNewer is set if the operator has given
// up the newer replicas on absent stores.
func CheckForce(st *State, obs Observed, id chain.ChainID, r chain.ReplicaID, withoutNewer bool) error {
	c := st.Chain(id)
	if c == nil {
		return fmt.Errorf("chain %d is not known", id)
	}
	p := newPlanner(st, obs)
	for _, m := range c.Config.Recoverable {
		if p.members.whyUnfit(c, m) == "" {
			return fmt.Errorf("%s of chain %d has every acknowledged write and can serve, so a forced start is not needed; if the chain accepts no writes, it needs another store or a lower factor", m, id)
		}
	}
	err := p.losses.checkForce(c, r, withoutNewer)
	if _, ok := p.losses.forceable(c); err != nil && !ok {
		return fmt.Errorf("%w. %s", err, p.losses.lastResort(c))
	}
	return err
}

// checkForce is CheckForce for a chain without a complete replica that can serve.
func (lc *lossChecker) checkForce(c *Chain, r chain.ReplicaID, withoutNewer bool) error {
	if !c.Knows(r) {
		return fmt.Errorf("chain %d knows no replica %s; it knows %s", c.Config.Chain, r, replicaList(c.knownReplicas()))
	}
	if lc.st.Losses.Predates(c.Config.Chain, r) {
		return fmt.Errorf("%s is from before the data of chain %d was given up; `catena export` can still read it", r, c.Config.Chain)
	}
	if !lc.members.isUp(r.Store) {
		return fmt.Errorf("%s cannot serve: %s", r, lc.members.whyDown(r.Store))
	}
	if lc.reports.IsDiverged(&c.Config, r) && !lc.reports.IsSalvaged(&c.Config, r) {
		return fmt.Errorf("%s cannot serve: its rows are void: %s", r, lc.reports.WhyDiverged(&c.Config, r))
	}
	if err := lc.checkFilled(c, r); err != nil {
		return err
	}
	return lc.checkNewest(c, r, withoutNewer)
}

// mayStart reports whether a chain could start from a replica, now or when its store is back. Void rows do not rule
// that out. They only keep a replica from joining again, after an I/O error of its store or a forced start, and may be
// the best that is left. A replica that has really lost its rows reports that when its chain starts from it.
func (lc *lossChecker) mayStart(c *Chain, r chain.ReplicaID) bool {
	s := lc.st.Store(r.Store)
	return s != nil && !lc.obs.IsReplaced(s) && !lc.reports.IsDiverged(&c.Config, r) && !lc.st.Losses.Predates(c.Config.Chain, r)
}

// checkFilled refuses a replica that was never filled completely while the chain may start from another one.
func (lc *lossChecker) checkFilled(c *Chain, r chain.ReplicaID) error {
	filled := slices.DeleteFunc(c.filledReplicas(), func(m chain.ReplicaID) bool { return !lc.mayStart(c, m) })
	if !slices.Contains(c.Unfilled, r) || len(filled) == 0 {
		return nil
	}
	instead := fmt.Sprintf("bring back %s, or replace its store if that is lost for good", filled[0])
	if i := slices.IndexFunc(filled, func(m chain.ReplicaID) bool { return lc.members.isUp(m.Store) }); i >= 0 {
		instead = fmt.Sprintf("use %s instead", filled[i])
	}
	return fmt.Errorf("%s was never filled completely, so most data of chain %d could be lost; %s", r, c.Config.Chain, instead)
}

// checkNewest refuses a replica while the chain may start from a newer one.
func (lc *lossChecker) checkNewest(c *Chain, r chain.ReplicaID, withoutNewer bool) error {
	s, ok := lc.newer(c, r, withoutNewer)
	switch {
	case !ok:
		return nil
	case lc.members.isUp(s.Replica.Store):
		return fmt.Errorf("%s served chain %d until epoch %s, longer than %s, and can serve now: use it instead", s.Replica, c.Config.Chain, s.Epoch, r)
	}
	return fmt.Errorf("%s served chain %d until epoch %s, longer than %s, but %s; bring it back, or confirm with --without-newer that it is lost for good",
		s.Replica, c.Config.Chain, s.Epoch, r, lc.members.whyDown(s.Replica.Store))
}

// newer returns the newest replica that served later than r and from which the chain may start. Replicas on absent
// stores do not count if the operator has given them up. With every forced start, that applies to the complete ones.
func (lc *lossChecker) newer(c *Chain, r chain.ReplicaID, withoutNewer bool) (s Served, ok bool) {
	for _, s := range c.LastServed() {
		givenUp := withoutNewer || slices.Contains(c.Config.Recoverable, s.Replica)
		if c.servedUntil(r).Less(s.Epoch) && lc.mayStart(c, s.Replica) && (lc.members.isUp(s.Replica.Store) || !givenUp) {
			return s, true
		}
	}
	return s, false
}
