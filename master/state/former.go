package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// A replica that left its chain keeps its rows, so that it can join again with them.
// It is discarded once the chain has been complete without it for a while.
//
// Invariant: a store removes a replica only after the log has discarded it. From then
// on the store joins with a new incarnation, so a partly removed replica never becomes a
// member again.

// applyTo starts the grace period of a former member.
func (c *MarkUnneeded) applyTo(f *Former) error {
	if c.SinceMs <= 0 {
		return errors.New("no time given")
	}
	f.UnneededMs = c.SinceMs
	return nil
}

// discard lets the store of a former member remove its rows.
func (c *FormerMember) discard(f *Former) error {
	if f.UnneededMs == 0 && !c.MakeRoom {
		return errors.New("its grace period has not started")
	}
	if !f.Void && c.MakeRoom {
		return errors.New("it can join again with its rows")
	}
	f.Void, f.Discarded = true, true
	return nil
}

// changeFormer changes a former member if its chain is still complete without it, or can make room.
func (st *State) changeFormer(c *FormerMember, change func(*Former) error) error {
	i := st.chains().index(c.Chain)
	switch {
	case st.Feature < chain.FeatureDiscard:
		return fmt.Errorf("the feature level is %d, not %d", st.Feature, chain.FeatureDiscard)
	case i < 0:
		return fmt.Errorf("chain %d is not known", c.Chain)
	case st.Chains[i].Config.Epoch != c.Expect:
		return fmt.Errorf("chain %d is at epoch %s, not %s", c.Chain, st.Chains[i].Config.Epoch, c.Expect)
	case c.MakeRoom && st.Feature < chain.FeatureServed:
		return fmt.Errorf("the feature level is %d, not %d", st.Feature, chain.FeatureServed)
	case !st.redundancy().isComplete(st.Chains[i]) && !(c.MakeRoom && st.redundancy().canMakeRoom(st.Chains[i])):
		return fmt.Errorf("chain %d lacks a member", c.Chain)
	}
	next := st.Chains[i].clone()
	j := slices.IndexFunc(next.Former, func(f Former) bool { return f.Replica == c.Replica })
	if j < 0 || next.Former[j].Discarded || slices.Contains(next.Config.Recoverable, c.Replica) {
		return fmt.Errorf("%s of chain %d cannot be discarded", c.Replica, c.Chain)
	}
	if err := change(&next.Former[j]); err != nil {
		return fmt.Errorf("%s of chain %d: %w", c.Replica, c.Chain, err)
	}
	st.Chains[i] = next
	return nil
}

// FullyReplicated reports whether a chain is complete, the stores of its members answer,
// and each member has installed the newest epoch.
func (st *State) FullyReplicated(c *Chain, by Confirm) bool {
	return st.redundancy().isComplete(c) && by.confirms(c)
}

// HasFormer reports whether any chain has a former member.
func (st *State) HasFormer() bool {
	return slices.ContainsFunc(st.Chains, func(c *Chain) bool { return len(c.Former) > 0 })
}

// Unneeded returns the commands that are due for the former members of fully replicated
// chains. Each member takes two: the first records the time, the second discards the
// replica keepMs later, or in the same batch if discardsEarly says so. Replicas on stores that are away are skipped, because a
// store may need its rows when it returns. If there are former members and the feature level is too low, the only
// command raises it. nowMs is the wall clock.
func Unneeded(st *State, obs Observed, by Confirm, nowMs, keepMs int64) []Command {
	if !st.HasFormer() {
		return nil
	}
	p := newPlanner(st, obs)
	if st = p.st; !p.out.raiseFeature(chain.FeatureServed) {
		return p.out.cmds
	}
	for _, c := range st.Chains {
		for _, f := range c.Former {
			if f.Discarded || !obs.up(st, f.Replica.Store) || !st.FullyReplicated(c, by) {
				continue
			}
			if st.Losses.KeepsReplica(&c.Config, f.Replica) {
				continue
			}
			member := FormerMember{Chain: c.Config.Chain, Expect: c.Config.Epoch, Replica: f.Replica}
			isMarked := f.UnneededMs != 0 && f.UnneededMs <= nowMs // later than now: the clock was wrong
			if !isMarked {
				p.out.emit(Command{Unneeded: &MarkUnneeded{FormerMember: member, SinceMs: max(nowMs, 1)}})
			}
			if isMarked && nowMs-f.UnneededMs >= keepMs || p.discardsEarly(c, f) {
				p.out.emit(Command{Discard: &member})
			}
		}
	}
	return p.out.cmds
}

// discardsEarly reports whether a former member gets no grace period: it was moved, or its store is drained or has no room
// for other replicas. After a forced start, it may have the only copies of writes. If these were given up, the operator has
// released them by now.
func (p *planner) discardsEarly(c *Chain, f Former) bool {
	if p.st.Losses.Predates(c.Config.Chain, f.Replica) {
		return true
	}
	return (f.Moved || p.st.stores().isDraining(f.Replica.Store) || !p.cluster.store(f.Replica.Store).room.hasSpare()) && !p.st.losses().wasForced(c)
}

// discarded returns the replicas that the log has discarded.
func (c *Chain) discarded() (out []chain.ReplicaID) {
	for _, f := range c.Former {
		if f.Discarded {
			out = append(out, f.Replica)
		}
	}
	return out
}
