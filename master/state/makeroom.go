package state

import (
	"maps"
	"slices"

	"catena/chain"
)

// After an I/O error, a store keeps its replicas, but can join their chains only with new ones. If
// its disk is nearly full, the new ones do not fit beside the old. The chains would then stay
// incomplete, and wait for the space of the old replicas, which are kept until the chains are
// complete. So the old ones are discarded earlier.
//
// A new replica may have begun to join before its store was full. The log then no longer knows the old one, and
// the chain cannot discard it. So the joiner leaves with void rows (whyNotWaitForRoom). Discarding it
// discards the older incarnations on its store as well.
//
// Invariant: a chain discards a replica only while at least two other members, and enough to commit,
// have every acknowledged write.

// MakeRoom returns the commands that discard void replicas on stores without room for the new
// ones. It keeps a replica if its chain can get a member elsewhere, or if the new one would not fit
// without any old ones either. Not all new ones may fit, because some space stays free for writes.
// Replicas that were never filled are of no use, so they never keep a store full.
func MakeRoom(st *State, obs Observed, by Confirm) []Command {
	if st.Feature < chain.FeatureServed {
		return nil // Unneeded raises it
	}
	if !slices.ContainsFunc(st.Chains, (*Chain).hasVoidFormer) {
		return nil
	}
	now := newPlanner(st, obs)
	later := newPlanner(st, obs.withoutLeaving())
	for _, c := range st.Chains {
		if len(c.Config.Serving) >= now.members.wanted(c) || !st.redundancy().canMakeRoom(c) || !by.confirms(c) || now.chooser.candidate(c, nil) != nil {
			continue
		}
		next := later.chooser.candidate(c, nil)
		for _, f := range c.Former {
			fits := next != nil && next.ID == f.Replica.Store
			useless := slices.Contains(c.Unfilled, f.Replica) && obs.up(st, f.Replica.Store) && obs.Stores[f.Replica.Store].Full
			if f.Void && !f.Discarded && (fits || useless) && !st.Losses.KeepsReplica(&c.Config, f.Replica) {
				now.out.emit(Command{Discard: &FormerMember{Chain: c.Config.Chain, Expect: c.Config.Epoch, Replica: f.Replica, MakeRoom: true}})
			}
		}
	}
	return now.out.cmds
}

// hasVoidFormer reports whether a former member has void rows that are not discarded yet.
func (c *Chain) hasVoidFormer() bool {
	return slices.ContainsFunc(c.Former, func(f Former) bool { return f.Void && !f.Discarded })
}

// withoutLeaving returns what would be observed if the stores had removed all replicas that have left
// their chains.
func (o Observed) withoutLeaving() Observed {
	o.Stores = maps.Clone(o.Stores)
	for id, h := range o.Stores {
		h.Free, h.Leaving = h.Free+h.Leaving, 0
		h.Full = h.Full && h.Free <= 0
		o.Stores[id] = h
	}
	return o
}
