package state

import (
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/master/state/internal/reports"
)

// This file explains what is left to do about a chain without serving members. `catena status` and `catena recover`
// show the same explanation.

// lossChecker decides what is left of a chain that has lost its complete replicas: from which one an operator may force a start
// (force.go), and whether the chain can only be given up (giveup.go). It plans nothing.
//
// Invariant: it allows no start from a replica that is older than the last loss of its chain.
type lossChecker struct {
	st      *State
	obs     *Observed
	reports *reports.Index
	members *memberStatus
}

// waitReasonDead describes what a chain without serving members is waiting for, and what is lost if that never happens.
func (lc *lossChecker) waitReasonDead(c *Chain) string {
	if r, ok := lc.forceable(c); ok && lc.isLost(c) && lc.reports.IsSalvaged(&c.Config, r) {
		return fmt.Sprintf("no member serves, and only salvaged replicas are left. `catena recover` can start the chain from %s, ", r) + lc.caveat(c, r) + lc.accessWarning(c)
	}
	names := make([]string, len(c.Config.Recoverable))
	for i, r := range c.Config.Recoverable {
		names[i] = fmt.Sprintf("%s (%s)", r, lc.members.whyUnfit(c, r))
	}
	slices.Sort(names) // chains with the same explanation are shown together
	wanted := "One of the replicas that have every acknowledged write must come back"
	if lc.isLost(c) {
		wanted = "These replicas had every acknowledged write"
	}
	return fmt.Sprintf("no member serves. %s: %s. %s", wanted, strings.Join(names, ", "), lc.lastResort(c))
}

// forceable returns the newest replica from which an operator may start the chain now.
func (lc *lossChecker) forceable(c *Chain) (r chain.ReplicaID, ok bool) {
	for _, s := range c.LastServed() {
		if lc.checkForce(c, s.Replica, true) == nil {
			return s.Replica, true
		}
	}
	return r, false
}

// lastResort describes what is left to do if no complete replica of a chain comes back.
func (lc *lossChecker) lastResort(c *Chain) string {
	if r, ok := lc.forceable(c); ok {
		return fmt.Sprintf("If they are lost for good, `catena recover` can start the chain from %s, ", r) + lc.caveat(c, r) + lc.accessWarning(c)
	}
	lost := "If all %d replicas are lost for good, so is the chain's data, and "
	if lc.isLost(c) {
		lost = "All %d replicas are lost, and no other one is left. Unless an old disk still has the chain's data, "
	}
	return fmt.Sprintf(lost, len(c.filledReplicas())) + lc.lossOf(c)
}

// accessWarning returns a further sentence about a forced start if the chain has the system tablet.
func (lc *lossChecker) accessWarning(c *Chain) string {
	if lc.st.Tablets[0].Chain != c.Config.Chain {
		return ""
	}
	return ". The chain has the system tablet, so keys and rights that were revoked recently may work again"
}

// caveat describes what is lost if the chain starts from r, and names a newer replica that may return.
func (lc *lossChecker) caveat(c *Chain, r chain.ReplicaID) string {
	if slices.Contains(c.Unfilled, r) {
		return "but that was never filled completely, so most data could be lost"
	}
	const lacks = "without the writes that it lacks"
	if s, ok := lc.newer(c, r, false); ok {
		return lacks + fmt.Sprintf(". But %s is newer (%s): bring it back first, unless it is lost for good", s.Replica, lc.members.whyDown(s.Replica.Store))
	}
	return lacks
}

// isLost reports whether no replica of the chain can return with its store.
func (lc *lossChecker) isLost(c *Chain) bool {
	return !slices.ContainsFunc(c.filledReplicas(), func(r chain.ReplicaID) bool { return lc.mayStart(c, r) })
}

// acceptAdvice tells an operator how to go on without a lost chain.
const acceptAdvice = "`catena recover` shows what is lost, and goes on with all other objects"

// lossOf describes what the loss of a chain's data means.
func (lc *lossChecker) lossOf(c *Chain) string {
	lost := asLost(lc.st.Tablets, c)
	return lost.Effect() + ". " + acceptAdvice
}
