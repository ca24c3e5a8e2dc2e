package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// Giving up a chain is a forced start from a new, empty replica. A coding group instead rebuilds its lost positions, without
// the chunks that cannot be decoded. ../LOSS.md has the rules.
//
// Invariant: a replica from before the loss of its chain never serves again, and is not deleted before ReleaseLosses.

// GiveUp gives up the data of a chain or of a coding group. It needs chain.FeatureRecovery.
type GiveUp struct {
	// Chain is the chain, or the first position of the group. The command is refused in any epoch but Expect.
	Chain  chain.ChainID `json:"chain"`
	Expect chain.Epoch   `json:"expect"`
	// Store gets the empty replica of a tablet or data chain.
	Store chain.StoreID `json:"store,omitzero"`
	// Positions has the positions of a group that lack shards.
	Positions []chain.ChainID `json:"positions,omitempty"`
	AtMs      int64           `json:"at_ms"`
	Reason    string          `json:"reason"`
}

// ReleaseLosses lets the nodes delete what they have kept for all losses. "Release" here means to stop keeping, and is no
// version of Catena. It needs chain.FeatureRecovery.
type ReleaseLosses struct {
	// Expect is the number of losses that the operator has seen.
	Expect int `json:"expect"`
}

const (
	// revsPerMs is more than the entries that a tablet commits in a millisecond. So a rev from the clock exceeds those of a
	// lost log, even if restored masters have forgotten an earlier loss. It stays exact in JSON until the year 2109.
	revsPerMs = 1 << 11
	// minLossRev and revsPerLoss keep the revs growing if the clock is wrong.
	minLossRev, revsPerLoss = 1 << 50, 1 << 40
)

func (st *State) giveUpChain(c *GiveUp) error {
	old := st.Chain(c.Chain)
	switch {
	case old == nil:
		return fmt.Errorf("chain %d is not known", c.Chain)
	case old.Config.Epoch != c.Expect:
		return fmt.Errorf("chain %d is at epoch %s, not %s", c.Chain, old.Config.Epoch, c.Expect)
	case c.Reason == "":
		return errors.New("giving up a chain needs a reason")
	}
	next, loss := st.Clone(), chain.Loss{Chain: c.Chain, Kind: old.Config.Kind, AtMs: c.AtMs}
	restart := next.restartEmpty
	if old.isCoded() {
		restart = next.restartGroup
	}
	if err := restart(c, &loss); err != nil {
		return err
	}
	next.Forced[len(next.Forced)-1].GivenUp = true
	next.Losses = append(slices.Clone(st.Losses), loss)
	*st = *next
	return nil
}

// restartEmpty forces a start from a new replica. The chain is pending, so that this replica may begin empty.
func (st *State) restartEmpty(c *GiveUp, loss *chain.Loss) error {
	if s := st.Store(c.Store); s == nil || s.State != chain.StoreLive {
		return fmt.Errorf("store %s is not live", c.Store)
	}
	n := st.Chain(c.Chain).clone()
	loss.Stores = storesWith(n.knownReplicas())
	loss.Incarnation = max(n.Next, st.firstID())
	empty := chain.ReplicaID{Store: c.Store, Incarnation: loss.Incarnation}
	n.Next, n.Started, n.Pending = loss.Incarnation+1, false, true
	n.retire(empty, false) // a forced start takes only a known replica
	if n.Config.Kind == chain.KindIndex {
		st.renewTablet(n, loss)
	}
	st.Chains[st.chains().index(c.Chain)] = n
	return st.change(&ChangeChain{Chain: c.Chain, Expect: c.Expect, Kind: ChangeForce, Replicas: []chain.ReplicaID{empty}, Reason: c.Reason})
}

// renewTablet chooses the generation and the first rev of a tablet that starts empty. A pending split goes on in the new log,
// because the lost disks may have replicas under the id of its child.
func (st *State) renewTablet(c *Chain, loss *chain.Loss) {
	loss.Rev = max(uint64(max(loss.AtMs, 0))*revsPerMs, minLossRev)
	for _, earlier := range st.Losses {
		loss.Rev = max(loss.Rev, earlier.Rev+revsPerLoss)
	}
	t := tabletList(st.Tablets).on(c.Config.Chain)
	if t == nil {
		return
	}
	t.Generation += st.firstID() + idsPerRecovery
	loss.Tablet = cloneTablet(*t)
	if c.Child != nil {
		c.Child, loss.Child = new(t.Child(c.Child.Chain, c.Child.Start)), c.Child.Chain
	}
}

// restartGroup makes the lost positions pending, and fences the group as a rebuild does. The planner replaces their members.
func (st *State) restartGroup(c *GiveUp, loss *chain.Loss) error {
	first := st.Chain(c.Chain)
	isForeign := func(id chain.ChainID) bool { return st.Chain(id) == nil || st.Chain(id).Config.Group() != c.Chain }
	if len(c.Positions) <= int(first.Config.Shard.Code.M) || slices.ContainsFunc(c.Positions, isForeign) {
		return fmt.Errorf("%v are not the lost positions of a group %d", c.Positions, c.Chain)
	}
	first = first.clone()
	first.Config.Prev, first.Config.Epoch = c.Expect, c.Expect.Next()
	first.Config.Shard.Generation++
	st.Chains[st.chains().index(c.Chain)] = first
	st.chains().fenceSiblings(first)
	var replicas []chain.ReplicaID
	for _, id := range c.Positions {
		position := st.Chain(id) // not shared since the fence
		replicas = append(replicas, position.knownReplicas()...)
		position.Started, position.Pending = false, true
		position.Next++ // it must not pass for a position of a new group
	}
	loss.Stores, loss.Positions = storesWith(replicas), c.Positions
	st.Forced = append(st.Forced, Forced{Chain: c.Chain, Epoch: first.Config.Epoch, Replica: first.Config.Head(), Reason: c.Reason})
	return nil
}

// storesWith returns the stores of some replicas, in order of their ids.
func storesWith(replicas []chain.ReplicaID) []chain.StoreID {
	stores := map[chain.StoreID]bool{}
	for _, r := range replicas {
		stores[r.Store] = true
	}
	return sortedIDs(stores)
}

// LostChain is a chain or a coding group that an operator may give up.
type LostChain struct {
	// Chain is the chain, or the first position of the group.
	Chain chain.ChainID
	Kind  chain.Kind
	// Stores had its lost replicas.
	Stores []chain.StoreID
	// Tablet is zero unless the chain has one.
	Tablet chain.Tablet `json:",omitzero"`
	// Positions has the positions of a group that lack shards.
	Positions []chain.ChainID `json:",omitempty"`
}

// IsHold reports whether l describes a hold instead of a chain: see chain.Loss.IsHold.
func (l *LostChain) IsHold() bool { return l.Chain == 0 }

// IsSystem reports whether the chain has the system tablet.
func (l *LostChain) IsSystem() bool { return l.Kind == chain.KindIndex && len(l.Tablet.Start) == 0 }

// Effect describes what is lost with the chain.
func (l *LostChain) Effect() string {
	switch {
	case l.IsHold():
		return "the masters were restored without some writes, so the stores keep their replicas from before that, and all chunks that have no row"
	case l.IsSystem():
		return "all accounts, users, access keys, policies, quotas and named keys are lost, and with these keys all objects that have SSE-S3 or SSE-KMS. " +
			"The admin credentials still work. The buckets return private, with their versioning and locks, but without other settings"
	case l.Kind == chain.KindIndex:
		return "all objects and versions in a lost tablet's range of keys are lost, including locked ones"
	case l.Kind == chain.KindCoded:
		return "the objects with shards in a lost coding group are lost"
	}
	return "the objects of more than 64 KiB with data in a lost data chain are lost"
}

// LostChains returns the chains that not even a forced start can bring back now, and the groups with fewer than K complete
// positions. A store counts only if it is known to be down.
func LostChains(st *State, obs Observed) []LostChain { return newPlanner(st, obs).losses.lostChains() }

func (lc *lossChecker) lostChains() (out []LostChain) {
	for _, c := range lc.st.Chains {
		switch {
		case c.isCoded() && c.Config.Shard.Number == 0:
			if group, isLost := lc.lostGroup(c); isLost {
				out = append(out, group)
			}
		case !c.isCoded() && !lc.hasUsableReplica(c):
			out = append(out, asLost(lc.st.Tablets, c))
		}
	}
	return out
}

func asLost(tablets []chain.Tablet, c *Chain) LostChain {
	lost := LostChain{Chain: c.Config.Chain, Kind: c.Config.Kind, Stores: storesWith(c.knownReplicas())}
	if t := tabletList(tablets).on(lost.Chain); t != nil {
		lost.Tablet = *t
	}
	return lost
}

// hasUsableReplica reports whether a replica serves, or may do so after a forced start. One that was never filled does not count.
func (lc *lossChecker) hasUsableReplica(c *Chain) bool {
	return slices.ContainsFunc(c.filledReplicas(), func(r chain.ReplicaID) bool {
		hasRows := !lc.reports.IsDiverged(&c.Config, r) || lc.reports.IsSalvaged(&c.Config, r)
		return hasRows && lc.members.isPresent(r.Store) && !lc.st.Losses.Predates(c.Config.Chain, r)
	})
}

// lostGroup reports whether the group of a first position lacks more than M positions, of which some were not given up yet.
func (lc *lossChecker) lostGroup(first *Chain) (lost LostChain, isLost bool) {
	var replicas []chain.ReplicaID
	isNew := false
	for _, c := range append([]*Chain{first}, lc.st.Siblings(first)...) {
		hasShards := func(r chain.ReplicaID) bool {
			return lc.members.isPresent(r.Store) && !lc.reports.IsDiverged(&c.Config, r)
		}
		if c.Pending || !slices.ContainsFunc(c.Config.Settled, hasShards) {
			lost.Positions = append(lost.Positions, c.Config.Chain)
			replicas = append(replicas, c.knownReplicas()...)
			isNew = isNew || !lc.st.losses().isGivenUp(c)
		}
	}
	lost.Chain, lost.Kind, lost.Stores = first.Config.Chain, chain.KindCoded, storesWith(replicas)
	return lost, isNew && len(lost.Positions) > int(first.Config.Shard.Code.M) && !lc.st.chains().isUnused(first)
}

// GiveUpLost returns a command for each of LostChains. nowMs is the wall clock.
func GiveUpLost(st *State, obs Observed, nowMs int64, reason string) ([]Command, error) {
	p := newPlanner(st, obs)
	for _, lost := range p.losses.lostChains() {
		c := p.cluster.view(p.st.Chain(lost.Chain))
		cmd := GiveUp{Chain: lost.Chain, Expect: c.Config.Epoch, Positions: lost.Positions, AtMs: nowMs, Reason: reason}
		if !c.isCoded() {
			s := p.chooser.choose(c, p.cluster.storesWhere(func(s *storeView) bool { return s.isUp }), nil)
			if s == nil {
				return nil, fmt.Errorf("no store works, so chain %d cannot start again; add an empty one first", lost.Chain)
			}
			s.usage.Add(&c.weight, 1)
			cmd.Store = s.ID
		}
		p.out.emit(Command{GiveUp: &cmd})
	}
	return p.out.cmds, nil
}
