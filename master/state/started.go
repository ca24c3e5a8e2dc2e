package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// The members of a new chain begin empty. A store cannot tell by itself whether it never had its replica or has lost
// it, so the log records that they have all run. From then on, only a joiner may begin empty.

// MarkStarted records that all members of these chains have run. It starts no new epoch.
type MarkStarted struct {
	Chains []chain.ChainID `json:"chains"`
	// Epochs has the epoch that each position among them has reported. A position is skipped in another epoch, because it may have been
	// rebuilt since. Epochs needs chain.FeatureCoding.
	Epochs map[chain.ChainID]chain.Epoch `json:"epochs,omitempty"`
}

// Started returns the command that marks the chains whose members have all persisted an epoch; nil if there is none. A position
// must report its newest epoch: only the head compares its shards, and it may not have been the head in an earlier one.
func Started(st *State, by Confirm) []Command {
	var mark MarkStarted
	for _, c := range st.Chains {
		hasNotRun := func(r chain.ReplicaID) bool { return by.Installed(c.Config.Chain, r).IsZero() }
		if c.Started || slices.ContainsFunc(c.Config.Serving, hasNotRun) || c.isCoded() && !by.confirms(c) {
			continue
		}
		mark.Chains = append(mark.Chains, c.Config.Chain)
		if c.isCoded() {
			put(&mark.Epochs, c.Config.Chain, c.Config.Epoch)
		}
	}
	if st.Feature < chain.FeatureStarted || len(mark.Chains) == 0 {
		return nil
	}
	out := newBatch(st)
	out.emit(Command{Started: &mark})
	return out.cmds
}

func (st *State) markStarted(c *MarkStarted) error {
	if st.Feature < chain.FeatureStarted {
		return fmt.Errorf("needs feature level %d", chain.FeatureStarted)
	}
	if i := slices.IndexFunc(c.Chains, func(id chain.ChainID) bool { return st.Chain(id) == nil }); i >= 0 {
		return fmt.Errorf("chain %d is not known", c.Chains[i])
	}
	for _, id := range c.Chains {
		next := st.Chain(id).clone()
		if e, ok := c.Epochs[id]; ok && e != next.Config.Epoch {
			continue
		}
		if next.IsRebuilding() {
			next.Unfilled = slices.DeleteFunc(next.Unfilled, func(r chain.ReplicaID) bool { return r == next.Config.Head() })
		}
		next.Started, next.Pending = true, false
		st.losses().endGiveUp(next)
		st.Chains[st.chains().index(id)] = next
	}
	return nil
}
