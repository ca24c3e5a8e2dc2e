package state

import (
	"slices"

	"catena/chain"
)

// room is the space of a store. It is for moves that no chain needs, and for missing members of chains
// that can do without them for a while (mayHold).
//
// Invariant: such a move leaves the spare space of its target free, and only a store with less than half
// of its spare space loses replicas. So no move causes another one.
type room struct {
	// free is the measured free space. joining is the space of joiners, including planned ones, which may
	// have taken some of it already. leaving is the space of replicas that have left their chains, or will
	// be replaced by joiners. It becomes free later. total is the sum of free, leaving and the other
	// replicas.
	free, joining, leaving, total int64
	// decoding is the space that rebuilding positions have yet to take.
	decoding int64
	// kept is the part of free that chunks leave to the index.
	kept int64
	// diskJoining sums joining over the stores on the same disk, and allJoining over all stores.
	diskJoining, allJoining *int64
}

// space keeps the room of the stores up to date while replicas are planned, and estimates what each copy needs. No other part
// of the planner changes a room.
//
// Invariant: the room of a store counts all its joiners, also those that this run has planned.
type space struct {
	cluster *clusterView
	// held is Observed.Held.
	held map[chain.StoreID]map[chain.ChainID]int64
}

// newSpace measures the room of all stores.
func newSpace(cluster *clusterView, held map[chain.StoreID]map[chain.ChainID]int64, ssds chain.SSDUse) *space {
	sp := &space{cluster: cluster, held: held}
	sp.measureRoom(ssds)
	return sp
}

func (sp *space) measureRoom(ssds chain.SSDUse) {
	disks, all := make([]int64, len(sp.cluster.load.domains)+1), new(int64)
	for _, s := range sp.cluster.stores {
		h := &s.health
		s.room = room{free: h.Free, leaving: h.Leaving, total: h.Free + h.Leaving, diskJoining: &disks[s.path[diskLevel]], allJoining: all}
		s.room.kept = ssds.KeptForIndex(s.Class, h.Free+h.Used)
	}
	for i := range sp.cluster.chains {
		c := &sp.cluster.chains[i]
		for _, s := range c.stores {
			s.room.total += c.size
			if s.ID == c.Leaver.Store {
				s.room.leaving += c.estimate
			}
		}
		for _, r := range c.Config.Syncing {
			sp.reserve(c, r)
		}
		if c.IsRebuilding() {
			c.stores[0].room.decoding += sp.leftToDecode(c)
		}
		if !c.isMeasured && len(c.Promoted) > 0 {
			sp.reserve(c, c.Promoted[len(c.Promoted)-1].Replica) // free may be from before its copy
		}
	}
}

// roomFor returns the room of a store as it is for the replicas of a chain. So chunks leave an SSD long before tablets do.
func (s *storeView) roomFor(c *chainView) room {
	r := s.room
	if c.Config.Kind.HasChunks() {
		r.free -= r.kept
	}
	return r
}

// spaceFor returns the space that a replica needs beyond what its store has measured, or more.
func (sp *space) spaceFor(c *chainView, r chain.ReplicaID) int64 {
	if c.wasFilled(r) && (sp.held[r.Store] != nil || c.Config.Position(r) < 0) {
		return sp.leftToCopy(c, r)
	}
	return c.estimate // what the store holds may belong to an older incarnation
}

func (sp *space) reserve(c *chainView, joiner chain.ReplicaID) {
	r, bytes := &sp.cluster.store(joiner.Store).room, sp.spaceFor(c, joiner)
	r.joining += bytes
	*r.diskJoining += bytes
	*r.allJoining += bytes
}

// leftToCopy estimates the bytes that a replica lacks. The result is too low by what was deleted while it was away.
func (sp *space) leftToCopy(c *chainView, r chain.ReplicaID) int64 {
	if r.Incarnation == c.Next {
		return c.estimate
	}
	held, isMeasured := sp.held[r.Store]
	if !isMeasured && c.wasFilled(r) {
		return 0
	}
	return max(0, c.estimate-held[c.Config.Chain])
}

// countLeaving records that a move will take a replica from a store.
func (sp *space) countLeaving(c *chainView, from *storeView) { from.room.leaving += c.size }

func (sp *space) leftToDecode(c *chainView) int64 {
	return min(max(0, c.estimate-c.size), sp.spaceFor(c, c.Config.Head()))
}

// minSpare is some segments of the log and of chunks, which stores take as a whole.
const minSpare = 256 << 20

// MinFreeAfterCopy is the space that a store must have left after it gets a missing copy, unless that is small (mayHold).
const MinFreeAfterCopy = minSpare / 2

// minFreeOnReplacement is less than a full store has left beside its replicas, so that a disk of the same size can replace it.
const minFreeOnReplacement = 4 * chain.MaxChunk

// spare returns the space that stays free on a store for writes.
func (r room) spare() int64 { return max(r.total/8, minSpare) }

// left returns the space that is free on a store after its joiners and positions are filled, or less.
func (r room) left() int64 { return r.free - r.joining - r.decoding }

// leftIfShared is like left, but subtracts the joiners of all stores. Stores can share their space without the planner's knowledge,
// as containers or as datasets of one pool do.
func (r room) leftIfShared() int64 { return r.free - *r.allJoining - r.decoding }

// maxHiddenJoining is how much of the joiners of other disks counts against the room for a move. It protects small disks, which
// fill within minutes. Without a limit, a few large moves would stop all others.
const maxHiddenJoining = 16 << 30

// fits reports whether a store has room for a chain that moves.
func (s *storeView) fits(c *chainView) bool { return s.leftWith(c) > s.room.spare() }

// leftWith returns the space that a move of a chain would leave on a store. If the store has given up a copy of that chain before, it may
// share its space. All joiners count then, so that it is not filled and emptied without end.
func (s *storeView) leftWith(c *chainView) int64 {
	r := s.roomFor(c)
	left := r.leftIfShared()
	if f, _ := c.former(s.ID); !f.Void {
		left = max(left, r.free-*r.diskJoining-r.decoding-maxHiddenJoining)
	}
	return left - c.size
}

// lastSpare replaces spare for the tablets of a store that is about to be full.
func (r room) lastSpare() int64 { return max(r.total/32, minSpare) }

// isAboutToStop reports whether a store will soon make a tablet refuse all new objects. The tablet then waits neither for the moves of
// larger chains, nor for a target with all its spare space. The target keeps its lastSpare, so the tablet does not move back.
func (s *storeView) isAboutToStop(c *chainView) bool {
	return c.Config.Kind == chain.KindIndex && s.room.free <= s.room.lastSpare()/2
}

// shouldShed reports whether a store should give up its replica of a chain for lack of space.
func (s *storeView) shouldShed(c *chainView) bool {
	return s.roomFor(c).shortage() > 0 || s.isAboutToStop(c)
}

// smallCopyRatio is how many times its own size a copy must leave free to count as small.
const smallCopyRatio = 16

// mayHold reports whether a store has room for a replica that its chain lacks. The store should not be nearly full with it. But
// refusing a small copy would save little space for writes, and put all new ones at risk. A tablet, which all its objects need, only
// has to fit twice. So does a copy on a store that returns, or on the replacement of one, because the others are as full.
//
// If the last copy on this store was given up, it took more than planned, or joiners have filled a shared disk. The next one gets no
// allowance for its size, so that it is not filled and dropped without end.
func (sp *space) mayHold(c *chainView, s *storeView) bool {
	keep, left, joiner := s.room.spare()/2, s.room.left(), c.joiner(s.ID)
	size, ratio := sp.spaceFor(c, joiner), int64(smallCopyRatio)
	if sp.cluster.isReplacement(c, s) {
		keep, ratio = minFreeOnReplacement, 1
	} else if c.wasFilled(joiner) {
		keep, ratio = MinFreeAfterCopy, 1
	}
	if c.Config.Kind == chain.KindIndex {
		ratio = 1
	}
	if f, _ := c.former(s.ID); f.Void && !c.isCoded() && slices.Contains(c.Unfilled, f.Replica) {
		left = s.room.leftIfShared()
	} else if !c.isCoded() {
		keep = min(keep, ratio*size)
	}
	if c.IsRebuilding() && c.HasMember(s.ID) { // the new member takes over the reservation of the old one
		left += sp.leftToDecode(c)
	}
	unknown := s.health.Free == 0 && !s.health.Full
	return unknown || left-size > keep
}

// hasSpare reports whether a store can get replicas.
func (r room) hasSpare() bool { return r.left() > r.spare() }

// isLow reports whether a store is nearly full.
func (r room) isLow() bool { return r.free <= r.spare()/2 }

// shortage returns 1 for a store that should lose replicas, and 0 for others: it is not nearly full, or will
// have room when the replicas that have left their chains are removed. Joiners are not subtracted, because
// they may have taken their space already. Otherwise a small store would look short while it is filled, and
// shrink would remove each new copy instead of the old one.
func (r room) shortage() int { return oneIf(r.isLow() && r.free+r.leaving <= r.spare()) }
