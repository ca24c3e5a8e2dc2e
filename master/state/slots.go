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

// countUpTo returns how many whole slots the copies take that are at least as urgent as r.
func countUpTo(all []slot, r rank) (n int) {
	for _, o := range all {
		n += o.weight * oneIf(o.rank <= r)
	}
	return n / passJoiners
}

func (p *planner) isBusyTarget(s *storeView, r rank) bool {
	return countUpTo(s.copies.in, r) >= p.obs.Limits.JoinsPerTarget
}

func (p *planner) isBusySource(s *storeView, r rank) bool {
	return countUpTo(s.copies.out, r) >= p.obs.Limits.JoinsPerSource
}

// wouldCrowd reports whether a joiner must wait, because it may not fit beside those that its store has. The joiners of a pass end
// together, so none of them would end.
func (p *planner) wouldCrowd(c *chainView, s *storeView, r rank) bool {
	joiners := 0
	for _, o := range s.copies.in {
		joiners += oneIf(o.rank <= r)
	}
	fits := s.health.Free == 0 || s.room.left()-p.spaceFor(c, c.joiner(s.ID)) > MinFreeAfterCopy
	return !fits && joiners >= p.obs.Limits.JoinsPerTarget
}

// needsSlot reports whether the limits apply to a joiner. All chains of a full store may have one at once, because removals
// free its space only in those.
func (p *planner) needsSlot(c *chainView, joiner chain.ReplicaID, r rank) bool {
	catchesUp := r != moveRank && c.wasFilled(joiner) && p.leftToCopy(c, joiner) <= maxCatchUp
	return !catchesUp && !p.store(joiner.Store).health.Full
}

// countCopies counts the copies in progress, and the reads of those that are due.
func (p *planner) countCopies() {
	for _, c := range p.unsteady {
		switch cfg := &c.Config; {
		case c.needsDecoding():
			left := c.estimate
			if c.IsRebuilding() {
				left = p.leftToDecode(c)
			}
			for i := range c.group {
				c.group[i].stores[0].copies.backlog += left
			}
		case len(cfg.Syncing) > 0:
			p.countJoiner(c, cfg.Syncing[0], c.working() >= p.wanted(c.Chain) && len(p.complaints[cfg.Chain]) == 0)
			c.source().copies.backlog += p.leftToCopy(c, cfg.Syncing[0])
		case len(cfg.Serving) < int(cfg.Factor):
			c.tail().copies.backlog += c.estimate
		}
	}
}

// countJoiner takes a joiner's slots, and adds it to the backlog of its store.
func (p *planner) countJoiner(c *chainView, joiner chain.ReplicaID, isMove bool) {
	to, from, r := &p.store(joiner.Store).copies, &c.source().copies, c.repairRank()
	if isMove {
		r = moveRank
	}
	if p.needsSlot(c, joiner, r) {
		taken := slot{r, passJoiners}
		switch {
		case p.st.Feature < chain.FeatureDiskOrder:
		case c.Config.Kind.HasChunks():
			taken.weight = 1
		case c.estimate >= p.largeTabletBytes() && c.source().Class != chain.ClassSSD:
			taken.weight = passJoiners / passTablets
		}
		to.in, from.out = append(to.in, taken), append(from.out, taken)
	}
	to.backlog += p.leftToCopy(c, joiner)
}
