package state

import (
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
	case st.chains().hasSiblingOn(n, r.Store):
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

// IsRebuilding reports whether a position is decoding its shards.
func (c *Chain) IsRebuilding() bool {
	const afterFirstMember = 2 // a new position is pending too
	return c.isCoded() && c.Pending && c.Next > afterFirstMember
}

// IsNewPosition reports whether a position still waits with its first member. Its group has then never taken a write.
func (c *Chain) IsNewPosition() bool { return c.isCoded() && c.Pending && !c.IsRebuilding() }

// planRebuilds plans at most one rebuild for each group, because it changes the epochs of all positions. The groups with the
// fewest complete positions to spare choose their stores first.
func (cp *copyPlanner) planRebuilds() {
	var bySpare [chain.MaxParityShards][]*chainView
	for _, c := range cp.cluster.unsteady {
		if c.isCoded() {
			spare := max(cp.members.completeSiblings(c.Chain)-int(c.Config.Shard.Code.K), 0)
			bySpare[spare] = append(bySpare[spare], c)
		}
	}
	for _, c := range slices.Concat(bySpare[:]...) {
		if cp.placed >= maxPlaced || cp.out.changesGroup(c) {
			continue
		}
		if s, why := cp.nextRebuild(c); s != nil {
			cp.planRebuild(c, s, why)
		}
	}
}

// nextRebuild returns the store on which a position should restart now, and the reason. The store is nil if there is none.
func (cp *copyPlanner) nextRebuild(c *chainView) (*storeView, string) {
	if c.IsRebuilding() && cp.st.Feature >= chain.FeatureRepair {
		if s := cp.chooser.returningStore(c, c.Config.Head()); s != nil {
			return s, "its old store is back, and has less left to decode"
		}
	}
	if why := cp.whyRebuild(c.Chain); why != "" {
		return cp.chooser.rebuildTarget(c), why
	}
	return nil, ""
}

func (cp *copyPlanner) planRebuild(c *chainView, s *storeView, why string) {
	r, mayReturn := c.joiner(s.ID), cp.st.Feature >= chain.FeatureRepair
	if !mayReturn || cp.members.isVoid(c.Chain, r) {
		r.Incarnation = c.Next
	}
	isBad := func(m chain.ReplicaID) bool {
		return cp.reports.IsDiverged(&c.Config, m) || cp.members.isDamaged(c.Chain, m)
	}
	s.usage.Add(&c.weight, 1)
	cp.copyLimiter.countRebuild(c, r)
	cp.space.reserve(c, r)
	cp.placed++
	cp.out.change(c.Chain, ChangeChain{Kind: ChangeRebuild, Replicas: []chain.ReplicaID{r}, Void: mayReturn && slices.ContainsFunc(c.Config.Serving, isBad), Reason: why})
}

// whyRebuild returns why a position needs an empty member now, or "" if it does not. While its member may still have the
// shards, the position keeps it unless the siblings can replace them.
func (cp *copyPlanner) whyRebuild(c *Chain) string {
	r := c.Config.Head()
	switch {
	case slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool { return cp.members.works(c, r) && cp.members.whyUnsound(c, r) == "" }):
		return ""
	case cp.members.awaitsLostSiblings(c):
		return ""
	case cp.reports.IsDiverged(&c.Config, r):
		return "its shards are lost: " + cp.reports.WhyDiverged(&c.Config, r)
	case cp.obs.IsReplaced(cp.st.Store(r.Store)), cp.st.losses().isGivenUp(c) && !cp.members.works(c, r):
		return cp.members.whyDown(r.Store)
	case cp.members.completeSiblings(c) < int(c.Config.Shard.Code.K) && !cp.st.chains().isUnused(c):
		return ""
	case cp.members.works(c, r):
		return cp.members.whyUnsound(c, r)
	case cp.waits.isAwaited(c, r):
		return ""
	}
	return cp.members.whyDown(r.Store)
}

// coverLostPositions completes the groups of restored masters. A position that no node knows gets a member that does not
// exist, so that it is rebuilt. All groups begin a generation that no earlier master has used.
func (st *State) coverLostPositions() {
	for _, c := range st.chains().where((*Chain).isCoded) {
		c.Config.Shard.Generation = st.firstID() // not shared yet
		for _, id := range c.Config.Siblings() {
			if st.Chain(id) != nil {
				continue
			}
			nowhere := &Store{Store: chain.Store{ID: chain.StoreID{0: 0xff, 15: byte(id - c.Config.Group())}, State: chain.StoreReplaced}, Incarnation: 1}
			if st.Store(nowhere.ID) == nil {
				st.Stores = append(st.Stores, nowhere)
			}
			lost := newChain(id, chain.KindCoded, st.FactorOf(chain.KindCoded), []chain.StoreID{nowhere.ID})
			lost.Config.Epoch, lost.Config.Shard, lost.Next, lost.Started = c.Config.Epoch, c.Config.Shard, st.firstID(), true
			lost.Config.Shard.Number = uint8(id - c.Config.Group())
			at := slices.IndexFunc(append(st.Chains, lost), func(o *Chain) bool { return o.Config.Chain >= id })
			st.Chains = slices.Insert(st.Chains, at, lost)
		}
	}
}
