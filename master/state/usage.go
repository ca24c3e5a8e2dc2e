package state

import (
	"cmp"
	"math"

	"catena/chain"
)

// usage measures how full a store is when the moves in progress have ended, relative to its capacity.
// Small tablets, large tablets and data chains are measured
// separately. Otherwise many small tablets would move to make up for one large chain, and one store would serve them all.
//
// Invariant: a move for balance lowers the sum of weight²/capacity of its kind, and data chains do not affect the sum of the index
// chains. So these moves end unless the chains grow.
type usage struct {
	// capacity is the store's share of its disk; 0 unless it is up.
	capacity int64
	// kept is room.kept.
	kept int64
	// bytes and replicas count members and joiners, but not the leavers of moves.
	bytes, replicas [weightKinds]int64
}

// The kinds of chains that are balanced separately.
const (
	smallTablets = iota
	largeTablets
	dataChains
	// leavingPositions belong to codes that are being left. They are about to vanish, so they neither move for balance nor cause moves.
	leavingPositions
	weightKinds
)

// weight is what a replica of a chain adds to the usage of its store.
type weight struct {
	kind int
	// base is the same for all chains of a kind, and allows for growth. Empty chains are therefore spread by count.
	size, base int64
}

func (w *weight) total() float64 { return float64(w.size + w.base) }

const (
	// minIndexBase is large, because even a small tablet receives all the requests for its buckets.
	minIndexBase = 256 << 20
	minDataBase  = 1 << 20
)

func (p *planner) measureUsage() {
	var dataBytes, dataCount int64
	for i := range p.chains {
		c := &p.chains[i]
		if c.weight.size = c.estimate; p.obs.Weights != nil {
			c.weight.size = finalSize(p.obs.Weights, c)
		}
		if c.Config.Kind.HasChunks() && !p.st.Coding.IsLeaving(c.Config.Shard.Code) {
			dataBytes, dataCount = dataBytes+c.weight.size, dataCount+1
		}
	}
	dataBase, largeFrom := max(dataBytes/max(dataCount, 1)/8, minDataBase), p.largeTabletBytes()
	for i := range p.chains {
		c, w := &p.chains[i], &p.chains[i].weight
		switch {
		case p.st.Coding.IsLeaving(c.Config.Shard.Code):
			w.kind = leavingPositions
		case c.Config.Kind != chain.KindIndex:
			w.kind, w.base = dataChains, dataBase
		case w.size >= largeFrom:
			w.kind = largeTablets
		default:
			w.kind, w.base = smallTablets, minIndexBase
		}
		for _, s := range c.stores {
			if s.ID != c.Leaver.Store {
				s.usage.add(w, 1)
			}
		}
	}
	p.measureCapacities()
}

// measureCapacities sets the space that each store that is up can fill. Stores on one disk report the same free space, and get equal shares.
func (p *planner) measureCapacities() {
	type disk struct{ free, used, stores int64 }
	disks, up := make([]disk, len(p.load.domains)+1), p.storesWhere(func(s *storeView) bool { return s.isUp })
	for _, s := range up {
		d := &disks[s.path[diskLevel]]
		*d = disk{max(d.free, s.health.Free), d.used + s.health.Used, d.stores + int64(oneIf(s.Stays()))}
	}
	for _, s := range up {
		d := disks[s.path[diskLevel]]
		s.usage.capacity, s.usage.kept = (d.free+d.used)/max(d.stores, 1), s.room.kept/max(d.stores, 1)
	}
}

// add adds n replicas of a chain to a store; n is 1 or -1.
func (u *usage) add(w *weight, n int64) {
	u.bytes[w.kind] += n * w.size
	u.replicas[w.kind] += n
}

// fraction returns the weight of a store's chains of w's kind, plus extra bytes, relative to its capacity for them.
func (u *usage) fraction(w *weight, extra float64) float64 {
	return (float64(u.bytes[w.kind]+u.replicas[w.kind]*w.base) + extra) / u.capacityFor(w)
}

func (u *usage) capacityFor(w *weight) float64 {
	capacity := u.capacity
	if w.kind == dataChains {
		capacity = u.capacityForChunks()
	}
	return float64(max(capacity, minDataBase))
}

func (u *usage) capacityForChunks() int64 {
	return u.capacity - u.kept - u.bytes[smallTablets] - u.bytes[largeTablets]
}

// level returns how full a store would be with n more replicas of a chain, scaled to an integer for use in a cost.
func (u *usage) level(w *weight, n float64) int { return int(u.fraction(w, n*w.total()) * (1 << 32)) }

// hysteresis is the smallest difference between two stores that causes a move, in multiples of the chain's weight. It keeps
// growth and measurement errors from moving the replica back.
const hysteresis = 1.5

// improvesBalance reports whether a move evens out the usage of two stores. They must differ by more than toleratedGap, and by
// the hysteresis, half of which applies to each store.
func improvesBalance(w *weight, from, to *usage) bool {
	margin := hysteresis / 2 * w.total()
	return from.fraction(w, -margin) >= to.fraction(w, margin) && from.fraction(w, -toleratedGap(w.kind, from, to)) > to.fraction(w, 0)
}

// fullestTarget returns a fraction above which improvesBalance accepts no target of at most this capacity.
func (u *usage) fullestTarget(w *weight, capacity float64) float64 {
	const rounding = 1e-12
	margin := hysteresis / 2 * w.total()
	return min(u.fraction(w, -margin)-margin/capacity+rounding, u.fraction(w, -toleratedGap(w.kind, u, &usage{})))
}

// toleratedGap returns the largest difference in bytes that causes no move: a tenth of the source's bytes or four standard
// deviations, whichever is larger. Chunks go to random chains, so a store with n of them deviates by about √n.
//
// Chance does not explain the gap to a target with few data chains, such as a new store. The result is then capped at half
// of the source's bytes, as it is for small tablets. Large tablets tolerate only the tenth.
func toleratedGap(kind int, from, to *usage) float64 {
	const deviations = 4
	bytes := float64(from.bytes[kind])
	byChance := deviations * math.Sqrt(max(bytes, 0)*chain.MaxChunk)
	switch {
	case kind == largeTablets: // rows are too small to deviate by chance
		byChance = 0
	case kind == smallTablets || to.chainsPerByte() < from.chainsPerByte()*3/4:
		byChance = min(byChance, bytes/2)
	}
	return max(bytes/10, byChance)
}

// chainsPerByte returns the number of a store's data chains, relative to its capacity.
func (u *usage) chainsPerByte() float64 {
	return float64(u.replicas[dataChains]) / float64(max(u.capacity, minDataBase))
}

// sumOfKinds returns the total of usage.bytes or usage.replicas.
func sumOfKinds(n [weightKinds]int64) (sum int64) {
	for _, v := range n {
		sum += v
	}
	return sum
}

// largeTabletBytes returns the size from which on a tablet counts as large.
func (p *planner) largeTabletBytes() int64 { return cmp.Or(p.obs.Limits.SplitBytes/4, minIndexBase) }
