package state

import (
	"math"

	"catena/chain"
)

// A store fills, and is the source of, a limited number of joiners at a time. The limits count only joiners that are at least as urgent as the
// new one. So an urgent copy never waits for a slot of a long move, and no work is thrown away: the store divides its time between them.

// rank orders copies. The lowest is the most urgent.
type rank int

const moveRank rank = math.MaxInt

// repairRank returns the rank of a chain that lacks a member: the fewest working members first, and tablets before data chains.
func (c *chainView) repairRank() rank {
	return rank(2*c.working() + oneIf(c.Config.Kind != chain.KindIndex))
}

// copies are the copies in which a store takes part, including planned ones.
type copies struct {
	// in has the joiners that take a slot on the store, and out those that it fills.
	in, out []slot
	// backlog is the number of bytes that the store has yet to read and write. It includes the reads for repairs that have not begun.
	backlog int64
}

// slot is the part that a joiner has in the limits of a store. A whole one weighs passJoiners.
type slot struct {
	rank
	weight int
}

const (
	// passJoiners is how many joiners of chains with chunks count as one. A store serves them all in one pass over its disk, and
	// each further pass would take as long again. Before chain.FeatureDiskOrder, each of them seeks for itself.
	passJoiners = 16
	// passTablets is the same for large tablets on hard disks. They are fewer, and each joiner holds pages in memory.
	passTablets = 4
	// backlogUnit is about two minutes of a hard disk. Smaller differences between backlogs do not affect placement.
	backlogUnit = 16 << 30
	// maxCatchUp is the most that a returning member may lack to join without a slot. A turn would take longer than its copy.
	maxCatchUp = 64 << 20
)

// slots counts the copies in which each store takes part, and applies the limits on them.
//
// Invariant: the counts include the copies that this run has planned.
type slots struct {
	cluster *clusterView
	space   *space
	limits  *Limits
	feature uint32
	// byStore is indexed by storeView.index.
	byStore []copies
}

func newSlots(cluster *clusterView, space *space, limits *Limits, feature uint32) *slots {
	return &slots{cluster: cluster, space: space, limits: limits, feature: feature, byStore: make([]copies, len(cluster.stores))}
}

func (sl *slots) of(s *storeView) *copies { return &sl.byStore[s.index] }

// backlog returns the number of bytes that a store has yet to read and write.
func (sl *slots) backlog(s *storeView) int64 { return sl.of(s).backlog }

// countRebuild adds a planned rebuild to the backlog of its store. It takes no slot.
func (sl *slots) countRebuild(c *chainView, r chain.ReplicaID) {
	sl.of(sl.cluster.store(r.Store)).backlog += sl.space.leftToCopy(c, r)
}

// countUpTo returns how many whole slots the copies take that are at least as urgent as r.
func countUpTo(all []slot, r rank) (n int) {
	for _, o := range all {
		n += o.weight * oneIf(o.rank <= r)
	}
	return n / passJoiners
}

func (sl *slots) isBusyTarget(s *storeView, r rank) bool {
	return countUpTo(sl.of(s).in, r) >= sl.limits.JoinsPerTarget
}

func (sl *slots) isBusySource(s *storeView, r rank) bool {
	return countUpTo(sl.of(s).out, r) >= sl.limits.JoinsPerSource
}

// wouldCrowd reports whether a joiner must wait, because it may not fit beside those that its store has. The joiners of a pass end
// together, so none of them would end.
func (sl *slots) wouldCrowd(c *chainView, s *storeView, r rank) bool {
	joiners := 0
	for _, o := range sl.of(s).in {
		joiners += oneIf(o.rank <= r)
	}
	fits := s.health.Free == 0 || s.room.left()-sl.space.spaceFor(c, c.joiner(s.ID)) > MinFreeAfterCopy
	return !fits && joiners >= sl.limits.JoinsPerTarget
}

// needsSlot reports whether the limits apply to a joiner. All chains of a full store may have one at once, because removals
// free its space only in those.
func (sl *slots) needsSlot(c *chainView, joiner chain.ReplicaID, r rank) bool {
	catchesUp := r != moveRank && c.wasFilled(joiner) && sl.space.leftToCopy(c, joiner) <= maxCatchUp
	return !catchesUp && !sl.cluster.store(joiner.Store).health.Full
}

// countCopies counts the copies in progress, and the reads of those that are due. isMove reports whether a chain could do
// without its joiner.
func (sl *slots) countCopies(isMove func(*chainView) bool) {
	for _, c := range sl.cluster.unsteady {
		switch cfg := &c.Config; {
		case c.needsDecoding():
			left := c.estimate
			if c.IsRebuilding() {
				left = sl.space.leftToDecode(c)
			}
			for i := range c.group {
				sl.of(c.group[i].stores[0]).backlog += left
			}
		case len(cfg.Syncing) > 0:
			sl.countJoiner(c, cfg.Syncing[0], isMove(c))
			sl.of(c.source()).backlog += sl.space.leftToCopy(c, cfg.Syncing[0])
		case len(cfg.Serving) < int(cfg.Factor):
			sl.of(c.tail()).backlog += c.estimate
		}
	}
}

// countJoiner takes a joiner's slots, and adds it to the backlog of its store.
func (sl *slots) countJoiner(c *chainView, joiner chain.ReplicaID, isMove bool) {
	to, from, r := sl.of(sl.cluster.store(joiner.Store)), sl.of(c.source()), c.repairRank()
	if isMove {
		r = moveRank
	}
	if sl.needsSlot(c, joiner, r) {
		taken := slot{r, passJoiners}
		switch {
		case sl.feature < chain.FeatureDiskOrder:
		case c.Config.Kind.HasChunks():
			taken.weight = 1
		case c.estimate >= sl.limits.largeTabletBytes() && c.source().Class != chain.ClassSSD:
			taken.weight = passJoiners / passTablets
		}
		to.in, from.out = append(to.in, taken), append(from.out, taken)
	}
	to.backlog += sl.space.leftToCopy(c, joiner)
}
