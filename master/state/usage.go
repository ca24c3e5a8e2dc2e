package state

import (
	"cmp"
	"math"
	"slices"

	"catena/chain"
)

// usage measures how full the stores are, relative to their capacities. Small tablets, large tablets and data chains are measured
// separately. Otherwise many small tablets would move to make up for one large chain, and one store would serve them all.
//
// Invariant: a move for balance lowers the sum of weight²/capacity of its kind, and data chains do not affect the sum of the index
// chains. So these moves end unless the chains grow.
type usage struct {
	sizes map[chain.ChainID]int64
	// capacity is the store's share of its disk.
	capacity           map[chain.StoreID]int64
	small, large, data kindUsage
	// largeFrom is the size of the smallest large tablet.
	largeFrom int64
}

// kindUsage is the usage by the chains of one kind.
type kindUsage struct {
	// base is added to the size of each chain to allow for growth. Empty chains are therefore spread by count.
	base int64
	// bytes and replicas count members and joiners, but not the leavers of moves.
	bytes, replicas map[chain.StoreID]int64
}

const (
	// minIndexBase is large, because even a small tablet receives all the requests for its buckets.
	minIndexBase = 256 << 20
	minDataBase  = 1 << 20
)

func newUsage(st *State, obs *Observed) usage {
	sizes := obs.Weights
	if sizes == nil {
		sizes = obs.Estimates
	}
	u := usage{
		sizes: sizes, capacity: capacities(st, obs),
		small: newKindUsage(minIndexBase), large: newKindUsage(0), largeFrom: cmp.Or(obs.Limits.SplitBytes/4, minIndexBase),
		data: newKindUsage(max(meanDataSize(st, sizes)/8, minDataBase)),
	}
	for _, c := range st.Chains {
		for _, r := range slices.Concat(c.Config.Serving, c.Config.Syncing) {
			if r.Store != c.Leaver.Store {
				u.add(c, r.Store, 1)
			}
		}
	}
	return u
}

func newKindUsage(base int64) kindUsage {
	return kindUsage{base: base, bytes: map[chain.StoreID]int64{}, replicas: map[chain.StoreID]int64{}}
}

func meanDataSize(st *State, sizes map[chain.ChainID]int64) int64 {
	var sum, n int64
	for _, c := range st.Chains {
		if c.Config.Kind.HasChunks() {
			sum, n = sum+sizes[c.Config.Chain], n+1
		}
	}
	return sum / max(n, 1)
}

// capacities returns the space that each store that is up can fill. Stores on one disk report the same free space, and get equal shares.
func capacities(st *State, obs *Observed) map[chain.StoreID]int64 {
	type disk struct{ free, used, stores int64 }
	disks := map[[4]string]disk{}
	up := slices.DeleteFunc(slices.Clone(st.Stores), func(s *Store) bool { return !obs.up(st, s.ID) })
	for _, s := range up {
		h, d := obs.Stores[s.ID], disks[s.Domain]
		disks[s.Domain] = disk{max(d.free, h.Free), d.used + h.Used, d.stores + int64(oneIf(s.Stays()))}
	}
	out := map[chain.StoreID]int64{}
	for _, s := range up {
		d := disks[s.Domain]
		out[s.ID] = (d.free + d.used) / max(d.stores, 1)
	}
	return out
}

func (u *usage) kindOf(c *Chain) *kindUsage {
	switch {
	case c.Config.Kind != chain.KindIndex:
		return &u.data
	case u.sizes[c.Config.Chain] >= u.largeFrom:
		return &u.large
	}
	return &u.small
}

// add adds n replicas of a chain to a store; n is 1 or -1.
func (u *usage) add(c *Chain, id chain.StoreID, n int64) {
	k := u.kindOf(c)
	k.bytes[id] += n * u.sizes[c.Config.Chain]
	k.replicas[id] += n
}

// fraction returns the weight of a store's chains of c's kind, plus extra bytes, relative to its capacity for them.
func (u *usage) fraction(c *Chain, id chain.StoreID, extra float64) float64 {
	k, capacity := u.kindOf(c), u.capacity[id]
	if k == &u.data {
		capacity -= u.small.bytes[id] + u.large.bytes[id]
	}
	return (float64(k.bytes[id]+k.replicas[id]*k.base) + extra) / float64(max(capacity, minDataBase))
}

func (u *usage) weight(c *Chain) float64 { return float64(u.sizes[c.Config.Chain] + u.kindOf(c).base) }

// level returns how full a store would be with n more replicas of a chain, scaled to an integer for use in a cost.
func (u *usage) level(c *Chain, id chain.StoreID, n float64) int {
	return int(u.fraction(c, id, n*u.weight(c)) * (1 << 32))
}

// hysteresis is the smallest difference between two stores that causes a move, in multiples of the chain's weight. It keeps
// growth and measurement errors from moving the replica back.
const hysteresis = 1.5

// improvesBalance reports whether a move evens out the usage of two stores. They must differ by more than toleratedGap, and by
// the hysteresis, half of which applies to each store.
func (u *usage) improvesBalance(c *Chain, from, to chain.StoreID) bool {
	margin, tolerance := hysteresis/2*u.weight(c), u.toleratedGap(u.kindOf(c), from, to)
	return u.fraction(c, from, -margin) >= u.fraction(c, to, margin) && u.fraction(c, from, -tolerance) > u.fraction(c, to, 0)
}

// toleratedGap returns the largest difference in bytes that causes no move: a tenth of the source's bytes or four standard
// deviations, whichever is larger. Chunks go to random chains, so a store with n of them deviates by about √n.
//
// Chance does not explain the gap to a target with few data chains, such as a new store. The result is then capped at half
// of the source's bytes, as it is for small tablets. Large tablets tolerate only the tenth.
func (u *usage) toleratedGap(k *kindUsage, from, to chain.StoreID) float64 {
	const deviations = 4
	bytes := float64(k.bytes[from])
	byChance := deviations * math.Sqrt(max(bytes, 0)*chain.MaxChunk)
	switch {
	case k == &u.large: // rows are too small to deviate by chance
		byChance = 0
	case k == &u.small || u.chainsPerByte(to) < u.chainsPerByte(from)*3/4:
		byChance = min(byChance, bytes/2)
	}
	return max(bytes/10, byChance)
}

// chainsPerByte returns the number of a store's data chains, relative to its capacity.
func (u *usage) chainsPerByte(id chain.StoreID) float64 {
	return float64(u.data.replicas[id]) / float64(max(u.capacity[id], minDataBase))
}

// bytes returns the size of the replicas that a store keeps.
func (u *usage) bytes(id chain.StoreID) int64 {
	return u.small.bytes[id] + u.large.bytes[id] + u.data.bytes[id]
}

// replicas returns the number of replicas that a store keeps.
func (u *usage) replicas(id chain.StoreID) int {
	return int(u.small.replicas[id] + u.large.replicas[id] + u.data.replicas[id])
}
