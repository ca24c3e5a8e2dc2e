package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// lossRecords is the part of a State that records which writes were given up: by a forced start, or with a whole chain.
// Its methods change that State.
//
// Invariant: clones of a State share the list of losses, so each change copies it first.
type lossRecords struct {
	forced []Forced
	losses *chain.Losses
}

func (st *State) losses() lossRecords { return lossRecords{forced: st.Forced, losses: &st.Losses} }

func (lr lossRecords) wasForced(c *Chain) bool {
	return slices.ContainsFunc(lr.forced, func(f Forced) bool { return f.Chain == c.Config.Chain })
}

// givenUpReplica returns the replica on a store for which GivenUpOn counts a chain.
func (lr lossRecords) givenUpReplica(c *Chain, id chain.StoreID) (chain.ReplicaID, bool) {
	f, ok := c.former(id)
	if !ok || !f.Void || f.Discarded {
		return f.Replica, false
	}
	return f.Replica, lr.losses.KeepsReplica(&c.Config, f.Replica) || lr.wasForced(c) && !lr.losses.Releases(&c.Config, f.Replica)
}

// rejoinedAfterForce reports whether a join of r comes from the log of the first release. That release ran at level 0 and let the
// replicas that a forced start had given up join with their rows. No later planner proposes that, but the replay must accept it:
// the replicas have the epochs that followed.
func (lr lossRecords) rejoinedAfterForce(c *Chain, r chain.ReplicaID, feature uint32) bool {
	f, was := c.former(r.Store)
	return feature == 0 && lr.wasForced(c) && was && f.Replica == r
}

// isGivenUp reports whether a position's shards were given up, and it has not been complete since.
func (lr lossRecords) isGivenUp(c *Chain) bool {
	l := lr.losses.Of(c.Config.Group())
	return l != nil && slices.Contains(l.Positions, c.Config.Chain)
}

// endGiveUp records that a position is complete.
func (lr lossRecords) endGiveUp(c *Chain) {
	if !lr.isGivenUp(c) {
		return
	}
	*lr.losses = slices.Clone(*lr.losses)
	l := lr.losses.Of(c.Config.Group())
	l.Positions = slices.DeleteFunc(slices.Clone(l.Positions), func(id chain.ChainID) bool { return id == c.Config.Chain })
}

func (lr lossRecords) release(c *ReleaseLosses) error {
	if c.Expect != len(*lr.losses) {
		return fmt.Errorf("%d chains were given up, not %d", len(*lr.losses), c.Expect)
	}
	*lr.losses = slices.Clone(*lr.losses)
	for i := range *lr.losses {
		(*lr.losses)[i].Released = true
	}
	return nil
}
