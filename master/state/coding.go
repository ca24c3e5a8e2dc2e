package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// This file enables codes and creates their groups. chain/CODING.md has the rules.

// positionsPerStore is how many positions of each code a store has on average. They are the units of balance and of repair.
const positionsPerStore = 8

// maxCodes returns the limit on the enabled codes. It allows a server to grow disk by disk from 2+2 to 16+2 without leaving any.
func maxCodes(feature uint32) int {
	if feature < chain.FeatureCapacity {
		return 4
	}
	return 16
}

// maxGroups returns the limit on the groups of a code. Below chain.FeatureRepair, a snapshot of the state must fit in one message.
func maxGroups(feature uint32, code chain.Code) int {
	if feature < chain.FeatureRepair {
		return 256
	}
	return maxAddedChains / code.Width()
}

// SetCoding enables a code, or takes one that is being left into use again. It needs the level of chain.Code.NeededFeature.
type SetCoding struct {
	Code chain.Code `json:"code"`
	// ForBuckets enables the code without changing the cluster's defaults, unless it is the first code.
	ForBuckets bool `json:"for_buckets,omitempty"`
	// IsDefault replaces chain.Coding.IsDefault.
	IsDefault bool `json:"default,omitempty"`
	// MinCoded replaces chain.Coding.MinCoded unless it is zero. It needs chain.FeatureCapacity.
	MinCoded chain.Bound `json:"min_coded,omitempty"`
	// Converts tells the forecast that the objects of the earlier default will be converted. It is not in the log.
	Converts bool `json:"-"`
}

// AddGroups adds coding groups. Their positions are pending until they have run.
type AddGroups struct {
	// After is the id of the last chain. The command is refused if another one was added since.
	After chain.ChainID `json:"after"`
	Code  chain.Code    `json:"code"`
	// Members has the stores of each group, in the order of the shards.
	Members [][]chain.StoreID `json:"members"`
}

// FactorOf returns the number of members that the chains of a kind should have. Unless PlainTablets is set, a tablet
// keeps min_ack members after the loss of as many stores as the strongest code survives.
func (st *State) FactorOf(kind chain.Kind) uint8 {
	switch {
	case kind == chain.KindCoded:
		return 1
	case kind == chain.KindIndex && st.Coding.IsEnabled() && !st.PlainTablets:
		return max(st.Factor, st.Coding.Parity()+minAck(st.Factor))
	}
	return st.Factor
}

// FactorFor returns the factor of a new cluster with a code, which may be zero. Its copies survive as many losses as its shards.
func FactorFor(code chain.Code) uint8 { return max(defaultFactor, code.M+1) }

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
		return fmt.Errorf("the code %s needs %d disks, and there are %d; add disks, or choose a smaller code", code, code.Width(), stores)
	}
	if err := checkFactor(factor, code.M); err != nil {
		return fmt.Errorf("%w; first run `catena factor %d`", err, code.M+1)
	}
	return nil
}

func (st *State) setCoding(c *SetCoding) error {
	if st.Feature < c.Code.NeededFeature() {
		return ErrNeedsUpgrade
	}
	next := st.Coding
	next.Wish = chain.CodeWish{} // an operator's code replaces the choice
	if !slices.Contains(next.InUse(), c.Code) {
		if err := CheckCode(c.Code, st.stores().countStaying(), st.Factor); err != nil {
			return err
		}
		if n := len(st.stayingForChunks()); n < c.Code.Width() {
			return fmt.Errorf("the code %s needs %d disks, and there are %d besides the SSDs, which are kept for the index; add disks, or choose a smaller code",
				c.Code, c.Code.Width(), n)
		}
		next.Leaving = withoutCode(next.Leaving, c.Code)
	}
	if !next.Has(c.Code) {
		if len(next.Codes) >= maxCodes(st.Feature) {
			return fmt.Errorf("the cluster has %d codes already: %v; `catena layout apply` leaves those that no bucket has chosen", len(next.Codes), next.Codes)
		}
		next.Codes = append(slices.Clone(next.Codes), c.Code)
	}
	if !c.ForBuckets || next.Code.IsZero() {
		next.Code, next.IsDefault = c.Code, c.IsDefault
	}
	bound, err := c.boundAfter(&st.Coding, st.Feature)
	if err != nil {
		return err
	}
	next.MinCoded = bound
	if !st.Coding.IsEnabled() {
		st.PlainTablets = st.Feature >= chain.FeatureCapacity
	}
	st.Coding = next
	return nil
}

// boundAfter returns the cluster's bound after the command. A cluster that has had a code keeps its bound until its operator names another.
func (c *SetCoding) boundAfter(before *chain.Coding, feature uint32) (chain.Bound, error) {
	switch {
	case c.MinCoded != 0 && feature < chain.FeatureCapacity:
		return 0, ErrNeedsUpgrade
	case c.MinCoded != 0:
		return c.MinCoded, c.MinCoded.Validate()
	case !before.IsEnabled() && before.Fence == 0 && feature >= chain.FeatureCapacity:
		return chain.DefaultBound, nil
	}
	return before.MinCoded, nil
}

func (st *State) addGroups(c *AddGroups) error {
	switch {
	case len(st.Chains) == 0 || !slices.Contains(st.Coding.InUse(), c.Code):
		return fmt.Errorf("the code %s is not enabled", c.Code)
	case c.After != st.chains().lastID():
		return fmt.Errorf("the last chain is %d, not %d", st.chains().lastID(), c.After)
	case len(c.Members) == 0 || len(st.Groups(c.Code))+len(c.Members) > maxGroups(st.Feature, c.Code):
		return fmt.Errorf("%d more groups", len(c.Members))
	}
	next := st.Clone()
	for _, members := range c.Members {
		if len(members) != c.Code.Width() {
			return fmt.Errorf("a group of %d positions, want %d", len(members), c.Code.Width())
		}
		first := next.nextChain()
		for i, id := range members {
			position := newChain(first+chain.ChainID(i), chain.KindCoded, next.FactorOf(chain.KindCoded), []chain.StoreID{id})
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
func (st *State) Groups(code chain.Code) []*Chain { return st.chains().groups(code) }

// CountChains returns the number of chains of a kind.
func (st *State) CountChains(kind chain.Kind) (n int) {
	for _, c := range st.Chains {
		n += oneIf(c.Config.Kind == kind)
	}
	return n
}

func (c *Chain) isCoded() bool { return c.Config.Kind == chain.KindCoded }

// beginsGroupOf reports whether a chain is the first position of a group with a code.
func (c *Chain) beginsGroupOf(code chain.Code) bool {
	return c.isCoded() && c.Config.Shard.Code == code && c.Config.Shard.Number == 0
}

// Siblings returns the other positions of a chain's group. It is empty for a chain of another kind.
func (st *State) Siblings(c *Chain) []*Chain { return st.chains().siblings(c) }

// addGroups plans the groups that one code lacks for the number of stores.
func (ca *chainAdder) addGroups() {
	if !ca.st.Coding.IsEnabled() || len(ca.st.Chains) == 0 || ca.st.Paused {
		return
	}
	usable := ca.cluster.storesForChunks()
	for _, code := range ca.st.Coding.InUse() {
		lacking := min(groupsFor(ca.st.Feature, code, len(usable))-len(ca.st.Groups(code)), ca.st.chains().roomForChains(1)/code.Width())
		if lacking <= 0 {
			continue
		}
		limit := ca.st.spreadLimitOf(code)
		if spreadLimitOn(recordsOf(usable), code) != limit {
			ca.blockedCode = code
			continue
		}
		ca.out.emit(Command{AddGroups: &AddGroups{After: ca.st.chains().lastID(), Code: code, Members: ca.cluster.placeGroups(usable, code, limit, lacking)}})
		return
	}
}

// groupsFor returns the number of groups that a code should have on this many stores.
func groupsFor(feature uint32, code chain.Code, stores int) int {
	if stores < code.Width() {
		return 0
	}
	return min(positionsPerStore*stores/code.Width(), maxGroups(feature, code))
}

// placeGroups chooses the stores of n new groups. Only data shards serve reads, so it rotates their order.
func (cv *clusterView) placeGroups(stores []*storeView, code chain.Code, limit spreadLimit, n int) (out [][]chain.StoreID) {
	setShares(stores)
	groupsOn := make([][][]*storeView, len(cv.stores))
	count := func(members []*storeView) {
		for _, s := range members {
			groupsOn[s.index] = append(groupsOn[s.index], members)
		}
	}
	for i := range cv.chains {
		if c := &cv.chains[i]; c.beginsGroupOf(code) {
			count(c.appendOthers([]*storeView{c.newest()}, nil))
		}
	}
	for turn := range n {
		members, ids := cv.placeGroup(stores, code, limit, groupsOn), make([]chain.StoreID, code.Width())
		count(members)
		for i := range ids {
			ids[i] = members[(i+turn)%len(ids)].ID
		}
		out = append(out, ids)
	}
	return out
}

// placeGroup chooses the stores of a new group, given the groups on each. It prefers the best spread over failure domains, the fewest
// positions for its capacity, the fewest shared groups, and the emptiest host.
// A store that shares many groups with a lost one would have to be read for all their rebuilds.
func (cv *clusterView) placeGroup(stores []*storeView, code chain.Code, limit spreadLimit, groupsOn [][][]*storeView) (members []*storeView) {
	shared := make([]int, len(cv.stores))
	onHost, disks := make([]int, len(cv.load.domains)+1), make([]int, len(cv.load.domains)+1)
	for _, s := range stores {
		onHost[s.path[hostLevel]] += len(groupsOn[s.index])
		disks[s.path[hostLevel]]++
	}
	for range code.Width() {
		var best cheapest[*storeView]
		for _, s := range stores {
			if host, n := s.path[hostLevel], len(groupsOn[s.index]); !slices.Contains(members, s) {
				best.offer(s, limit.crowding(s, members), s.roles.perShare(n), shared[s.index], onHost[host]<<10/disks[host], shuffled(s.index, n))
			}
		}
		members = append(members, best.value)
		for _, s := range slices.Concat(groupsOn[best.value.index]...) {
			shared[s.index]++
		}
	}
	slices.SortFunc(members, func(a, b *storeView) int { return a.index - b.index })
	return members
}

// shuffled returns the place of a store in an order that differs from round to round. With a fixed order, the same
// stores would be left over for the last group of each round.
func shuffled(store, round int) int {
	x := uint32(store<<8+round) * 0x9e3779b1
	return int((x ^ x>>15) * 0x85ebca6b >> 1)
}
