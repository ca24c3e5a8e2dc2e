package state

import (
	"slices"

	"catena/chain"
)

// room is the space of the stores. It is for moves that no chain needs, and for missing members of chains
// that can do without them for a while (mayHold).
//
// Invariant: such a move leaves the spare space of its target free, and only a store with less than half
// of its spare space loses replicas. So no move causes another one.
type room struct {
	sizes map[chain.ChainID]int64 // Observed.Sizes
	// free is the measured free space. joining is the space of joiners, including planned ones, which may
	// have taken some of it already. leaving is the space of replicas that have left their chains, or will
	// be replaced by joiners. It becomes free later. total is the sum of free, leaving and the other
	// replicas.
	free, joining, leaving, total map[chain.StoreID]int64
	// decoding is the space that rebuilding positions have yet to take.
	decoding map[chain.StoreID]int64
}

func newRoom(chains []*Chain, obs *Observed) room {
	r := room{
		sizes: obs.Sizes, decoding: map[chain.StoreID]int64{},
		free: map[chain.StoreID]int64{}, joining: map[chain.StoreID]int64{}, leaving: map[chain.StoreID]int64{}, total: map[chain.StoreID]int64{},
	}
	for id, h := range obs.Stores {
		r.free[id], r.leaving[id], r.total[id] = h.Free, h.Leaving, h.Free+h.Leaving
	}
	for _, c := range chains {
		for _, m := range slices.Concat(c.Config.Serving, c.Config.Syncing) {
			r.total[m.Store] += obs.Sizes[c.Config.Chain]
		}
		for _, m := range c.Config.Syncing {
			r.joining[m.Store] += obs.Estimates[c.Config.Chain]
		}
		if c.IsRebuilding() {
			r.decoding[c.Config.Head().Store] += leftToDecode(obs, c)
		}
		if from := c.Leaver.Store; !from.IsZero() {
			r.leaving[from] += obs.Estimates[c.Config.Chain]
		}
		if _, reported := obs.Sizes[c.Config.Chain]; !reported && len(c.Promoted) > 0 {
			r.joining[c.Promoted[len(c.Promoted)-1].Replica.Store] += obs.Estimates[c.Config.Chain] // free may be from before its copy
		}
	}
	return r
}

func leftToDecode(obs *Observed, c *Chain) int64 {
	return max(0, obs.Estimates[c.Config.Chain]-obs.Sizes[c.Config.Chain])
}

// minSpare is some segments of the log and of chunks, which stores take as a whole.
const minSpare = 256 << 20

// MinFreeAfterCopy is the least space that a store must have left after it gets a missing copy.
const MinFreeAfterCopy = minSpare / 2

// spare returns the space that stays free on a store for writes.
func (r *room) spare(id chain.StoreID) int64 { return max(r.total[id]/8, minSpare) }

// left returns the space that is free on a store after its joiners and positions are filled, or less.
func (r *room) left(id chain.StoreID) int64 { return r.free[id] - r.joining[id] - r.decoding[id] }

// leftIfShared is like left, but subtracts the joiners of all stores, because they may share a disk.
func (r *room) leftIfShared(id chain.StoreID) int64 {
	free := r.free[id] - r.decoding[id]
	for _, n := range r.joining {
		free -= n
	}
	return free
}

// fits reports whether a store has room for a chain that moves.
func (r *room) fits(c chain.ChainID, id chain.StoreID) bool {
	return r.leftIfShared(id)-r.sizes[c] > r.spare(id)
}

// mayHold reports whether a store would not be nearly full with a replica that its chain lacks. The
// replacement of a store may be filled further, because the others are as full. obs has the size, which may
// be outdated. If the last copy on this store was given up, joiners may have filled a shared disk.
func (r *room) mayHold(obs *Observed, c *Chain, s *Store) bool {
	h, keep, left := obs.Stores[s.ID], r.spare(s.ID)/2, r.left(s.ID)
	if !s.Replaces.IsZero() {
		keep = MinFreeAfterCopy
	}
	if f, was := c.former(s.ID); was && f.Void && slices.Contains(c.Unfilled, f.Replica) {
		left = r.leftIfShared(s.ID)
	}
	if c.IsRebuilding() && c.HasMember(s.ID) { // the new member takes over the reservation of the old one
		left += leftToDecode(obs, c)
	}
	unknown := h.Free == 0 && !h.Full
	return unknown || left-obs.Estimates[c.Config.Chain] > keep
}

// hasSpare reports whether a store can get replicas.
func (r *room) hasSpare(id chain.StoreID) bool { return r.left(id) > r.spare(id) }

// isLow reports whether a store is nearly full.
func (r *room) isLow(id chain.StoreID) bool { return r.free[id] <= r.spare(id)/2 }

// shortage returns 1 for a store that should lose replicas, and 0 for others: it is not nearly full, or will
// have room when the replicas that have left their chains are removed. Joiners are not subtracted, because
// they may have taken their space already. Otherwise a small store would look short while it is filled, and
// shrink would remove each new copy instead of the old one.
func (r *room) shortage(id chain.StoreID) int {
	if r.isLow(id) && r.free[id]+r.leaving[id] <= r.spare(id) {
		return 1
	}
	return 0
}
