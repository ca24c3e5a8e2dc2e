package state

import "catena/chain"

// NotableTablet is a tablet that is large, hot or splitting.
type NotableTablet struct {
	ID    chain.TabletID
	Chain chain.ChainID
	// Bytes, Writes and Reads are as in chain.TabletStats.
	Bytes, Writes, Reads  int64
	Large, Hot, Splitting bool
	// Next is what the masters do about it, or why they do nothing.
	Next string
}

func (p *planner) notableTablets() (out []NotableTablet) {
	limits := p.splitLimits()
	for _, t := range p.st.Tablets {
		load := p.obs.Tablets[t.Chain]
		if load.Generation != t.Generation { // measured before a split
			load = TabletLoad{}
		}
		n := NotableTablet{
			ID: t.ID, Chain: t.Chain, Bytes: load.Bytes, Writes: load.Writes, Reads: load.Reads,
			Large: limits.isLarge(load), Hot: limits.isHot(load), Splitting: p.st.Chain(t.Chain).Child != nil,
		}
		if n.Large || n.Hot || n.Splitting {
			n.Next = p.explainSplit(&t, limits)
			out = append(out, n)
		}
	}
	return out
}

// explainSplit returns NotableTablet.Next.
func (p *planner) explainSplit(t *chain.Tablet, limits splitLimits) string {
	switch load, blocked := p.obs.Tablets[t.Chain], p.whyNoSplits(limits); {
	case p.st.Chain(t.Chain).Child != nil:
		return "requests for its upper keys wait until its members have created the new tablet"
	case len(t.Start) == 0:
		return "it has the records of all buckets, and never splits"
	case blocked != "":
		return blocked
	case limits.sizeOnly && !limits.isLarge(load):
		return "the cluster has half of its limit of tablets, and keeps the rest for splits by size"
	case !load.Current:
		return "it is being measured again"
	case limits.splitOf(t, load) == nil:
		return "a split would not help: a single key dominates, keys are used in sequence, or few requests are for existing objects"
	}
	return "it splits once its chain is complete and its stores are neither full nor in another split"
}
