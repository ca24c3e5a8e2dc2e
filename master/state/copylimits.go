package state

import (
	"math"

	"catena/chain"
)

// A store fills, and is the source of, a limited number of joiners at a time. The limits count only joiners that are at least as urgent as the
// new one. So an urgent copy never waits for a long move, and no work is thrown away: the store divides its time between them.

// rank orders copies. The lowest is the most urgent.
type rank int

const moveRank rank = math.MaxInt

// repairRank returns the rank of a chain that lacks a member: the fewest working members first, and tablets before data chains.
func (c *chainView) repairRank() rank {
	return rank(2*c.working() + oneIf(c.Config.Kind != chain.KindIndex))
}

// copies are the copies in which a store takes part, including planned ones.
type copies struct {
	// in has the joiners that count against the limit of the store, and out those that it fills.
	in, out []countedJoiner
	// backlog is the number of bytes that the store has yet to read and write. It includes the reads for repairs that have not begun.
	backlog int64
}

// countedJoiner is the part that a joiner has in the limits of a store. A whole one weighs passJoiners.
type countedJoiner struct {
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
	// maxCatchUp is the most that a returning member may lack to be exempt from the limits. The wait would take longer than its copy.
	maxCatchUp = 64 << 20
)

// copyLimiter counts the copies in which each store takes part, and applies the limits on them.
//
// Invariant: the counts include the copies that this run has planned.
type copyLimiter struct {
	cluster *clusterView
	space   *space
	limits  *Limits
	feature uint32
	// byStore is indexed by storeView.index.
	byStore []copies
}

func newCopyLimiter(cluster *clusterView, space *space, limits *Limits, feature uint32) *copyLimiter {
	return &copyLimiter{cluster: cluster, space: space, limits: limits, feature: feature, byStore: make([]copies, len(cluster.stores))}
}

func (cl *copyLimiter) of(s *storeView) *copies { return &cl.byStore[s.index] }

// backlog returns the number of bytes that a store has yet to read and write.
func (cl *copyLimiter) backlog(s *storeView) int64 { return cl.of(s).backlog }

// countRebuild adds a planned rebuild to the backlog of its store. The limits do not count it.
func (cl *copyLimiter) countRebuild(c *chainView, r chain.ReplicaID) {
	cl.of(cl.cluster.store(r.Store)).backlog += cl.space.leftToCopy(c, r)
}

// countUpTo returns the weighted number of the joiners that are at least as urgent as r.
func countUpTo(all []countedJoiner, r rank) (n int) {
	for _, o := range all {
		n += o.weight * oneIf(o.rank <= r)
	}
	return n / passJoiners
}

func (cl *copyLimiter) isBusyTarget(s *storeView, r rank) bool {
	return countUpTo(cl.of(s).in, r) >= cl.limits.JoinsPerTarget
}

func (cl *copyLimiter) isBusySource(s *storeView, r rank) bool {
	return countUpTo(cl.of(s).out, r) >= cl.limits.JoinsPerSource
}

// wouldOverfill reports whether a joiner must wait, because it may not fit beside those that its store has. The joiners of a pass end
// together, so none of them would end.
func (cl *copyLimiter) wouldOverfill(c *chainView, s *storeView, r rank) bool {
	joiners := 0
	for _, o := range cl.of(s).in {
		joiners += oneIf(o.rank <= r)
	}
	fits := s.health.Free == 0 || s.room.left()-cl.space.spaceFor(c, c.joiner(s.ID)) > MinFreeAfterCopy
	return !fits && joiners >= cl.limits.JoinsPerTarget
}

// isLimited reports whether the limits apply to a joiner. All chains of a full store may have one at once, because removals
// free its space only in those.
func (cl *copyLimiter) isLimited(c *chainView, joiner chain.ReplicaID, r rank) bool {
	catchesUp := r != moveRank && c.wasFilled(joiner) && cl.space.leftToCopy(c, joiner) <= maxCatchUp
	return !catchesUp && !cl.cluster.store(joiner.Store).health.Full
}

// countCopies counts the copies in progress, and the reads of those that are due. isMove reports whether a chain could do
// without its joiner.
func (cl *copyLimiter) countCopies(isMove func(*chainView) bool) {
	for _, c := range cl.cluster.unsteady {
		switch cfg := &c.Config; {
		case c.needsDecoding():
			left := c.estimate
			if c.IsRebuilding() {
				left = cl.space.leftToDecode(c)
			}
			for i := range c.group {
				cl.of(c.group[i].stores[0]).backlog += left
			}
		case len(cfg.Syncing) > 0:
			cl.countJoiner(c, cfg.Syncing[0], isMove(c))
			cl.of(c.source()).backlog += cl.space.leftToCopy(c, cfg.Syncing[0])
		case len(cfg.Serving) < int(cfg.Factor):
			cl.of(c.tail()).backlog += c.estimate
		}
	}
}

// countJoiner counts a joiner against the limits, and adds it to the backlog of its store.
func (cl *copyLimiter) countJoiner(c *chainView, joiner chain.ReplicaID, isMove bool) {
	to, from, r := cl.of(cl.cluster.store(joiner.Store)), cl.of(c.source()), c.repairRank()
	if isMove {
		r = moveRank
	}
	if cl.isLimited(c, joiner, r) {
		counted := countedJoiner{r, passJoiners}
		switch {
		case cl.feature < chain.FeatureDiskOrder:
		case c.Config.Kind.HasChunks():
			counted.weight = 1
		case c.estimate >= cl.limits.largeTabletBytes() && c.source().Class != chain.ClassSSD:
			counted.weight = passJoiners / passTablets
		}
		to.in, from.out = append(to.in, counted), append(from.out, counted)
	}
	to.backlog += cl.space.leftToCopy(c, joiner)
}
