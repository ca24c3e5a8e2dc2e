package state

import (
	"fmt"

	"catena/chain"
)

// NotableTablet is a tablet that is large, hot or splitting.
type NotableTablet struct {
	chain.Tablet
	// Members are its serving replicas, head first.
	Members []chain.ReplicaID
	// Bytes, Writes and Reads are as in chain.TabletStats. While the tablet is measured again, Bytes is that of its whole chain.
	Bytes, Writes, Reads  int64
	Large, Hot, Splitting bool
	// Pending is set if a split is running or queued, or a measurement is due.
	Pending bool
	// Next is what the masters do about it, or why they do nothing.
	Next string
}

func notableOf(t *chain.Tablet, c *Chain) NotableTablet {
	return NotableTablet{Tablet: *t, Members: c.Config.Serving, Splitting: c.Child != nil}
}

// StalledSplits returns the tablets that are splitting, as a status without a leader describes them.
func (st *State) StalledSplits() (out []NotableTablet) {
	for _, t := range st.Tablets {
		if n := notableOf(&t, st.Chain(t.Chain)); n.Splitting {
			n.Next = "requests and listings that reach the keys being split off FAIL until the masters have a leader; nothing is lost"
			out = append(out, n)
		}
	}
	return out
}

func (sr *splitter) notableTablets() (out []NotableTablet) {
	limits := sr.splitLimits()
	for _, t := range sr.st.Tablets {
		n, load := notableOf(&t, sr.st.Chain(t.Chain)), sr.obs.Tablets[t.Chain]
		if load.Generation != t.Generation { // measured before a split, or never
			load = TabletLoad{TabletStats: chain.TabletStats{Unscanned: true}}
		}
		if load.Unscanned {
			load.Bytes = sr.obs.Estimates[t.Chain]
		}
		n.Bytes, n.Writes, n.Reads, n.Large, n.Hot = load.Bytes, load.Writes, load.Reads, limits.isLarge(load), limits.isHot(load)
		if n.Large || n.Hot || n.Splitting {
			n.Next, n.Pending = sr.explainSplit(&t, load, limits)
			out = append(out, n)
		}
	}
	return out
}

// explainSplit returns NotableTablet.Next and Pending.
func (sr *splitter) explainSplit(t *chain.Tablet, load TabletLoad, limits splitLimits) (next string, pending bool) {
	switch c, blocked := sr.st.Chain(t.Chain), sr.whyNoSplits(limits); {
	case c.Child != nil:
		return sr.explainRunningSplit(c), true
	case len(t.Start) == 0:
		return "it has the records of all buckets, and never splits", false
	case blocked != "":
		return blocked, false
	case limits.sizeOnly && !limits.isLarge(load):
		return "the cluster has so many tablets that they split only by size", false
	case !load.Current || load.Unscanned:
		return "it is being measured again", true
	case limits.splitOf(t, load) == nil:
		return "no split key found yet; likely causes: one hot key, sequential keys, or mostly listings and misses", false
	}
	return sr.explainDueSplit(sr.st.Chain(t.Chain))
}

func (sr *splitter) explainRunningSplit(c *Chain) string {
	if _, without := sr.reportedChild(c); len(without) > 0 {
		return fmt.Sprintf("requests for the keys being split off wait; store %s has not created the new tablet yet", shortID(without[0].Store))
	}
	return "the masters are about to publish the new tablet"
}

func (sr *splitter) explainDueSplit(c *Chain) (next string, pending bool) {
	for _, r := range c.Config.Serving {
		if sr.members.health(r.Store).Full {
			return fmt.Sprintf("it cannot split while store %s is full", shortID(r.Store)), false
		}
	}
	if !sr.cluster.view(c).canMove() || !sr.st.redundancy().hasSoundMembers(c) {
		return "it splits once its chain has finished its repair or move", true
	}
	return "it splits next, or after the other splits on its stores", true
}
