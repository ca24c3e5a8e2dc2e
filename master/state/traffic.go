package state

import (
	"slices"

	"catena/chain"
)

// This file spreads the requests to tablets over the stores. Moves even out the replicas of busy tablets, and rotations their
// heads and tails.
//
// Invariant: each such change lowers a sum of squares over the stores. No move for balance raises that of the replicas, except
// among stores with a light load. So the changes end unless the load shifts. All tablets count, because a load that hovers around
// a threshold would look like a shift.

// TabletLoad is the last measurement of a tablet. Writes are from its head and reads from its tail.
type TabletLoad struct {
	chain.TabletStats
	// Current is set if the tablet's epoch and range have not changed since.
	Current bool
}

// Requests returns the requests per second.
func (t TabletLoad) Requests() int64 { return t.Writes + t.Reads }

const (
	// busyRate is the minimum number of requests per second for moving or rotating a tablet.
	busyRate = 100
	// lightLoad is the sum of replicaRate up to which a store may get any tablet for balance. It is too little to cause another move.
	lightLoad = busyRate / 2
)

func (o *Observed) isBusy(c *Chain) bool { return o.Tablets[c.Config.Chain].Requests() >= busyRate }

// traffic has the requests per second that tablets cause on each store.
type traffic struct {
	// replicas sums replicaRate. ends sums the writes of heads and the reads of tails.
	replicas, ends map[chain.StoreID]int64
	// isSteady is set if all busy tablets were measured since their last change. That allows one change for each measurement.
	isSteady bool
}

func newTraffic(st *State, obs *Observed) traffic {
	t := traffic{replicas: map[chain.StoreID]int64{}, ends: map[chain.StoreID]int64{}, isSteady: true}
	for _, c := range st.Chains {
		cfg, load := &c.Config, obs.Tablets[c.Config.Chain]
		if load.Requests() == 0 || obs.hasMemberDown(st, c) { // its last load may never be replaced
			continue
		}
		t.isSteady = t.isSteady && (!obs.isBusy(c) || load.Current && c.Leaver.Store.IsZero())
		t.ends[cfg.Head().Store] += load.Writes
		t.ends[cfg.Tail().Store] += load.Reads
		for _, r := range slices.Concat(cfg.Serving, cfg.Syncing) {
			if r.Store != c.Leaver.Store {
				t.replicas[r.Store] += obs.replicaRate(c)
			}
		}
	}
	return t
}

// replicaRate returns the load of a replica of a tablet, averaged over its positions. It is 0 for other chains.
func (o *Observed) replicaRate(c *Chain) int64 {
	load := o.Tablets[c.Config.Chain]
	return load.Writes + load.Reads/int64(c.Config.Factor)
}

// noteMove records a planned move of a replica with this rate.
func (t *traffic) noteMove(m move, rate int64) {
	t.replicas[m.from.ID] -= rate
	t.replicas[m.to.ID] += rate
	t.isSteady = t.isSteady && rate == 0
}

// gap returns by how much the source of a move is busier than its target.
func (t *traffic) gap(m move) int64 { return t.replicas[m.from.ID] - t.replicas[m.to.ID] }

// whyRelieve is the rule for moving a replica of a busy tablet to a store with fewer requests.
func (p *planner) whyRelieve(c *Chain, m move) string {
	rate := p.obs.replicaRate(c)
	if !p.obs.isBusy(c) || !p.traffic.isSteady || p.traffic.gap(m) < max(int64(hysteresis*float64(rate)), p.traffic.replicas[m.from.ID]/4) {
		return ""
	}
	if m.classGain(c) < 0 || m.spreadGain < 0 || !p.allowsOptionalMove(c, m) {
		return ""
	}
	return "is busier than others"
}

// worsensTraffic reports whether a move would spread the requests less evenly, and give its target more than a light load.
func (p *planner) worsensTraffic(c *Chain, m move) bool {
	rate := p.obs.replicaRate(c)
	return rate > 0 && p.traffic.gap(m) < rate && p.traffic.replicas[m.to.ID]+rate > lightLoad
}

// planRotation makes the tail of at most one busy tablet its head.
func (p *planner) planRotation(chains []*Chain) {
	for _, c := range chains {
		if p.traffic.isSteady && p.obs.isBusy(c) && !p.changed[c.Config.Chain] && p.st.hasSoundMembers(c) && p.gainsByRotation(c) {
			p.change(c, ChangeChain{Kind: ChangeRotate, Replicas: []chain.ReplicaID{c.Config.Tail()}, Choice: true, Reason: "it spreads busy heads and tails"})
			return
		}
	}
}

// gainsByRotation reports whether a rotation would put a chain's head and tail on stores that are clearly less busy. It does not
// look further ahead, because other tablets would react to the positions in between, without end.
func (p *planner) gainsByRotation(c *Chain) bool {
	members, load := c.Config.Serving, p.obs.Tablets[c.Config.Chain]
	last := len(members) - 1
	others := func(i int) int64 {
		return p.traffic.ends[members[i].Store] - load.Writes*int64(oneIf(i == 0)) - load.Reads*int64(oneIf(i == last))
	}
	cost := func(head, tail int) int64 { return load.Writes*others(head) + load.Reads*others(tail) }
	now := cost(0, last)
	margin := max(now, load.Requests()*load.Requests()) / 4
	return last > 0 && cost(last, last-1) < now-margin
}
