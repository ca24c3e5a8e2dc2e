package state

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"catena/chain"
)

// This file builds the first state of restored masters. It is the beginning of a new log, so it needs no command.

// idsPerRecovery is the number of chain ids, and of incarnations of each chain, reserved for one recovery number. Earlier masters
// may have assigned ids that only an unreachable node knows.
const idsPerRecovery = 1_000_000

// systemChain has the system tablet.
const systemChain chain.ChainID = 1

// firstID returns the lowest incarnation and chain id that the masters of this state may assign.
func (st *State) firstID() uint64 { return uint64(chain.RecoveryOf(st.Version)) * idsPerRecovery }

// Adopt returns the initial state of masters that are restored on the node self. self is zero without a network. Each chain keeps
// its newest configuration, in a new epoch. Adopt gives up the stores that are still awaited.
func (f *Findings) Adopt(recovery uint32, self chain.Node) (*State, error) {
	if recovery < f.Recovery() || recovery <= chain.RecoveryOf(f.newest.Version) || recovery > chain.MaxRecovery {
		return nil, fmt.Errorf("state: adopt: recovery number %d after %d, want a higher one up to %d", recovery, f.Recovery(), chain.MaxRecovery)
	}
	st := &State{
		Cluster: f.backup.Cluster, Version: chain.FirstOfRecovery(recovery), Feature: max(f.backup.Feature, f.newest.Feature),
		Factor: f.factor(), Tablets: f.tablets(), Forced: f.backup.Forced, RemovedNodes: f.newest.RemovedNodes, Paused: f.backup.Paused,
		Repair: f.newest.Repair, Trust: f.newest.Trust, Keys: f.newest.Keys, Losses: f.newest.Losses, SSDs: cmp.Or(f.newest.SSDs, f.backup.SSDs),
		FirstFeature: f.backup.FirstFeature,
	}
	st.FactorGrows = f.backup.FactorGrows && st.Factor == f.backup.Factor
	st.Coding = f.coding()
	st.renewFence()
	for _, code := range st.Coding.Codes {
		st.Feature = max(st.Feature, code.NeededFeature())
	}
	st.PlainTablets = f.hasPlainTablets(st)
	if slices.Contains(st.RemovedNodes, self.ID) {
		return nil, errors.New("this node was removed from the cluster: restore the masters on another one")
	}
	if slices.ContainsFunc(f.surveys, func(s Survey) bool { return len(s.Tablets) > 0 }) {
		st.Feature = max(st.Feature, chain.FeatureSplit)
	}
	f.adoptNodes(st, self)
	f.adoptStores(st)
	for _, id := range slices.Sorted(maps.Keys(f.configs)) {
		st.Chains = append(st.Chains, f.adoptChain(st, id))
	}
	for _, t := range st.Tablets { // without a list of chains, no answer may have a tablet's
		st.coverUnknownChain(t.Chain, chain.KindIndex)
	}
	st.coverLostTablets()
	st.coverLostPositions()
	for _, a := range f.Awaited() {
		st.giveUp(a.Store)
	}
	f.holdForgottenLosses(st)
	if err := st.Check(); err != nil {
		return nil, fmt.Errorf("state: adopt: %w", err)
	}
	return st, nil
}

// coverLostTablets makes the tablets cover each key once, even if all replicas of one half of a split are lost. A lost parent ends
// where the next tablet starts. A lost child gets a chain whose only member does not exist, so that its keys are reported as down.
func (st *State) coverLostTablets() {
	for i := 0; i < len(st.Tablets); i++ {
		t := &st.Tablets[i]
		var next []byte
		if i+1 < len(st.Tablets) {
			next = st.Tablets[i+1].Start
		}
		switch {
		case slices.Equal(t.End, next):
		case len(next) > 0 && t.Contains(next):
			t.End, t.Generation = next, t.Generation+st.firstID() // above any that its replicas may have
		default:
			c := newChain(st.nextChain(), chain.KindIndex, st.FactorOf(chain.KindIndex), []chain.StoreID{st.Stores[0].ID})
			lost := t.Child(c.Config.Chain, t.End)
			lost.End, c.Started = next, true
			st.Chains, st.Tablets = append(st.Chains, c), slices.Insert(st.Tablets, i+1, lost)
		}
	}
}

// coverUnknownChain adds a chain whose only member does not exist, unless the id is known. Its data is then reported as down.
func (st *State) coverUnknownChain(id chain.ChainID, kind chain.Kind) {
	at, isKnown := slices.BinarySearchFunc(st.Chains, id, func(c *Chain, id chain.ChainID) int { return cmp.Compare(c.Config.Chain, id) })
	if isKnown {
		return
	}
	absent := max(0, slices.IndexFunc(st.Stores, func(s *Store) bool { return s.State != chain.StoreLive }))
	c := newChain(id, kind, st.FactorOf(kind), []chain.StoreID{st.Stores[absent].ID})
	c.Config.Epoch.Recovery, c.Next, c.Started = chain.RecoveryOf(st.Version), st.firstID(), true
	st.Chains = slices.Insert(st.Chains, at, c)
}

// factor derives the cluster's factor from the chains, because maps do not record it. If the chains differ, a change was in
// progress. factor then returns the highest, so that no copies are removed.
func (f *Findings) factor() (factor uint8) {
	isCoded := f.coding().IsEnabled()
	for _, c := range f.configs {
		// The system tablet has a factor of its own, and with a code so have all kinds but data.
		if c.Kind == chain.KindData || !isCoded && (c.Chain != systemChain || len(f.configs) == 1) {
			factor = max(factor, c.Factor)
		}
	}
	if factor == 0 {
		return f.backup.Factor
	}
	return factor
}

// hasPlainTablets derives State.PlainTablets, which maps do not record either. Unless the backup has a code, the tablets show it.
func (f *Findings) hasPlainTablets(st *State) bool {
	switch {
	case !st.Coding.IsEnabled() || st.Feature < chain.FeatureCapacity:
		return false
	case f.backup.Coding.IsEnabled():
		return f.backup.PlainTablets
	}
	for _, c := range f.configs {
		if c.Kind == chain.KindIndex && c.Chain != systemChain && c.Factor > st.Factor {
			return false
		}
	}
	return true
}

// coding returns the settings of the newest map, with the code of every known group. A single process stores no map.
func (f *Findings) coding() chain.Coding {
	c := f.newest.Coding
	c.Wish = chain.CodeWish{} // the awaited nodes may be gone, and the map may be older than the choice
	for _, id := range slices.Sorted(maps.Keys(f.configs)) {
		if code := f.configs[id].Shard.Code; !code.IsZero() && !c.Has(code) {
			c.Code, c.Codes = cmp.Or(c.Code, code), append(slices.Clone(c.Codes), code)
		}
	}
	return c
}

// adoptNodes records the nodes, with self as the only voter.
func (f *Findings) adoptNodes(st *State, self chain.Node) {
	st.Nodes = slices.Clone(f.newest.Nodes)
	if !self.ID.IsZero() && st.Node(self.ID) == nil {
		st.Nodes = append(st.Nodes, self)
	}
	for i := range st.Nodes {
		n := &st.Nodes[i]
		if n.Voter = n.ID == self.ID; n.Voter {
			n.Address = self.Address
		}
	}
}

// adoptStores records the stores of the newest map, those that have answered, and the storesToAsk of each chain.
func (f *Findings) adoptStores(st *State) {
	for _, s := range f.newest.Stores {
		rec := &Store{Store: s, Incarnation: 1}
		if old := f.backup.Store(s.ID); old != nil {
			rec.Incarnation = old.Incarnation
		}
		st.Stores = append(st.Stores, rec)
	}
	for _, id := range sortedIDs(f.answered) {
		if o := f.answered[id]; st.Store(id) == nil {
			s := chain.Store{ID: id, State: chain.StoreLive, Domain: o.Store.Domain, Replaces: o.Replaces, Node: o.Store.Node}
			st.Stores = append(st.Stores, &Store{Store: s, Incarnation: 1})
		}
	}
	named := map[chain.StoreID]bool{}
	for _, c := range f.configs {
		maps.Copy(named, f.storesToAsk(&c))
	}
	for _, a := range f.Awaited() {
		named[a.Store] = true
	}
	for _, id := range sortedIDs(named) {
		if st.Store(id) == nil {
			st.Stores = append(st.Stores, &Store{Store: chain.Store{ID: id, State: chain.StoreFailed}, Incarnation: 1})
		}
	}
	for _, s := range st.Stores {
		if o := f.answered[s.ID]; o != nil {
			s.Incarnation = max(s.Incarnation, o.Store.Incarnation)
		} else if f.replaced[s.ID] {
			s.State = chain.StoreReplaced
		}
	}
}

// ReasonGivenUp is the Reason of a store that a restore has given up, until the store returns.
const ReasonGivenUp = "given up when the masters were restored"

// giveUp marks a store as broken. Its replicas may have advanced without the others, so they must not stay if it returns.
func (st *State) giveUp(id chain.StoreID) {
	s := st.Store(id) // not shared yet
	s.State, s.Broken, s.Reason = chain.StoreFailed, true, ReasonGivenUp
	st.chains().markSuspect(id)
}

// adoptChain returns a chain with its newest configuration in the first epoch of the new recovery number.
func (f *Findings) adoptChain(st *State, id chain.ChainID) *Chain {
	old := f.backup.Chain(id)
	if old == nil {
		old = &Chain{}
	}
	newest, known := f.configs[id], f.incarnations(old, id)
	c := (&Chain{
		Config: newest, Started: f.newest.Started[id] || f.hasRun(id), Damaged: f.newest.Damaged[id],
		Next: max(old.Next, st.firstID()), Served: old.Served, Suspect: old.Suspect, Unfilled: old.Unfilled,
	}).clone()
	c.Pending = f.newest.Pending[id] && !c.Started
	if c.isCoded() {
		c.Started = f.isComplete(&newest)
		c.Pending = !c.Started
	}
	cfg := &c.Config
	cfg.Epoch = chain.Epoch{Recovery: chain.RecoveryOf(st.Version), N: newest.Epoch.N + 1}
	if c.Started || !newest.Prev.IsZero() { // otherwise its members must still be able to begin empty
		cfg.Prev = newest.Epoch
	}
	for _, store := range sortedIDs(known) {
		r := chain.ReplicaID{Store: store, Incarnation: known[store]}
		c.Next = max(c.Next, r.Incarnation+1)
		if s := st.Store(store); s != nil && !s.Removed && !c.HasMember(store) {
			c.Former = append(c.Former, f.adoptFormer(cfg, r))
		}
	}
	for _, r := range cfg.Serving {
		if !cfg.IsSettled(r) { // the epoch of its promotion is lost, so it must hold a lease again
			c.Promoted = append(c.Promoted, Promotion{Replica: r, Epoch: cfg.Epoch})
		}
	}
	c.Unfilled = append(slices.DeleteFunc(c.Unfilled, cfg.Member), cfg.Syncing...)
	c.finish(st)
	if st.Feature >= chain.FeatureServed {
		c.recordServed(&old.Config)
	}
	return c
}

// isComplete reports whether a position is known to have all shards. Otherwise it is pending until it has compared them. That its member
// has run proves nothing after a rebuild. A position that lags behind its siblings may have been rebuilt on a store that did not answer.
func (f *Findings) isComplete(c *chain.Config) bool {
	isNewer := func(id chain.ChainID) bool { return f.configs[id].Shard.Generation > c.Shard.Generation }
	inMap := f.newest.Chains[c.Chain]
	switch {
	case slices.ContainsFunc(c.Siblings(), isNewer):
		return false
	case f.newest.Started[c.Chain] && inMap.Shard.Generation == c.Shard.Generation:
		return true
	case f.mayHaveReturned(c):
		return false
	case f.newest.Started[c.Chain] && inMap.Member(c.Head()):
		return true
	}
	wasNeverRebuilt := c.Shard.Generation == 0 || c.Head().Incarnation == 1
	return wasNeverRebuilt && f.hasRun(c.Chain)
}

// mayHaveReturned reports whether there are signs that the member of a position has left it, and has taken it back. A later
// member keeps its replica until the position is complete again.
func (f *Findings) mayHaveReturned(c *chain.Config) bool {
	for _, s := range f.answered {
		r := chain.ReplicaID{Store: s.Store.ID, Incarnation: s.Replicas[c.Chain]}
		if c.Shard.Generation > 0 && r.Incarnation > c.Head().Incarnation && !c.Member(r) {
			return true
		}
	}
	return f.newest.Pending[c.Chain] && f.newest.Chains[c.Chain].Shard.Generation > 0
}

// adoptFormer returns the record of a replica that is not a member. The reason it left is unknown, so its rows are void unless it
// is in the recoverable set.
func (f *Findings) adoptFormer(cfg *chain.Config, r chain.ReplicaID) Former {
	return Former{Replica: r, Void: !slices.Contains(cfg.Recoverable, r), Discarded: slices.Contains(f.newest.Discarded[cfg.Chain], r)}
}

// incarnations returns the highest known incarnation of a chain on each store. old is the chain in the backup.
func (f *Findings) incarnations(old *Chain, id chain.ChainID) map[chain.StoreID]uint64 {
	highest := map[chain.StoreID]uint64{}
	newest := Chain{Config: f.configs[id]}
	for _, r := range slices.Concat(old.knownReplicas(), newest.knownReplicas(), f.newest.Discarded[id]) {
		highest[r.Store] = max(highest[r.Store], r.Incarnation)
	}
	for store, s := range f.answered {
		if n := s.Replicas[id]; n > highest[store] {
			highest[store] = n
		}
	}
	return highest
}

// hasRun reports whether any store that answered has a replica of the chain.
func (f *Findings) hasRun(id chain.ChainID) bool {
	for _, s := range f.answered {
		if s.Replicas[id] > 0 {
			return true
		}
	}
	return false
}
