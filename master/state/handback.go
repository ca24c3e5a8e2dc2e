package state

import (
	"fmt"

	"catena/chain"
)

// If a tail is removed while it holds a lease, its chain waits until the lease expires. So before a planned
// removal, the tail hands its lease back.
//
// Invariant: the hand-back ends all reads in the epoch, so the planner then removes the tail even if the reason
// for the removal no longer applies.

// AskHandBack asks the tail of an index chain to hand back its lease. It starts no new epoch.
type AskHandBack struct {
	Chain  chain.ChainID `json:"chain"`
	Expect chain.Epoch   `json:"expect"`
}

func (st *State) askHandBack(c *AskHandBack) error {
	old := st.Chain(c.Chain)
	if old == nil {
		return fmt.Errorf("chain %d is not known", c.Chain)
	}
	if c.Expect != old.Config.Epoch {
		return fmt.Errorf("chain %d is at epoch %s, not %s", c.Chain, old.Config.Epoch, c.Expect)
	}
	if _, err := st.derive(old, removalOfTail(old)); err != nil {
		return fmt.Errorf("chain %d could not remove its tail: %w", c.Chain, err)
	}
	next := old.clone()
	next.HandBack = true
	st.Chains[st.chains().index(c.Chain)] = next
	return nil
}

func removalOfTail(c *Chain) *ChangeChain {
	return &ChangeChain{Kind: ChangeRemove, Replicas: []chain.ReplicaID{c.Config.Tail()}, Choice: true, Reason: "it has handed back its lease"}
}

// needsHandBack reports whether a change is the planned removal of a tail that has not yet been asked to hand back its lease.
func (rp *repairer) needsHandBack(c *Chain, ch *ChangeChain) bool {
	removesTail := ch.Kind == ChangeRemove && ch.Choice && ch.Replicas[0] == c.Config.Tail()
	return removesTail && c.Config.Kind == chain.KindIndex && !c.HandBack && rp.st.Feature >= chain.FeatureGrowth
}

// removeHandedBack removes a tail that has handed back its lease.
func (rp *repairer) removeHandedBack(c *Chain) *ChangeChain {
	if !c.HandBack || !rp.reports.HasHandedBack(&c.Config) || rp.members.hasMemberDown(c) {
		return nil
	}
	return removalOfTail(c)
}
