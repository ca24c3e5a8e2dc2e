package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// chainList is State.Chains. Its methods change that State.
//
// Invariant: the chains are sorted by id, and a group has all its positions. Clones of a State share the records, so a change
// replaces a record with a copy.
type chainList []*Chain

func (st *State) chains() chainList { return st.Chains }

func (cl chainList) index(id chain.ChainID) int {
	i, ok := slices.BinarySearchFunc(cl, id, func(c *Chain, id chain.ChainID) int {
		return cmp.Compare(c.Config.Chain, id)
	})
	if !ok {
		return -1
	}
	return i
}

// get is State.Chain.
func (cl chainList) get(id chain.ChainID) *Chain {
	if i := cl.index(id); i >= 0 {
		return cl[i]
	}
	return nil
}

// siblings is State.Siblings.
func (cl chainList) siblings(c *Chain) (out []*Chain) {
	for _, id := range c.Config.Siblings() {
		out = append(out, cl.get(id))
	}
	return out
}

// groups is State.Groups.
func (cl chainList) groups(code chain.Code) []*Chain {
	return cl.where(func(c *Chain) bool { return c.beginsGroupOf(code) })
}

func (cl chainList) where(match func(*Chain) bool) []*Chain {
	return slices.DeleteFunc(slices.Clone(cl), func(c *Chain) bool { return !match(c) })
}

func (cl chainList) lastID() chain.ChainID {
	if len(cl) == 0 {
		return 0
	}
	return cl[len(cl)-1].Config.Chain
}

// isInUse reports whether a store stays, or has an unfinished drain. A store that is being removed does not count, so that
// an operator can repeat the order.
func (cl chainList) isInUse(s *Store) bool {
	hasMember := func(c *Chain) bool { return c.HasMember(s.ID) }
	return s.Stays() || s.Intent == chain.IntentDrain && slices.ContainsFunc(cl, hasMember)
}

// markSuspect marks all replicas on a store as suspect.
func (cl chainList) markSuspect(id chain.StoreID) {
	for i, c := range cl {
		var marks []chain.ReplicaID
		for _, r := range slices.Concat(c.Config.Serving, c.Config.Syncing, c.Config.Recoverable) {
			if r.Store == id && !c.isSuspect(r) && !slices.Contains(marks, r) {
				marks = append(marks, r)
			}
		}
		f, was := c.former(id)
		if len(marks) == 0 && !(was && !f.Void) {
			continue
		}
		next := c.clone()
		next.Suspect = append(next.Suspect, marks...)
		for j := range next.Former {
			if next.Former[j].Replica.Store == id {
				next.Former[j].Void = true
			}
		}
		cl[i] = next
	}
}

func (cl chainList) setChild(id chain.ChainID, child *chain.Tablet) {
	next := cl.get(id).clone()
	next.Child = child
	cl[cl.index(id)] = next
}

// allGroups returns the positions of each group of some codes.
func (cl chainList) allGroups(codes []chain.Code) (groups [][]*Chain) {
	for _, code := range codes {
		for _, first := range cl.groups(code) {
			groups = append(groups, append([]*Chain{first}, cl.siblings(first)...))
		}
	}
	return groups
}

// hasSiblingOn reports whether a store has a member of another position of a chain's group.
func (cl chainList) hasSiblingOn(c *Chain, id chain.StoreID) bool {
	return slices.ContainsFunc(cl.siblings(c), func(s *Chain) bool { return s.HasMember(id) })
}

// isUnused reports whether a chain is a position whose group has never taken a write, because one of its first members has not started.
// Its positions wait for each other's lists, so one absent member would keep them pending indefinitely.
func (cl chainList) isUnused(c *Chain) bool {
	return slices.ContainsFunc(append(cl.siblings(c), c), (*Chain).IsNewPosition)
}

// canDecode reports whether a chain is a position whose group has K complete positions that serve.
func (cl chainList) canDecode(c *Chain, by Confirm) bool {
	complete := 0
	for _, s := range append(cl.siblings(c), c) {
		complete += oneIf(!s.IsRebuilding() && !s.Down(by))
	}
	return c.isCoded() && complete >= int(c.Config.Shard.Code.K)
}

// canDecodeWithout is like canDecode, but also treats the given store as lost.
func (cl chainList) canDecodeWithout(c *Chain, id chain.StoreID, by Confirm) bool {
	without := by
	without.Down = func(s chain.StoreID) bool { return s == id || by.Down(s) }
	return cl.canDecode(c, without)
}

// fenceSiblings starts the generation of a rebuilt position at the other positions of its group.
func (cl chainList) fenceSiblings(c *Chain) {
	for _, s := range cl.siblings(c) {
		next := s.clone()
		next.Config.Prev, next.Config.Epoch = s.Config.Epoch, s.Config.Epoch.Next()
		next.Config.Shard.Generation = c.Config.Shard.Generation
		cl[cl.index(s.Config.Chain)] = next
	}
}

// checkGroup returns an error unless a position fits its siblings: one code, one generation, and no store with two of them.
func (cl chainList) checkGroup(c *Chain) error {
	var errs []error
	for _, id := range c.Config.Siblings() {
		s, want := cl.get(id), c.Config.Shard
		want.Number = uint8(id - c.Config.Group())
		if s == nil || s.Config.Shard != want {
			errs = append(errs, fmt.Errorf("chain %d is not a sibling of chain %d", id, c.Config.Chain))
		} else if slices.ContainsFunc(s.Config.Serving, func(r chain.ReplicaID) bool { return c.HasMember(r.Store) }) {
			errs = append(errs, fmt.Errorf("chains %d and %d are positions of one group, and share a store", id, c.Config.Chain))
		}
	}
	return errors.Join(errs...)
}
