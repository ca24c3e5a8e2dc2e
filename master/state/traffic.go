package state

import (
	"slices"

	"catena/chain"
	"catena/master/state/internal/balance"
)

// This file spreads the requests to tablets over the stores. Moves even out the replicas of busy tablets, and rotations their
// heads and tails.
//
// Invariant: each such change lowers a sum of squares over the stores, and no move for balance raises that of the replicas. So
// the changes end unless the load shifts.

// TabletLoad is the last measurement of a tablet. Writes are from its head and reads from its tail.
type TabletLoad struct {
	chain.TabletStats
	// Current is set if the tablet's epoch and range have not changed since.
	Current bool
	// WasBusy is the result of IsBusy for the previous measurement.
	WasBusy bool
}

// Requests returns the requests per second.
func (t TabletLoad) Requests() int64 { return t.Writes + t.Reads }

// busyRate is the minimum number of requests per second at which placement by load begins.
const busyRate = 100

// IsBusy reports whether a tablet is placed by its load. A busy tablet stays so down to half of busyRate. Otherwise a load near
// that rate would cause a move in one measurement, and a move for balance would undo it in the next.
func (t TabletLoad) IsBusy() bool {
	return t.Requests() >= busyRate || t.WasBusy && t.Requests() >= busyRate/2
}

// traffic has the requests per second that busy tablets cause on each store.
type traffic struct {
	// loads is Observed.Tablets.
	loads map[chain.ChainID]TabletLoad
	// replicas sums replicaRate. ends sums the writes of heads and the reads of tails.
	replicas, ends map[chain.StoreID]int64
	// isCurrent is set if all busy tablets were measured since their last change. That allows one change for each measurement.
	isCurrent bool
}

func newTraffic(st *State, obs *Observed) traffic {
	t := traffic{loads: obs.Tablets, replicas: map[chain.StoreID]int64{}, ends: map[chain.StoreID]int64{}, isCurrent: true}
	for id, load := range obs.Tablets {
		c := st.Chain(id)
		if !load.IsBusy() || c == nil || obs.hasMemberDown(st, c) { // its last load may never be replaced
			continue
		}
		cfg := &c.Config
		t.isCurrent = t.isCurrent && load.Current && c.Leaver.Store.IsZero()
		t.ends[cfg.Head().Store] += load.Writes
		t.ends[cfg.Tail().Store] += load.Reads
		for _, r := range slices.Concat(cfg.Serving, cfg.Syncing) {
			if r.Store != c.Leaver.Store {
				t.replicas[r.Store] += t.replicaRate(c)
			}
		}
	}
	return t
}

// replicaRate returns the load of a replica of a busy tablet, averaged over its positions. It is 0 for other chains.
func (t *traffic) replicaRate(c *Chain) int64 {
	if load := t.loads[c.Config.Chain]; load.IsBusy() {
		return load.Writes + load.Reads/int64(c.Config.Factor)
	}
	return 0
}

// noteMove records a planned move of a replica of a chain.
func (t *traffic) noteMove(c *Chain, m move) {
	rate := t.replicaRate(c)
	t.replicas[m.from.ID] -= rate
	t.replicas[m.to.ID] += rate
	t.isCurrent = t.isCurrent && rate == 0
}

// gap returns by how much the source of a move is busier than its target.
func (t *traffic) gap(from, to *storeView) int64 { return t.replicas[from.ID] - t.replicas[to.ID] }

// relieves reports whether two stores differ enough for a replica of a busy tablet to move.
func (t *traffic) relieves(c *chainView, from, to *storeView) bool {
	rate := t.replicaRate(c.Chain)
	return rate > 0 && t.isCurrent && t.gap(from, to) >= max(int64(balance.Hysteresis*float64(rate)), t.replicas[from.ID]/4)
}

// whyRelieve is the rule for moving a replica of a busy tablet to a store with fewer requests.
func (bl *balancer) whyRelieve(c *chainView, m *move) string {
	if !bl.traffic.relieves(c, m.from, m.to) || m.classGain(c) < 0 || m.spreadGain < 0 || !bl.allowsOptionalMove(c, m) {
		return ""
	}
	return "is busier than others"
}

// isWorsenedBy reports whether a move would spread the requests less evenly.
func (t *traffic) isWorsenedBy(c *chainView, m *move) bool {
	rate := t.replicaRate(c.Chain)
	return rate > 0 && t.gap(m.from, m.to) < rate
}

// planRotation makes the tail of at most one busy tablet its head.
func (bl *balancer) planRotation(chains []*chainView) {
	for _, v := range chains {
		c := v.Chain
		isBusy := bl.traffic.isCurrent && bl.traffic.replicaRate(c) > 0
		if isBusy && !bl.out.changes(c) && bl.st.redundancy().hasSoundMembers(c) && bl.traffic.gainsByRotation(c) && !bl.losesSSDTail(v) {
			bl.out.change(c, ChangeChain{Kind: ChangeRotate, Replicas: []chain.ReplicaID{c.Config.Tail()}, Choice: true, Reason: "it spreads busy heads and tails"})
			return
		}
	}
}

// gainsByRotation reports whether a rotation would put a chain's head and tail on stores that are clearly less busy. It does not
// look further ahead, because other tablets would react to the positions in between, without end.
func (t *traffic) gainsByRotation(c *Chain) bool {
	members, load := c.Config.Serving, t.loads[c.Config.Chain]
	last := len(members) - 1
	others := func(i int) int64 {
		return t.ends[members[i].Store] - load.Writes*int64(oneIf(i == 0)) - load.Reads*int64(oneIf(i == last))
	}
	cost := func(head, tail int) int64 { return load.Writes*others(head) + load.Reads*others(tail) }
	now := cost(0, last)
	margin := max(now, load.Requests()*load.Requests()) / 4
	return last > 0 && cost(last, last-1) < now-margin
}
