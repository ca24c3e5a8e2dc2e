package balance

import (
	"math"

	"catena/chain"
)

// Usage measures how full a store is when the moves in progress have ended, relative to its capacity.
// Small tablets, large tablets and data chains are measured
// separately. Otherwise many small tablets would move to make up for one large chain, and one store would serve them all.
//
// Invariant: a move for balance lowers the sum of weight²/capacity of its kind, and data chains do not affect the sum of the index
// chains. So these moves end unless the chains grow.
type Usage struct {
	// Capacity is the store's share of its disk; 0 unless it is up.
	Capacity int64
	// Kept is the part of it that chunks leave to the index.
	Kept int64
	// bytes and replicas count members and joiners, but not the members that moves replace.
	bytes, replicas [Kinds]int64
}

// The kinds of chains that are balanced separately.
const (
	SmallTablets = iota
	LargeTablets
	DataChains
	// LeavingPositions belong to codes that are being left. They are about to vanish, so they neither move for balance nor cause moves.
	LeavingPositions
	// Kinds is the number of kinds.
	Kinds
)

// Weight is what a replica of a chain adds to the usage of its store.
type Weight struct {
	// Kind is one of the kinds of chains.
	Kind int
	// Base is the same for all chains of a kind, and allows for growth. Empty chains are therefore spread by count.
	Size, Base int64
}

func (w *Weight) total() float64 { return float64(w.Size + w.Base) }

const (
	// MinIndexBase is large, because even a small tablet receives all the requests for its buckets.
	MinIndexBase = 256 << 20
	// MinDataBase is the least Weight.Base of a chain with chunks.
	MinDataBase = 1 << 20
)

// Add adds n replicas of a chain to a store; n is 1 or -1.
func (u *Usage) Add(w *Weight, n int64) {
	u.bytes[w.Kind] += n * w.Size
	u.replicas[w.Kind] += n
}

// Fraction returns the weight of a store's chains of w's kind, plus extra bytes, relative to its capacity for them.
func (u *Usage) Fraction(w *Weight, extra float64) float64 {
	return (float64(u.bytes[w.Kind]+u.replicas[w.Kind]*w.Base) + extra) / u.CapacityFor(w)
}

// CapacityFor returns the space that the store has for chains of w's kind.
func (u *Usage) CapacityFor(w *Weight) float64 {
	capacity := u.Capacity
	if w.Kind == DataChains {
		capacity = u.CapacityForChunks()
	}
	return float64(max(capacity, MinDataBase))
}

// CapacityForChunks returns the space that the index leaves to chunks.
func (u *Usage) CapacityForChunks() int64 {
	return u.Capacity - u.Kept - u.bytes[SmallTablets] - u.bytes[LargeTablets]
}

// Level returns how full a store would be with n more replicas of a chain, scaled to an integer for use in a cost.
func (u *Usage) Level(w *Weight, n float64) int { return int(u.Fraction(w, n*w.total()) * (1 << 32)) }

// Hysteresis is the smallest difference between two stores that causes a move, in multiples of the chain's weight. It keeps
// growth and measurement errors from moving the replica back.
const Hysteresis = 1.5

// Improves reports whether a move evens out the usage of two stores. They must differ by more than toleratedGap, and by
// the hysteresis, half of which applies to each store.
func Improves(w *Weight, from, to *Usage) bool {
	margin := Hysteresis / 2 * w.total()
	return from.Fraction(w, -margin) >= to.Fraction(w, margin) && from.Fraction(w, -toleratedGap(w.Kind, from, to)) > to.Fraction(w, 0)
}

// FullestTarget returns a fraction above which Improves accepts no target of at most this capacity.
func (u *Usage) FullestTarget(w *Weight, capacity float64) float64 {
	const rounding = 1e-12
	margin := Hysteresis / 2 * w.total()
	return min(u.Fraction(w, -margin)-margin/capacity+rounding, u.Fraction(w, -toleratedGap(w.Kind, u, &Usage{})))
}

// toleratedGap returns the largest difference in bytes that causes no move: a tenth of the source's bytes or four standard
// deviations, whichever is larger. Chunks go to random chains, so a store with n of them deviates by about √n.
//
// Chance does not explain the gap to a target with few data chains, such as a new store. The result is then capped at half
// of the source's bytes, as it is for small tablets. Large tablets tolerate only the tenth.
func toleratedGap(kind int, from, to *Usage) float64 {
	const deviations = 4
	bytes := float64(from.bytes[kind])
	byChance := deviations * math.Sqrt(max(bytes, 0)*chain.MaxChunk)
	switch {
	case kind == LargeTablets: // rows are too small to deviate by chance
		byChance = 0
	case kind == SmallTablets || to.chainsPerByte() < from.chainsPerByte()*3/4:
		byChance = min(byChance, bytes/2)
	}
	return max(bytes/10, byChance)
}

// chainsPerByte returns the number of a store's data chains, relative to its capacity.
func (u *Usage) chainsPerByte() float64 {
	return float64(u.replicas[DataChains]) / float64(max(u.Capacity, MinDataBase))
}

// Bytes returns the size of the store's replicas of all kinds.
func (u *Usage) Bytes() int64 { return sum(u.bytes) }

// Replicas returns their number.
func (u *Usage) Replicas() int64 { return sum(u.replicas) }

func sum(byKind [Kinds]int64) (n int64) {
	for _, v := range byKind {
		n += v
	}
	return n
}
