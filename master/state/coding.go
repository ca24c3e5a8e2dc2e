package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// This file enables codes and creates their groups. chain/CODING.md has the rules.

const (
	// positionsPerStore is how many positions of each code a store has on average. They are the units of balance and of repair.
	positionsPerStore = 8
	// maxGroups bounds the groups of one code, and maxCodes the codes, so that a snapshot of the state fits in one message.
	maxGroups = 256
	maxCodes  = 4
)

// SetCoding enables a code. It needs chain.FeatureCoding.
type SetCoding struct {
	Code chain.Code `json:"code"`
	// ForBuckets enables the code without changing the cluster's defaults, unless it is the first code.
	ForBuckets bool `json:"for_buckets,omitempty"`
	// IsDefault replaces chain.Coding.IsDefault.
	IsDefault bool `json:"default,omitempty"`
}

// AddGroups adds coding groups. Their positions are pending until they have run.
type AddGroups struct {
	// After is the id of the last chain. The command is refused if another one was added since.
	After chain.ChainID `json:"after"`
	Code  chain.Code    `json:"code"`
	// Members has the stores of each group, in the order of the shards.
	Members [][]chain.StoreID `json:"members"`
}

// FactorOf returns the number of members that the chains of a kind should have. A tablet must still commit after the loss
// of as many stores as the strongest code survives.
func (st *State) FactorOf(kind chain.Kind) uint8 {
	switch {
	case kind == chain.KindCoded:
		return 1
	case kind == chain.KindIndex && !st.Coding.IsZero():
		return max(st.Factor, st.Coding.Parity()+minAck(st.Factor))
	}
	return st.Factor
}

// storesNeeded returns the least number of stores for all chains and groups.
func (st *State) storesNeeded() int {
	return max(int(st.FactorOf(chain.KindIndex)), st.Coding.Width())
}

// checkFactor returns an error if replicated objects would survive fewer losses than coded ones. New objects are replicated
// instead of coded while no group is complete.
func checkFactor(factor, parity uint8) error {
	if factor <= parity {
		return fmt.Errorf("a code with %d parity shards needs a factor of at least %d, not %d", parity, parity+1, factor)
	}
	return nil
}

// CheckCode returns an error if a cluster with this many stores and this factor cannot use a code.
func CheckCode(code chain.Code, stores int, factor uint8) error {
	if err := code.Validate(); err != nil {
		return err
	}
	if stores < code.Width() {
		return fmt.Errorf("the code %s needs %d stores, and there are %d; add stores, or choose a smaller code", code, code.Width(), stores)
	}
	if err := checkFactor(factor, code.M); err != nil {
		return fmt.Errorf("%w; first run `catena factor %d`", err, code.M+1)
	}
	return nil
}

func (st *State) setCoding(c *SetCoding) error {
	if st.Feature < chain.FeatureCoding {
		return ErrNeedsUpgrade
	}
	next := st.Coding
	if !next.Has(c.Code) {
		if err := CheckCode(c.Code, st.countStaying(), st.Factor); err != nil {
			return err
		}
		if len(next.Codes) == maxCodes {
			return fmt.Errorf("the cluster has %d codes already: %v", maxCodes, next.Codes)
		}
		next.Codes = append(slices.Clone(next.Codes), c.Code)
	}
	if !c.ForBuckets || next.Code.IsZero() {
		next.Code, next.IsDefault = c.Code, c.IsDefault
	}
	st.Coding = next
	return nil
}

func (st *State) addGroups(c *AddGroups) error {
	switch {
	case len(st.Chains) == 0 || !st.Coding.Has(c.Code):
		return fmt.Errorf("the code %s is not enabled", c.Code)
	case c.After != st.lastChain():
		return fmt.Errorf("the last chain is %d, not %d", st.lastChain(), c.After)
	case len(c.Members) == 0 || len(st.Groups(c.Code))+len(c.Members) > maxGroups:
		return fmt.Errorf("%d more groups", len(c.Members))
	}
	next := st.Clone()
	for _, members := range c.Members {
		if len(members) != c.Code.Width() {
			return fmt.Errorf("a group of %d positions, want %d", len(members), c.Code.Width())
		}
		first := next.nextChain()
		for i, id := range members {
			position := next.newChain(first+chain.ChainID(i), chain.KindCoded, []chain.StoreID{id})
			position.Config.Shard, position.Pending = chain.Shard{Code: c.Code, Number: uint8(i)}, true
			next.Chains = append(next.Chains, position)
		}
	}
	if err := next.Check(); err != nil {
		return err
	}
	st.Chains = next.Chains
	return nil
}

// Groups returns the first position of each group of a code.
func (st *State) Groups(code chain.Code) []*Chain {
	return st.chainsWhere(func(c *Chain) bool { return c.isCoded() && c.Config.Shard.Code == code && c.Config.Shard.Number == 0 })
}

// CountChains returns the number of chains of a kind.
func (st *State) CountChains(kind chain.Kind) int {
	return len(st.chainsWhere(func(c *Chain) bool { return c.Config.Kind == kind }))
}

func (c *Chain) isCoded() bool { return c.Config.Kind == chain.KindCoded }

// Siblings returns the other positions of a chain's group. It is empty for a chain of another kind.
func (st *State) Siblings(c *Chain) (out []*Chain) {
	for _, id := range c.Config.Siblings() {
		out = append(out, st.Chain(id))
	}
	return out
}

// hasSiblingOn reports whether a store has a member of another position of a chain's group.
func (st *State) hasSiblingOn(c *Chain, id chain.StoreID) bool {
	return slices.ContainsFunc(st.Siblings(c), func(s *Chain) bool { return s.HasMember(id) })
}

// siblingStores returns the store of each other position of a chain's group. For a move, that is the target.
func (st *State) siblingStores(c *Chain) (out []*Store) {
	for _, s := range st.Siblings(c) {
		members := slices.Concat(s.Config.Serving, s.Config.Syncing)
		out = append(out, st.Store(members[len(members)-1].Store))
	}
	return out
}

// checkGroup returns an error unless a position fits its siblings: one code, one generation, and no store with two of them.
func (st *State) checkGroup(c *Chain) error {
	var errs []error
	for _, id := range c.Config.Siblings() {
		s, want := st.Chain(id), c.Config.Shard
		want.Number = uint8(id - c.Config.Group())
		if s == nil || s.Config.Shard != want {
			errs = append(errs, fmt.Errorf("chain %d is not a sibling of chain %d", id, c.Config.Chain))
		} else if slices.ContainsFunc(s.Config.Serving, func(r chain.ReplicaID) bool { return c.HasMember(r.Store) }) {
			errs = append(errs, fmt.Errorf("chains %d and %d are positions of one group, and share a store", id, c.Config.Chain))
		}
	}
	return errors.Join(errs...)
}

// addGroups plans the groups that one code lacks for the number of stores.
func (p *planner) addGroups() {
	if p.st.Coding.IsZero() || len(p.st.Chains) == 0 || p.st.Paused {
		return
	}
	usable := slices.DeleteFunc(slices.Clone(p.st.Stores), func(s *Store) bool { return !s.Stays() || !p.obs.canJoin(p.st, s.ID) })
	for _, code := range p.st.Coding.Codes {
		add := AddGroups{After: p.st.lastChain(), Code: code}
		lacking := groupsFor(code, len(usable)) - len(p.st.Groups(code))
		if lacking <= 0 {
			continue
		}
		if spreadLimitOn(usable, code) != p.limitOf(code) {
			p.blockedCode = code
			continue
		}
		for i := range lacking {
			add.Members = append(add.Members, p.placeGroup(usable, code, i))
		}
		p.emit(Command{AddGroups: &add})
		return
	}
}

// groupsFor returns the number of groups that a code should have on this many stores.
func groupsFor(code chain.Code, stores int) int {
	if stores < code.Width() {
		return 0
	}
	return min(positionsPerStore*stores/code.Width(), maxGroups)
}

// placeGroup chooses the stores of a new group. Only data shards serve reads, so it rotates the order by turn places.
func (p *planner) placeGroup(stores []*Store, code chain.Code, turn int) (ids []chain.StoreID) {
	var members []*Store
	width, limit := code.Width(), p.limitOf(code)
	for range width {
		cands := slices.DeleteFunc(slices.Clone(stores), func(s *Store) bool { return slices.Contains(members, s) })
		cost := func(s *Store) []int { return []int{limit.crowding(s, members), p.load().replicas[s.ID]} }
		s := slices.MinFunc(cands, func(a, b *Store) int { return slices.Compare(cost(a), cost(b)) })
		p.load().replicas[s.ID]++
		members, ids = append(members, s), append(ids, s.ID)
	}
	slices.SortFunc(ids, func(a, b chain.StoreID) int { return p.st.storeIndex(a) - p.st.storeIndex(b) })
	return slices.Concat(ids[turn%width:], ids[:turn%width])
}
