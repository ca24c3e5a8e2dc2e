package state

import (
	"cmp"
	"fmt"
	"slices"

	"catena/chain"
)

// This file goes on from a restore without stores and nodes that are gone. It uses the ordinary changes of chains, so their checks apply.
//
// Invariant: a chain gives up acknowledged writes only if Orders.Accepted names it.

// recoveryReason is the reason that the changes of a recovery record.
const recoveryReason = "catena recover"

// Orders are an operator's decisions for a recovery. They do not apply to stores and nodes that answer after all.
type Orders struct {
	// ID is random, and identifies the history that begins with this recovery. AtMs is its time.
	ID   chain.ID128 `json:"id"`
	AtMs int64       `json:"at_ms"`
	// Stores and Nodes are gone for good.
	Stores []chain.StoreID `json:"stores,omitempty"`
	Nodes  []chain.NodeID  `json:"nodes,omitempty"`
	// Copies are stores that were restored from older copies. Their members lack writes.
	Copies []chain.StoreID `json:"copies,omitempty"`
	// Accepted has the chains that may lose writes.
	Accepted []chain.ChainID `json:"accepted,omitempty"`
	// DataChains are presumed to exist even if no answer has them, because no list of chains is left.
	DataChains []chain.ChainID `json:"data_chains,omitempty"`
	// NewCA is set if the node that recovers lacks the key of the CA.
	NewCA bool `json:"new_ca,omitempty"`
}

// GivesUp reports whether a store that does not answer is gone. o may be nil.
func (o *Orders) GivesUp(a Awaited) bool {
	return o != nil && (slices.Contains(o.Stores, a.Store) || slices.Contains(o.Nodes, a.Node))
}

// Effects describes what a recovery does to the chains, if their losses are accepted. A coding group appears as its first position.
type Effects struct {
	// Lowered has the chains that are left with one member, and accept writes with it until they have another.
	Lowered []chain.ChainID
	// Older has the chains that go on from replicas which may lack acknowledged writes.
	Older []chain.ChainID
	// Lost has the chains without a usable replica, and the groups with fewer than K positions. Below chain.FeatureRecovery, they stay down.
	Lost []LostChain
	// Salvaged has the chains that have only salvaged replicas. They stay down until they are forced.
	Salvaged []chain.ChainID
}

// Recover is like Adopt, but also makes each chain serve with the stores that have answered.
func (f *Findings) Recover(recovery uint32, self chain.Node, o Orders) (*State, Effects, error) {
	st, err := f.Adopt(recovery, self)
	if err != nil {
		return nil, Effects{}, err
	}
	r := &recoverer{Findings: f, st: st, orders: o, held: f.heldByChain()}
	for _, id := range o.DataChains {
		if !st.Coding.Retired.Has(id) {
			st.coverUnknownChain(id, chain.KindData)
		}
	}
	r.recordStores()
	r.shutOutNodes()
	for _, c := range slices.Clone(st.Chains) {
		if c.isCoded() {
			r.checkGroup(c)
		} else if err := r.recoverChain(c); err != nil {
			return nil, Effects{}, fmt.Errorf("state: recover: %w", err)
		}
	}
	if err := r.giveUpLost(); err != nil {
		return nil, Effects{}, fmt.Errorf("state: recover: %w", err)
	}
	r.holdGivenUp(self.ID)
	if err := st.Check(); err != nil {
		return nil, Effects{}, fmt.Errorf("state: recover: %w", err)
	}
	return st, r.effects, nil
}

// recoverer holds the data of one call of Recover.
type recoverer struct {
	*Findings
	// st is not shared yet.
	st      *State
	orders  Orders
	held    map[chain.ChainID][]heldOn
	effects Effects
}

// heldOn is a replica on a store that has answered.
type heldOn struct {
	HeldReplica
	id chain.ReplicaID
	// storeTime is the latest Time on its store. It orders copies of data replicas from the same epoch.
	storeTime int64
}

func (f *Findings) heldByChain() map[chain.ChainID][]heldOn {
	out := map[chain.ChainID][]heldOn{}
	for _, store := range sortedIDs(f.answered) {
		held := f.answered[store].Held
		if held == nil {
			for id, n := range f.answered[store].Replicas {
				held = append(held, HeldReplica{Chain: id, Incarnation: n})
			}
		}
		var latest int64
		for _, h := range held {
			latest = max(latest, h.Time)
		}
		for _, h := range held {
			out[h.Chain] = append(out[h.Chain], heldOn{h, chain.ReplicaID{Store: store, Incarnation: h.Incarnation}, latest})
		}
	}
	return out
}

// recordStores marks the stores that have answered as live, and gives up those that are gone, even if no chain has them.
func (r *recoverer) recordStores() {
	for _, s := range r.st.Stores {
		switch {
		case s.Removed:
		case r.answered[s.ID] != nil:
			s.State = chain.StoreLive
			r.st.stores().keepBoth(s.ID)
		case s.State != chain.StoreReplaced && r.orders.GivesUp(Awaited{Store: s.ID, Node: r.st.OwnerOf(s)}):
			r.st.giveUp(s.ID)
		}
	}
}

// shutOutNodes makes all nodes refuse those that are gone, as far as the feature level allows.
func (r *recoverer) shutOutNodes() {
	st := r.st
	if st.Feature < chain.FeatureSecrets || len(st.Nodes) == 0 {
		return
	}
	if r.orders.NewCA {
		st.trust().revokeCA()
	}
	fork := chain.Fork{ID: r.orders.ID}
	for i := range st.Nodes {
		if n := &st.Nodes[i]; slices.Contains(r.orders.Nodes, n.ID) && !r.HasAnswered(n.ID) {
			n.Trust.Locked = true
			fork.Gone = append(fork.Gone, n.ID)
		}
	}
	if st.Feature < chain.FeatureRecovery {
		return
	}
	if !slices.ContainsFunc(st.Trust.History, func(f chain.Fork) bool { return f.ID == fork.ID }) { // a crash repeats the recovery
		st.Trust.History = append(slices.Clip(st.Trust.History), fork)
	}
	// Their removal deletes nothing, because they never get a map.
	for _, id := range fork.Gone {
		st.Nodes[nodeList(st.Nodes).index(id)].Intent = chain.IntentRemove
	}
	for _, s := range st.Stores {
		if !s.Removed && slices.Contains(fork.Gone, st.OwnerOf(s)) {
			s.Intent = chain.IntentRemove
		}
	}
}

// isPresent reports whether a member has everything that it has acknowledged.
func (r *recoverer) isPresent(c *Chain, m chain.ReplicaID) bool {
	if r.answered[m.Store] == nil || slices.Contains(r.orders.Copies, m.Store) {
		return false
	}
	isUsable := func(h heldOn) bool { return h.id == m && !h.Unusable && !h.Salvaged }
	return !c.Started && !c.isCoded() || slices.ContainsFunc(r.held[c.Config.Chain], isUsable)
}

// recoverChain leaves a replicated chain with only present members, if it has any replica.
func (r *recoverer) recoverChain(c *Chain) error {
	id, cfg := c.Config.Chain, &c.Config
	isPresent := func(m chain.ReplicaID) bool { return r.isPresent(c, m) }
	absent := slices.DeleteFunc(slices.Clone(cfg.Serving), isPresent)
	complete := slices.IndexFunc(cfg.Recoverable, isPresent)
	newest, hasReplica := r.newestReplica(c)
	var err error
	switch {
	case len(absent) == 0:
	case slices.ContainsFunc(cfg.Settled, isPresent):
		err = r.change(id, ChangeChain{Kind: ChangeRemove, Replicas: absent, Void: true})
	case complete >= 0:
		err = r.change(id, ChangeChain{Kind: ChangeRestart, Replicas: []chain.ReplicaID{cfg.Recoverable[complete]}})
	case slices.ContainsFunc(r.held[id], func(h heldOn) bool { return h.Salvaged && cfg.Member(h.id) }):
		r.effects.Salvaged = append(r.effects.Salvaged, id)
		return nil
	case !hasReplica:
		r.effects.Lost = append(r.effects.Lost, asLost(r.st.Tablets, c))
		return nil
	default:
		r.effects.Older = append(r.effects.Older, id)
		if !slices.Contains(r.orders.Accepted, id) {
			return nil
		}
		err = r.force(id, newest)
	}
	if err != nil {
		return err
	}
	return r.lowerMinAck(id)
}

// newestReplica returns the replica that has the most of a chain. One that was never filled comes last.
func (r *recoverer) newestReplica(c *Chain) (chain.ReplicaID, bool) {
	candidates := slices.DeleteFunc(slices.Clone(r.held[c.Config.Chain]), func(h heldOn) bool {
		f, _ := c.former(h.id.Store)
		isDiscarded := f.Discarded && h.Incarnation <= f.Replica.Incarnation
		return h.Unusable || h.Salvaged || isDiscarded || r.st.Losses.Predates(h.Chain, h.id)
	})
	if len(candidates) == 0 {
		return chain.ReplicaID{}, false
	}
	// A usable index replica is complete up to the end of its log. Chunks have no order, so the masters' record must help.
	isFilled := func(h heldOn) int {
		return oneIf(c.Config.Kind == chain.KindIndex || !slices.Contains(c.Unfilled, h.id))
	}
	reached := func(h heldOn) chain.Epoch {
		if served := c.servedUntil(h.id); c.Config.Kind != chain.KindIndex && h.Epoch.Less(served) && !slices.Contains(r.orders.Copies, h.id.Store) {
			return served
		}
		return h.Epoch
	}
	best := slices.MaxFunc(candidates, func(a, b heldOn) int {
		return cmp.Or(isFilled(a)-isFilled(b), reached(a).Compare(reached(b)), cmp.Compare(a.Seq, b.Seq), cmp.Compare(a.storeTime, b.storeTime))
	})
	return best.id, true
}

// force starts a chain from a replica. The chain may know only a later one on that store, which was never filled.
func (r *recoverer) force(id chain.ChainID, from chain.ReplicaID) error {
	c := r.st.Chain(id)
	if !c.Knows(from) {
		isOnStore := func(m chain.ReplicaID) bool { return m.Store == from.Store }
		c.Config.Syncing = slices.DeleteFunc(c.Config.Syncing, isOnStore)
		c.retire(from, true)
	}
	return r.change(id, ChangeChain{Kind: ChangeForce, Replicas: []chain.ReplicaID{from}})
}

// lowerMinAck lets a chain with a single member serve. The planner raises min_ack again when it has another.
func (r *recoverer) lowerMinAck(id chain.ChainID) error {
	cfg := &r.st.Chain(id).Config
	if cfg.Writable() {
		return nil
	}
	r.effects.Lowered = append(r.effects.Lowered, id)
	return r.change(id, ChangeChain{Kind: ChangeResize, Factor: cfg.Factor, MinAck: 1})
}

func (r *recoverer) change(id chain.ChainID, ch ChangeChain) error {
	ch.Chain, ch.Expect, ch.Reason = id, r.st.Chain(id).Config.Epoch, recoveryReason
	return r.st.change(&ch)
}

// checkGroup records the effect on the group whose first position is c. The planner rebuilds the positions that are gone.
func (r *recoverer) checkGroup(c *Chain) {
	id := c.Config.Chain
	if id != c.Config.Group() || r.st.chains().isUnused(c) {
		return
	}
	code, partial := c.Config.Shard.Code, 0
	lost := LostChain{Chain: id, Kind: chain.KindCoded}
	for _, p := range append([]*Chain{c}, r.st.Siblings(c)...) {
		if p.Pending || !slices.ContainsFunc(p.Config.Serving, func(m chain.ReplicaID) bool { return r.isPresent(p, m) }) {
			lost.Positions = append(lost.Positions, p.Config.Chain)
			partial += oneIf(len(r.held[p.Config.Chain]) > 0)
		}
	}
	isNew := slices.ContainsFunc(lost.Positions, func(id chain.ChainID) bool { return !r.st.losses().isGivenUp(r.st.Chain(id)) })
	switch {
	case len(lost.Positions) <= int(code.M) || !isNew:
	case len(lost.Positions)-partial <= int(code.M):
		r.effects.Older = append(r.effects.Older, id)
	default:
		r.effects.Lost = append(r.effects.Lost, lost)
	}
}

// giveUpLost starts the lost chains empty, on the present stores in turn.
func (r *recoverer) giveUpLost() error {
	stores := slices.DeleteFunc(sortedIDs(r.answered), func(id chain.StoreID) bool { return r.st.Store(id).Removed })
	for i, lost := range r.effects.Lost {
		if !slices.Contains(r.orders.Accepted, lost.Chain) || len(stores) == 0 {
			continue
		}
		// This also serves a chain that an operator can give up only after an upgrade.
		if cfg := &r.st.Chain(lost.Chain).Config; cfg.MinAck > 1 {
			if err := r.change(lost.Chain, ChangeChain{Kind: ChangeResize, Factor: cfg.Factor, MinAck: 1}); err != nil {
				return err
			}
		}
		if r.st.Feature < chain.FeatureRecovery {
			continue
		}
		err := r.st.giveUpChain(&GiveUp{
			Chain: lost.Chain, Expect: r.st.Chain(lost.Chain).Config.Epoch, Store: stores[i%len(stores)], Positions: lost.Positions,
			AtMs: r.orders.AtMs, Reason: recoveryReason,
		})
		if err != nil {
			return err
		}
		if r.isPresumed(lost) { // the list is not shared yet
			r.st.Losses.Of(lost.Chain).Stores = sortedIDs(r.absentStores(r.st))
		}
	}
	return nil
}

// isPresumed reports whether no answer knows a lost chain, or one of its positions. Any absent store may have had it.
func (r *recoverer) isPresumed(lost LostChain) bool {
	isUnknown := func(id chain.ChainID) bool { return r.configs[id].Epoch.IsZero() }
	return isUnknown(lost.Chain) || slices.ContainsFunc(lost.Positions, isUnknown)
}

// Blank returns what a recovery begins with if neither a log nor a map is left. The surveys supply stores and chains. tablets is the
// number with which the cluster began, without the system's.
func Blank(cluster chain.ClusterID, feature uint32, tablets int) *State {
	st := &State{Cluster: cluster, Feature: feature, Factor: 1}
	for i := 0; i <= tablets; i++ {
		st.Tablets = append(st.Tablets, chain.Tablet{
			ID: chain.TabletID(i + 1), Chain: chain.ChainID(i + 1), Generation: 1, Start: tabletStart(i, tablets), End: tabletStart(i+1, tablets),
		})
	}
	return st
}
