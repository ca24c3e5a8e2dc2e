package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// This file fences and retires the groups of a code. chain/CODING.md has the rules, under "Leaving a code".

// leave begins to leave a code that is in use. Its positions start a new epoch, so that they refuse gateways with an older map.
func (st *State) leave(code chain.Code) {
	st.Coding.Leaving = append(slices.Clone(st.Coding.Leaving), code)
	st.renewFence()
	for i, c := range st.Chains {
		if c.Config.Shard.Code == code {
			next := c.clone()
			next.Config.Prev, next.Config.Epoch = c.Config.Epoch, c.Config.Epoch.Next()
			st.Chains[i] = next
		}
	}
}

// renewFence makes the log refuse all commands that CheckFence has returned so far. Restored masters have higher versions than all before.
func (st *State) renewFence() {
	if len(st.Coding.Leaving) > 0 {
		st.Coding.Fence = max(st.Coding.Fence+1, st.Version)
	}
}

// RetireCode deletes the groups of a code that is being left. Its sender has proved that no row names them, or ever will.
type RetireCode struct {
	Code chain.Code `json:"code"`
	// Fence is chain.Coding.Fence from before the proof. The command is refused if that has changed.
	Fence uint64 `json:"fence"`
}

// CheckFence returns the command that retires a code, if its fence is in force: each write or clone that begins from now on fails.
func (st *State) CheckFence(code chain.Code, obs Observed) (RetireCode, error) {
	if !st.Coding.IsLeaving(code) {
		return RetireCode{}, errNotLeaving(code)
	}
	for _, first := range st.Groups(code) {
		if !isFenced(first, st.chains(), st.losses(), obs.Sizes) {
			return RetireCode{}, fmt.Errorf("no position of coding group %d has confirmed that it refuses new chunks", first.Config.Chain)
		}
	}
	return RetireCode{Code: code, Fence: st.Coding.Fence}, nil
}

// isFenced reports whether no write can succeed in a group of a leaving code. A write needs all positions, so one that refuses suffices.
// A pending one does not, because a gateway may still use the member before it. One that cannot compare its shards does.
func isFenced(first *Chain, chains chainList, losses lossRecords, sizes map[chain.ChainID]int64) bool {
	return chains.isUnused(first) || slices.ContainsFunc(append(chains.siblings(first), first), func(c *Chain) bool {
		_, hasNewestEpoch := sizes[c.Config.Chain]
		return losses.isGivenUp(c) || !c.Pending && hasNewestEpoch
	})
}

func errNotLeaving(code chain.Code) error {
	return fmt.Errorf("the cluster is not leaving the code %s", code)
}

// LossKeepsCode reports whether a code cannot be retired before ReleaseLosses. Lost disks may have its shards, or rows that name them.
func (st *State) LossKeepsCode(code chain.Code) bool {
	return st.Losses.KeepsAnyChunks() || slices.ContainsFunc(st.Losses, func(l chain.Loss) bool {
		c := st.Chain(l.Chain)
		return !l.Released && c != nil && c.Config.Shard.Code == code
	})
}

func (st *State) retireCode(c *RetireCode) error {
	switch {
	case !st.Coding.IsLeaving(c.Code):
		return errNotLeaving(c.Code)
	case c.Fence != st.Coding.Fence:
		return fmt.Errorf("objects may have been given the code %s since they were counted", c.Code)
	case st.LossKeepsCode(c.Code):
		return fmt.Errorf("the code %s stays until `catena lost release`, because the objects that were given up may need its shards", c.Code)
	}
	var groups []chain.ChainRange
	for _, first := range st.Groups(c.Code) {
		id := first.Config.Chain
		groups = append(groups, chain.ChainRange{First: id, Last: id + chain.ChainID(c.Code.Width()) - 1})
	}
	st.Coding.Codes, st.Coding.Leaving = withoutCode(st.Coding.Codes, c.Code), withoutCode(st.Coding.Leaving, c.Code)
	st.Coding.Retired = st.Coding.Retired.With(groups...)
	st.dropRetired()
	return nil
}

// withoutCode returns a copy of a list without a code. It is nil if no code is left.
func withoutCode(codes []chain.Code, code chain.Code) []chain.Code {
	return append([]chain.Code(nil), slices.DeleteFunc(slices.Clone(codes), func(o chain.Code) bool { return o == code })...)
}

// dropRetired deletes the retired chains. Their losses stay on record, but no longer wait for positions.
func (st *State) dropRetired() {
	retired := st.Coding.Retired
	st.Chains = st.chains().where(func(c *Chain) bool { return !retired.Has(c.Config.Chain) })
	st.Losses = slices.Clone(st.Losses)
	for i, l := range st.Losses {
		if retired.Has(l.Chain) {
			st.Losses[i].Positions = nil
		}
	}
}

// ApplyRetirements updates a backup that is older than a retirement. known has the settings that a single process has last seen.
// Such a process stores no map, and its stores have deleted the groups, which would otherwise count as lost.
func (st *State) ApplyRetirements(known chain.Coding) {
	if slices.Equal(st.Coding.Retired.With(known.Retired...), st.Coding.Retired) {
		return
	}
	st.Coding, st.Feature = known, max(st.Feature, chain.FeatureLayouts)
	st.dropRetired()
}
