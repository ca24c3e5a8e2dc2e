package state

import "catena/chain"

// The system tablet has all users and named keys, and is small. So from chain.FeatureRecovery on, it gets more members than other
// chains where there are more disks. Its factor follows the disks that can have one now, so that no chain is incomplete for
// lack of these extra copies.

// DefaultSystemCopies is a server's Limits.SystemCopies. Each member delays the tablet's writes, and its failure pauses them.
const DefaultSystemCopies = 5

// mayHaveExtraCopies reports whether a chain may have more members than the factor of its kind. With a factor of 1, the operator
// expects no host to depend on another one.
func (st *State) mayHaveExtraCopies(c *Chain) bool {
	return tabletList(st.Tablets).isSystem(c) && st.Feature >= chain.FeatureRecovery && (st.Factor > 1 || st.StorageHosts() <= 1)
}

// countSystemDisks returns the number of disks that can have a member of the system tablet's chain now.
func countSystemDisks(c *Chain, stores []*storeView, bans *bans) int {
	disks := map[[4]string]bool{}
	for _, s := range stores {
		if mayHaveSystemCopy(c, s, bans) {
			disks[s.Domain] = true
		}
	}
	return len(disks)
}

// mayHaveSystemCopy reports whether a store can keep or get an extra member. It needs spare space to get one, so that a store
// near its limit does not join and leave in turn.
func mayHaveSystemCopy(c *Chain, s *storeView, bans *bans) bool {
	switch {
	case !s.Stays() || s.isDown || s.health.Full:
		return false
	case c.HasMember(s.ID):
		return true
	}
	return s.canJoin() && s.health.Free >= minSpare && !bans.isBanned(c, s.ID)
}

// HasSurplus reports whether a chain has more members than it should.
func (st *State) HasSurplus(c *Chain) bool {
	want := st.FactorOf(c.Config.Kind)
	if st.mayHaveExtraCopies(c) {
		want = max(want, c.Config.Factor)
	}
	return len(c.Config.Serving) > int(want)
}
