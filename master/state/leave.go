package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// This file fences and retires the groups of a code. chain/CODING.md has the rules, under "Leaving a code".

// setLeaving replaces the codes that are being left. The positions of one that was in use start a new epoch, so that they
// refuse gateways with an older map.
func (st *State) setLeaving(codes []chain.Code) {
	fenced := slices.DeleteFunc(slices.Clone(codes), st.Coding.IsLeaving)
	st.Coding.Leaving = append([]chain.Code(nil), codes...)
	if len(fenced) > 0 {
		st.Coding.Fence = max(st.Coding.Fence+1, st.Version) // restored masters have higher versions than all before
	}
	for i, c := range st.Chains {
		if slices.Contains(fenced, c.Config.Shard.Code) {
			next := c.clone()
			next.Config.Prev, next.Config.Epoch = c.Config.Epoch, c.Config.Epoch.Next()
			st.Chains[i] = next
		}
	}
}

// RetireCode deletes the groups of a code that is being left. Its sender has proved that no row names them, or ever will.
type RetireCode struct {
	Code chain.Code `json:"code"`
	// Fence is chain.Coding.Fence from before the proof. The command is refused if that has changed.
	Fence uint64 `json:"fence"`
}

// CheckFence returns the command that retires a code, if its fence is in force: each write or clone that begins from now on fails.
func (st *State) CheckFence(code chain.Code, by Confirm) (RetireCode, error) {
	if !st.Coding.IsLeaving(code) {
		return RetireCode{}, errNotLeaving(code)
	}
	for _, first := range st.Groups(code) {
		if !st.isFenced(first, by) {
			return RetireCode{}, fmt.Errorf("no position of coding group %d has confirmed that it refuses new chunks", first.Config.Chain)
		}
	}
	return RetireCode{Code: code, Fence: st.Coding.Fence}, nil
}

// isFenced reports whether no write can succeed in a group of a leaving code. A write needs all positions, so one that refuses suffices.
// A pending one does not, because a gateway may still use the member before it.
func (st *State) isFenced(first *Chain, by Confirm) bool {
	return st.isUnused(first) || slices.ContainsFunc(append(st.Siblings(first), first), func(c *Chain) bool {
		return st.isGivenUp(c) || !c.Pending && by.confirms(c)
	})
}

func errNotLeaving(code chain.Code) error {
	return fmt.Errorf("the cluster is not leaving the code %s", code)
}

func (st *State) retireCode(c *RetireCode) error {
	switch {
	case !st.Coding.IsLeaving(c.Code):
		return errNotLeaving(c.Code)
	case c.Fence != st.Coding.Fence:
		return fmt.Errorf("the code %s may have been in use since its objects were counted", c.Code)
	}
	isIt := func(code chain.Code) bool { return code == c.Code }
	st.RetiredUpTo = max(st.RetiredUpTo, st.lastChain())
	st.Chains = st.chainsWhere(func(o *Chain) bool { return o.Config.Shard.Code != c.Code })
	st.Coding.Codes = slices.DeleteFunc(slices.Clone(st.Coding.Codes), isIt)
	st.Coding.Leaving = slices.DeleteFunc(slices.Clone(st.Coding.Leaving), isIt)
	return nil
}
