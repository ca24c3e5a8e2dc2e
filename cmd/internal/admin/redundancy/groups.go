package redundancy

import (
	"slices"

	"catena/chain"
	"catena/master/state"
	"catena/objectd"
)

// Lacking counts the coded chunks that lack a shard.
type Lacking struct {
	// Chunks and Bytes are exact if Uncounted is 0, and lower bounds otherwise. Bytes includes the padding of the shards.
	Chunks, Bytes int64
	// Uncounted is the number of groups that may have more such chunks.
	Uncounted int
}

// LackingShards counts the chunks of all groups that lack a shard.
func (c *Cluster) LackingShards() (out Lacking) {
	for _, g := range c.groups {
		chunks, bytes, isExact := c.countGroup(g)
		out.Chunks, out.Bytes = out.Chunks+chunks, out.Bytes+bytes*int64(g.Code.K)
		if !isExact {
			out.Uncounted++
		}
	}
	return out
}

// countGroup counts the chunks of a group that lack a shard, and the bytes of one shard of each. A rebuilding position has a subset of
// the chunks of the complete ones. Two such subsets may differ, so the smaller one yields only a lower bound.
func (c *Cluster) countGroup(g state.GroupStatus) (chunks, bytes int64, isExact bool) {
	all, isExact := c.completeContents(g)
	if g.IsComplete() {
		return 0, 0, isExact
	}
	var least objectd.Contents
	if len(g.Down) == 0 {
		least = all
		partial := 0
		for _, id := range g.Rebuilding {
			has, _ := c.position(id) // it is empty until its node has started it
			if has.Chunks < least.Chunks {
				least = has
			}
			if has.Chunks < all.Chunks {
				partial++
			}
		}
		isExact = isExact && (partial <= 1 || least.Chunks == 0)
	}
	return all.Chunks - least.Chunks, max(all.Bytes-least.Bytes, 0), isExact
}

// completeContents returns the contents of a complete position of a group, and whether all of these have certain ones. It
// chooses the position with the fewest chunks, because others may have unacknowledged ones.
func (c *Cluster) completeContents(g state.GroupStatus) (least objectd.Contents, isCertain bool) {
	var certain []objectd.Contents
	for id := g.ID; id < g.ID+chain.ChainID(g.Code.Width()); id++ {
		has, known := c.position(id)
		if known && !has.Uncertain && !slices.Contains(g.Down, id) && !slices.Contains(g.Rebuilding, id) {
			certain = append(certain, has)
		}
	}
	if len(certain) == 0 {
		return least, false
	}
	least = slices.MinFunc(certain, func(a, b objectd.Contents) int { return int(a.Chunks - b.Chunks) })
	return least, len(certain) == int(g.Code.K)+g.Margin()
}

// position returns the contents of a position's member.
func (c *Cluster) position(id chain.ChainID) (objectd.Contents, bool) {
	cfg := c.chains[id]
	return c.source(&cfg)
}

// rebuiltSize returns the size that a position has after its rebuild, and false if no sibling has reported.
func (c *Cluster) rebuiltSize(cfg *chain.Config) (size int64, known bool) {
	for _, id := range cfg.Siblings() {
		has, ok := c.position(id)
		size, known = max(size, has.Size), known || ok
	}
	return size, known
}
