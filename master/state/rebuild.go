package state

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"catena/chain"
)

// A position whose only member is lost restarts with an empty one, which decodes its shards from the siblings. The position is
// pending until that is done.
//
// Invariant: a rebuild starts a new generation and a new epoch at all positions, in one command. A sibling in that epoch refuses
// writers that still use the old member. So its list has every chunk that was acknowledged without the new one.

// rebuild replaces the members of a position with an empty one. The old ones keep their shards as former members.
func (n *Chain) rebuild(st *State, c *ChangeChain) error {
	r := c.Replicas[0]
	switch s := st.Store(r.Store); {
	case !n.isCoded():
		return errors.New("is not a position of a coding group")
	case s == nil || s.State != chain.StoreLive:
		return fmt.Errorf("store %s is not live", r.Store)
	case st.hasSiblingOn(n, r.Store):
		return fmt.Errorf("store %s has another position of the group", r.Store)
	case r.Incarnation != n.Next:
		return fmt.Errorf("%s would have to be incarnation %d", r, n.Next)
	}
	n.startFrom(r)
	for i := range n.Former {
		n.Former[i].Void = true // the position takes writes without it
	}
	n.Next++
	n.Config.Shard.Generation++
	n.Started, n.Pending = false, true
	return nil
}

// fenceSiblings starts the generation of a rebuilt position at the other positions of its group.
func (st *State) fenceSiblings(c *Chain) {
	for _, s := range st.Siblings(c) {
		next := s.clone()
		next.Config.Prev, next.Config.Epoch = s.Config.Epoch, s.Config.Epoch.Next()
		next.Config.Shard.Generation = c.Config.Shard.Generation
		st.Chains[st.chainIndex(s.Config.Chain)] = next
	}
}

// IsRebuilding reports whether a position is decoding its shards.
func (c *Chain) IsRebuilding() bool {
	const afterFirstMember = 2 // a new position is pending too
	return c.isCoded() && c.Pending && c.Next > afterFirstMember
}

// withFinalSizes returns the observations with the size that each rebuilding position will have: that of its largest sibling.
// Its store then looks as full as it will be, so moves need not wait for a rebuild, which may never end.
func (o Observed) withFinalSizes(st *State) Observed {
	if !slices.ContainsFunc(st.Chains, (*Chain).IsRebuilding) {
		return o
	}
	rebuilding := st.chainsWhere((*Chain).IsRebuilding)
	raise := func(sizes map[chain.ChainID]int64) map[chain.ChainID]int64 {
		out := maps.Clone(sizes)
		for _, c := range rebuilding {
			for _, id := range c.Config.Siblings() {
				if sizes[id] > out[c.Config.Chain] {
					out[c.Config.Chain] = sizes[id]
				}
			}
		}
		return out
	}
	o.Estimates, o.Weights = raise(o.Estimates), raise(o.Weights)
	return o
}

// planRebuilds plans at most one rebuild for each group, because it changes the epochs of all positions.
func (p *planner) planRebuilds() {
	for _, c := range p.st.Chains {
		if !c.isCoded() || p.hasChanged(c) {
			continue
		}
		why := p.whyRebuild(c)
		if why == "" {
			continue
		}
		if s := p.rebuildTarget(c); s != nil {
			p.usage.add(c, s.ID, 1)
			p.room.joining[s.ID] += p.obs.Estimates[c.Config.Chain]
			p.change(c, ChangeChain{Kind: ChangeRebuild, Replicas: []chain.ReplicaID{{Store: s.ID, Incarnation: c.Next}}, Reason: why})
		}
	}
}

// hasChanged reports whether there is already a command for a chain or for one of its siblings. Each command for a position is
// planned as if the others stayed where they are.
func (p *planner) hasChanged(c *Chain) bool {
	return p.changed[c.Config.Chain] || slices.ContainsFunc(c.Config.Siblings(), func(id chain.ChainID) bool { return p.changed[id] })
}

// whyRebuild returns why a position needs an empty member now, or "" if it does not. While its member may still have the
// shards, the position keeps it unless the siblings can replace them.
func (p *planner) whyRebuild(c *Chain) string {
	r := c.Config.Head()
	switch {
	case slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool { return p.works(c, r) && p.whyUnsound(c, r) == "" }):
		return ""
	case p.isDiverged(c, r):
		return "its shards are lost: " + p.whyDiverged(c, r)
	case p.obs.IsReplaced(p.st.Store(r.Store)):
		return p.whyDown(r.Store)
	case p.completeSiblings(c) < int(c.Config.Shard.Code.K) && !p.st.isUnused(c):
		return ""
	case p.works(c, r):
		return p.whyUnsound(c, r)
	case p.isAwaited(c, r):
		return ""
	}
	return p.whyDown(r.Store)
}

// whyUnsound returns why an empty member should replace one that works, or "" if it should not. A damaged member stays until
// K siblings are intact, because damaged siblings may be unable to restore its shards.
func (p *planner) whyUnsound(c *Chain, r chain.ReplicaID) string {
	isUnfit := func(s *Chain) bool { return s.Pending || !p.hasIntact(s) }
	switch {
	case c.isSuspect(r):
		return "its store failed"
	case p.isStillDamaged(c, r) && len(slices.DeleteFunc(p.st.Siblings(c), isUnfit)) >= int(c.Config.Shard.Code.K):
		return p.whyDamaged(c, r)
	case c.IsRebuilding() && p.obs.Stores[r.Store].Full:
		return "its store is full"
	}
	return ""
}

// isUnused reports whether a position's group has never taken a write, because one of its first members has not started. Its
// positions wait for each other's lists, so one absent member would keep them pending indefinitely.
func (st *State) isUnused(c *Chain) bool {
	return slices.ContainsFunc(append(st.Siblings(c), c), func(s *Chain) bool { return s.Pending && !s.IsRebuilding() })
}

// completeSiblings returns the number of other positions that work and are not pending.
func (p *planner) completeSiblings(c *Chain) (n int) {
	for _, s := range p.st.Siblings(c) {
		n += oneIf(!s.Pending && p.hasWorkingMember(s))
	}
	return n
}

// rebuildTarget returns the store for the empty member of a position, or nil if none can take it.
func (p *planner) rebuildTarget(c *Chain) *Store {
	cands := p.rebuildTargets(c)
	if spare := slices.DeleteFunc(slices.Clone(cands), func(s *Store) bool { return p.isReservedForSibling(c, s) }); len(spare) > 0 {
		cands = spare
	}
	return p.choose(c, cands, p.st.siblingStores(c))
}

// rebuildTargets returns the stores that can take the empty member of a position.
func (p *planner) rebuildTargets(c *Chain) []*Store {
	return slices.DeleteFunc(p.rebuildCandidates(c), func(s *Store) bool { return !p.fitsGroup(c, s) })
}

// rebuildCandidates is like rebuildTargets, but ignores failure domains.
func (p *planner) rebuildCandidates(c *Chain) []*Store {
	return slices.DeleteFunc(slices.Clone(p.st.Stores), func(s *Store) bool {
		return !p.obs.canJoin(p.st, s.ID) || p.failing[s.ID] || p.st.hasSiblingOn(c, s.ID) || !p.room.mayHold(&p.obs, c, s)
	})
}

// isReservedForSibling reports whether a store is one of the last targets of a lost sibling. The limit on failure domains may keep
// that sibling from the store that a move frees.
func (p *planner) isReservedForSibling(c *Chain, s *Store) bool {
	lost := slices.DeleteFunc(p.st.Siblings(c), p.hasWorkingMember)
	return slices.ContainsFunc(lost, func(o *Chain) bool {
		targets := p.rebuildTargets(o)
		return slices.Contains(targets, s) && p.countPlaces(o, targets) <= len(lost)
	})
}

// mustYieldToSibling reports whether a position may not move to a store, because the rebuild of a sibling needs it.
func (p *planner) mustYieldToSibling(c *Chain, s *Store) bool {
	return p.isReservedForSibling(c, s) && !p.outranksRebuilds(c)
}

// outranksRebuilds reports whether a position may take a store that is reserved for a sibling. That holds during a drain while
// the group is unreadable, because no rebuild can start, and nothing could replace the position's shards.
func (p *planner) outranksRebuilds(c *Chain) bool {
	return !p.st.Store(c.Config.Head().Store).Stays() && p.completeSiblings(c)+1 < int(c.Config.Shard.Code.K)
}

// waitReasonCoded describes what a position is waiting for. It is empty if the reasons for other chains apply.
func (p *planner) waitReasonCoded(c *Chain) string {
	if !c.isCoded() {
		return ""
	}
	r, k := c.Config.Head(), int(c.Config.Shard.Code.K)
	works, unsound, complete := p.hasWorkingMember(c), p.whyUnsound(c, r), p.completeSiblings(c)
	switch {
	case works && !c.IsRebuilding() && unsound == "":
		if p.obs.LackChunks[c.Config.Chain] && len(c.Config.Syncing) == 0 {
			return "it is comparing its shards with the other positions, and decodes any that it lacks"
		}
		return ""
	case complete < k && works && !c.IsRebuilding():
		return fmt.Sprintf("its store has had an I/O error, but serves; it is rebuilt once %d other positions of its group are complete", k)
	case complete < k:
		return fmt.Sprintf("only %d other positions of its group are complete, and %d are needed to read its objects. Bring back a lost store", complete, k)
	case works && unsound != "" && p.rebuildTarget(c) == nil:
		return unsound + "; " + cmp.Or(p.whyCrowded(c, p.rebuildCandidates(c)), "no other store can take its shards: make room, or add a store")
	case works && c.IsRebuilding():
		return fmt.Sprintf("%s is decoding its shards from the other positions", r)
	case p.rebuildTarget(c) == nil:
		return cmp.Or(p.whyCrowded(c, p.rebuildCandidates(c)),
			"its shards need a store with room and without another position of its group: bring back or replace the lost store, or add one")
	}
	return fmt.Sprintf("its store is absent without an I/O error; after %d s its shards are decoded elsewhere", p.obs.Limits.ReplaceAfter/chain.Second)
}

// canDecode reports whether a chain is a position whose group has K complete positions that serve.
func (st *State) canDecode(c *Chain, by Confirm) bool {
	complete := 0
	for _, s := range append(st.Siblings(c), c) {
		complete += oneIf(!s.IsRebuilding() && !s.Down(by))
	}
	return c.isCoded() && complete >= int(c.Config.Shard.Code.K)
}

// canDecodeWithout is like canDecode, but also treats the given store as lost.
func (st *State) canDecodeWithout(c *Chain, id chain.StoreID, by Confirm) bool {
	without := by
	without.Down = func(s chain.StoreID) bool { return s == id || by.Down(s) }
	return st.canDecode(c, without)
}

// coverLostPositions completes the groups of restored masters. A position that no node knows gets a member that does not
// exist, so that it is rebuilt. All groups begin a generation that no earlier master has used.
func (st *State) coverLostPositions() {
	for _, c := range st.chainsWhere((*Chain).isCoded) {
		c.Config.Shard.Generation = st.firstID() // not shared yet
		for _, id := range c.Config.Siblings() {
			if st.Chain(id) != nil {
				continue
			}
			nowhere := &Store{Store: chain.Store{ID: chain.StoreID{0: 0xff, 15: byte(id - c.Config.Group())}, State: chain.StoreReplaced}, Incarnation: 1}
			if st.Store(nowhere.ID) == nil {
				st.Stores = append(st.Stores, nowhere)
			}
			lost := st.newChain(id, chain.KindCoded, []chain.StoreID{nowhere.ID})
			lost.Config.Epoch, lost.Config.Shard, lost.Next, lost.Started = c.Config.Epoch, c.Config.Shard, st.firstID(), true
			lost.Config.Shard.Number = uint8(id - c.Config.Group())
			at := slices.IndexFunc(append(st.Chains, lost), func(o *Chain) bool { return o.Config.Chain >= id })
			st.Chains = slices.Insert(st.Chains, at, lost)
		}
	}
}
