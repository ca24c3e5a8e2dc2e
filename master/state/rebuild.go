package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// A position whose only member is lost restarts with an empty one, which decodes its shards from the siblings. The position is
// pending until that is done.
//
// Invariant: a rebuild starts a new generation and a new epoch at all positions, in one command. A sibling in that epoch refuses
// writers that still use the old member. So its list has every chunk that was acknowledged without the new one.

// rebuild replaces the members of a position with an empty one or, with chain.FeatureRepair, with a former one. That one is pending too,
// because the position may have taken writes without it. The old ones keep their shards as former members.
func (n *Chain) rebuild(st *State, c *ChangeChain) error {
	r, mayReturn := c.Replicas[0], st.Feature >= chain.FeatureRepair
	switch s := st.Store(r.Store); {
	case !n.isCoded():
		return errors.New("is not a position of a coding group")
	case s == nil || s.State != chain.StoreLive:
		return fmt.Errorf("store %s is not live", r.Store)
	case st.hasSiblingOn(n, r.Store):
		return fmt.Errorf("store %s has another position of the group", r.Store)
	case r.Incarnation != n.Next && (!mayReturn || r != n.joiner(r.Store)):
		return fmt.Errorf("%s would have to be incarnation %d", r, n.Next)
	}
	old := n.Config.Serving
	n.startFrom(r)
	for i, f := range n.Former {
		n.Former[i].Void = f.Void || !mayReturn || c.Void && slices.Contains(old, f.Replica)
	}
	if r.Incarnation == n.Next {
		n.Next++
		if mayReturn {
			n.Unfilled = append(n.Unfilled, r)
		}
	}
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

// planRebuilds plans at most one rebuild for each group, because it changes the epochs of all positions. The groups with the
// fewest complete positions to spare choose their stores first.
func (p *planner) planRebuilds() {
	var bySpare [chain.MaxParityShards][]*chainView
	for _, c := range p.unsteady {
		if c.isCoded() {
			spare := max(p.completeSiblings(c.Chain)-int(c.Config.Shard.Code.K), 0)
			bySpare[spare] = append(bySpare[spare], c)
		}
	}
	for _, c := range slices.Concat(bySpare[:]...) {
		if p.placed >= maxPlaced || p.hasChanged(c) {
			continue
		}
		if s, why := p.nextRebuild(c); s != nil {
			p.planRebuild(c, s, why)
		}
	}
}

// nextRebuild returns the store on which a position should restart now, and the reason. The store is nil if there is none.
func (p *planner) nextRebuild(c *chainView) (*storeView, string) {
	if c.IsRebuilding() && p.st.Feature >= chain.FeatureRepair {
		if s := p.returner(c, c.Config.Head()); s != nil {
			return s, "its old store is back, and has less left to decode"
		}
	}
	if why := p.whyRebuild(c.Chain); why != "" {
		return p.rebuildTarget(c), why
	}
	return nil, ""
}

func (p *planner) planRebuild(c *chainView, s *storeView, why string) {
	r, mayReturn := c.joiner(s.ID), p.st.Feature >= chain.FeatureRepair
	if !mayReturn || p.isVoid(c.Chain, r) {
		r.Incarnation = c.Next
	}
	isBad := func(m chain.ReplicaID) bool { return p.isDiverged(c.Chain, m) || p.isDamaged(c.Chain, m) }
	s.usage.add(&c.weight, 1)
	s.copies.backlog += p.leftToCopy(c, r)
	p.reserve(c, r)
	p.placed++
	p.change(c.Chain, ChangeChain{Kind: ChangeRebuild, Replicas: []chain.ReplicaID{r}, Void: mayReturn && slices.ContainsFunc(c.Config.Serving, isBad), Reason: why})
}

// hasChanged reports whether there is already a command for a chain or for one of its siblings. Each command for a position is
// planned as if the others stayed where they are.
func (p *planner) hasChanged(c *chainView) bool {
	found := p.changed[c.Config.Chain]
	for o := range c.siblings {
		found = found || p.changed[o.Config.Chain]
	}
	return found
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
	case p.obs.IsReplaced(p.st.Store(r.Store)), p.st.isGivenUp(c) && !p.works(c, r):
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
func (p *planner) rebuildTarget(c *chainView) *storeView {
	cands := p.rebuildTargets(c)
	if spare := slices.DeleteFunc(slices.Clone(cands), func(s *storeView) bool { return slices.Contains(p.reservedForSiblings(c), s) }); len(spare) > 0 {
		cands = spare
	}
	return p.choose(c, cands, c.appendOthers(nil, nil))
}

// rebuildTargets returns the stores that can take the empty member of a position.
func (p *planner) rebuildTargets(c *chainView) []*storeView {
	return p.storesWhere(func(s *storeView) bool { return p.mayRebuildOn(c, s) && c.fitsGroup(s) })
}

func (p *planner) mayRebuildOn(c *chainView, s *storeView) bool {
	return s.isReadyFor(c) && !s.health.Full && p.mayHold(c, s)
}

// rebuildCandidates is like rebuildTargets, but ignores failure domains.
func (p *planner) rebuildCandidates(c *chainView) []*storeView {
	return p.storesWhere(func(s *storeView) bool { return p.mayRebuildOn(c, s) && !c.hasSiblingOn(s) })
}

// reservedForSiblings returns the last targets of the lost siblings of a position. The limit on failure domains may keep
// such a sibling from the store that a move frees.
func (p *planner) reservedForSiblings(c *chainView) []*storeView {
	out, known := p.reserved[c]
	if known {
		return out
	}
	lost := slices.DeleteFunc(slices.Collect(c.siblings), func(o *chainView) bool { return p.hasWorkingMember(o.Chain) })
	for _, o := range lost {
		if targets := p.rebuildTargets(o); p.countPlaces(o, targets) <= len(lost) {
			out = append(out, targets...)
		}
	}
	put(&p.reserved, c, out)
	return out
}

// mustYieldToSibling reports whether a position may not move to a store, because the rebuild of a sibling needs it.
func (p *planner) mustYieldToSibling(c *chainView, s *storeView) bool {
	return c.isCoded() && slices.Contains(p.reservedForSiblings(c), s) && !p.outranksRebuilds(c.Chain)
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
	v, r, k := p.view(c), c.Config.Head(), int(c.Config.Shard.Code.K)
	works, unsound, complete := p.hasWorkingMember(c), p.whyUnsound(c, r), p.completeSiblings(c)
	switch {
	case works && !c.IsRebuilding() && unsound == "":
		if p.obs.LackChunks[c.Config.Chain] && len(c.Config.Syncing) == 0 {
			return "it is comparing its shards with the other positions, and decodes any that it lacks"
		}
		return ""
	case complete < k && works && !c.IsRebuilding():
		return fmt.Sprintf("its store has had an I/O error, but serves; it is rebuilt once %d other positions of its group are complete", k)
	case complete < k && !p.st.isGivenUp(c):
		return fmt.Sprintf("only %d other positions of its group are complete, and %d are needed to read its objects. Bring back a lost store. "+
			"If they are lost for good, so are these objects. %s", complete, k, acceptAdvice)
	case works && unsound != "" && p.rebuildTarget(v) == nil:
		return unsound + "; " + cmp.Or(v.whyCrowded(p.rebuildCandidates(v)), "no other store can take its shards: make room, or add a store")
	case works && c.IsRebuilding():
		return fmt.Sprintf("%s is decoding its shards from the other positions", r)
	case p.isInMaintenance(c, r):
		return waitsForMaintenance
	case p.rebuildTarget(v) == nil && p.st.Coding.IsLeaving(c.Config.Shard.Code):
		return "no other store can take its shards; it goes away with its code, once all objects are converted"
	case p.rebuildTarget(v) == nil:
		return cmp.Or(v.whyCrowded(p.rebuildCandidates(v)),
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
