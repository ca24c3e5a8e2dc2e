package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// Two neighbours can stall their chain while the masters reach both stores. The masters cannot tell which one is at
// fault, so they evict the one with the most disputes. A wrong choice costs a resync.

// Complaint is a report of a transient fault. It holds only while its sender repeats it.
type Complaint struct {
	chain.Report
	// First and Last are when it first and last arrived.
	First, Last chain.Instant
}

// dispute is a fault of the link between two neighbours. succ is the successor or joiner of pred.
type dispute struct {
	pred, succ chain.ReplicaID
	// stalls is set if the fault has held up the chain for Limits.DisputeAfter.
	stalls bool
	// lasted is how long the two have complained about silence.
	lasted int64
}

// disputes finds the broken links of chains in the complaints of their members, and chooses whom to evict.
//
// Invariant: it evicts a member only if the others can commit without it.
type disputes struct {
	members *memberStatus
	chains  []*Chain
	hostOf  func(chain.StoreID) hostPath
	// stallsAfter is Limits.DisputeAfter.
	stallsAfter int64
	// complaints has Observed.Complaints by chain. opponentsOf caches the results of opponents.
	complaints  map[chain.ChainID][]Complaint
	opponentsOf map[chain.ReportKind]map[hostPath][]hostPath
}

func newDisputes(st *State, obs *Observed, members *memberStatus) *disputes {
	ds := &disputes{members: members, chains: st.Chains, hostOf: st.stores().hostOf, stallsAfter: obs.Limits.DisputeAfter}
	for _, k := range obs.Complaints {
		put(&ds.complaints, k.Chain, append(ds.complaints[k.Chain], k))
	}
	return ds
}

func (ds *disputes) hasComplaints(id chain.ChainID) bool { return len(ds.complaints[id]) > 0 }

// list returns the disputes of a chain that complaints of one kind show, at most one for each link. Within a host,
// there is no network and only one clock, so a complaint can only mean that a disk or the processors are slow.
func (ds *disputes) list(c *Chain, kind chain.ReportKind) (out []dispute) {
	cfg := &c.Config
	if !ds.hasComplaints(cfg.Chain) {
		return nil
	}
	for _, succ := range slices.Concat(cfg.Serving, cfg.Syncing) {
		d := dispute{pred: cfg.Pred(succ), succ: succ}
		if d.pred.IsZero() {
			continue
		}
		if !ds.members.isUp(d.pred.Store) || !ds.members.isUp(succ.Store) || ds.hostOf(d.pred.Store) == ds.hostOf(succ.Store) {
			continue
		}
		if ds.hasFault(c, kind, &d) {
			out = append(out, d)
		}
	}
	return out
}

// hasFault reports whether a link has a fault, and sets d.stalls.
func (ds *disputes) hasFault(c *Chain, kind chain.ReportKind, d *dispute) bool {
	if kind == chain.ReportClockSkew {
		return ds.hasClockFault(c, d)
	}
	fromPred, predLasted := ds.complaint(c, kind, d.pred, d.succ)
	fromSucc, succLasted := ds.complaint(c, kind, d.succ, d.pred)
	d.lasted = max(predLasted, succLasted)
	d.stalls = d.lasted >= ds.stallsAfter
	return fromPred || fromSucc
}

// hasClockFault is hasFault for clocks. Clocks that differ do harm only if a follower defers an entry that its predecessor
// has accepted, or if the head is behind the tablet's time. If all clocks were set back, another head would be no better.
func (ds *disputes) hasClockFault(c *Chain, d *dispute) bool {
	differ, _ := ds.complaint(c, chain.ReportClockSkew, d.pred, d.succ)
	defers, deferredFor := ds.complaint(c, chain.ReportClockSkew, d.succ, d.succ)
	_, behindFor := ds.complaint(c, chain.ReportClockSkew, d.pred, d.pred)
	limit := ds.stallsAfter
	d.stalls = deferredFor >= limit || differ && behindFor >= limit && d.pred == c.Config.Head()
	return differ || defers
}

// complaint reports whether a replica complains about another in the current epoch, and for how long it has done
// so. Time counts only since both stores are up.
func (ds *disputes) complaint(c *Chain, kind chain.ReportKind, from, about chain.ReplicaID) (made bool, lasted int64) {
	for _, k := range ds.complaints[c.Config.Chain] {
		if k.Kind == kind && k.From == from && k.Replica == about && k.Epoch == c.Config.Epoch {
			since := max(k.First, ds.members.health(from.Store).Since, ds.members.health(about.Store).Since)
			return true, int64(k.Last - since)
		}
	}
	return false, 0
}

// Partitioned returns the chains in which two members cannot reach each other, although neither may be evicted. They accept
// no writes until the network heals, or a third store has taken the place of one.
func Partitioned(st *State, obs Observed) map[chain.ChainID]bool {
	if len(obs.Complaints) == 0 {
		return nil
	}
	p, out := newPlanner(st, obs), map[chain.ChainID]bool{}
	for _, c := range st.Chains {
		for _, d := range p.disputes.list(c, chain.ReportUnreachable) {
			if d.stalls && !c.Config.IsSyncing(d.succ) && !p.disputes.mayEvict(c, d.pred) && !p.disputes.mayEvict(c, d.succ) {
				out[c.Config.Chain] = true
			}
		}
	}
	return out
}

// evictSkewed ends a stall between neighbours whose clocks differ.
func (ds *disputes) evictSkewed(c *Chain) *ChangeChain {
	return ds.evict(c, chain.ReportClockSkew, "it and %s disagree about the time")
}

// evict removes one side of a dispute that stalls the chain. reason has a %s for the other side. A joiner always
// loses, but only after the members' own disputes are over: the fault may be the tail's.
func (ds *disputes) evict(c *Chain, kind chain.ReportKind, reason string) *ChangeChain {
	all := ds.list(c, kind)
	var best *ChangeChain
	var cost []int
	consider := func(r, other chain.ReplicaID) {
		if cs := ds.evictionCost(c, kind, all, r); ds.mayEvict(c, r) && (best == nil || slices.Compare(cs, cost) < 0) {
			best, cost = &ChangeChain{Kind: ChangeRemove, Replicas: []chain.ReplicaID{r}, Evicts: true, Reason: fmt.Sprintf(reason, other)}, cs
		}
	}
	for _, d := range all { // the joiner's comes last
		switch {
		case !d.stalls:
		case !c.Config.IsSyncing(d.succ):
			consider(d.succ, d.pred)
			consider(d.pred, d.succ)
		case best == nil:
			return &ChangeChain{Kind: ChangeDrop, Replicas: []chain.ReplicaID{d.succ}, Evicts: true, Reason: fmt.Sprintf(reason, d.pred)}
		}
	}
	return best
}

// mayEvict reports whether enough members work for the chain to commit without r.
func (ds *disputes) mayEvict(c *Chain, r chain.ReplicaID) bool {
	others := slices.DeleteFunc(slices.Clone(c.Config.Serving), func(m chain.ReplicaID) bool { return m == r || !ds.members.works(c, m) })
	return len(others) >= int(c.Config.MinAck) && ds.members.canSpare(c, []chain.ReplicaID{r})
}

// evictionCost returns a sort key for a member; the lowest is evicted. The criteria are, in order:
//   - the most disputes in its chain;
//   - disputes of its host with the most other hosts;
//   - being the head or the tail, because the other side then has a second link, which works.
func (ds *disputes) evictionCost(c *Chain, kind chain.ReportKind, all []dispute, r chain.ReplicaID) []int {
	own, inner := 0, 1
	for _, d := range all {
		if d.pred == r || d.succ == r {
			own++
		}
	}
	if r == c.Config.Head() || r == c.Config.Tail() {
		inner = 0
	}
	return []int{-own, -len(ds.opponents(kind)[ds.hostOf(r.Store)]), inner}
}

// opponents returns, for each host, the hosts with which it has a dispute in any chain.
func (ds *disputes) opponents(kind chain.ReportKind) map[hostPath][]hostPath {
	if known := ds.opponentsOf[kind]; known != nil {
		return known
	}
	out := map[hostPath][]hostPath{}
	for _, c := range ds.chains {
		for _, d := range ds.list(c, kind) {
			if a, b := ds.hostOf(d.pred.Store), ds.hostOf(d.succ.Store); !slices.Contains(out[a], b) {
				out[a], out[b] = append(out[a], b), append(out[b], a)
			}
		}
	}
	put(&ds.opponentsOf, kind, out)
	return out
}

// isClockBehind reports whether a member has complained in the current epoch that its clock is at least this far behind an entry.
func (ds *disputes) isClockBehind(c *Chain, r chain.ReplicaID, nanos int64) bool {
	return slices.ContainsFunc(ds.complaints[c.Config.Chain], func(k Complaint) bool {
		return k.From == r && k.Epoch == c.Config.Epoch && k.BehindMs >= nanos/chain.Millisecond
	})
}

// mayRemainAlone reports whether a chain loses nothing if it continues from r, even if one disk was restored from an older
// image. A data chain needs no proof: the other member keeps each chunk that an object needs until all members have it.
func (ds *disputes) mayRemainAlone(c *Chain, r, other chain.ReplicaID) bool {
	if !c.Config.IsSettled(r) || !ds.members.isIntact(c, r) {
		return false
	}
	if c.Config.Kind.HasChunks() {
		return true
	}
	own, theirs := ds.logEnd(c, r), ds.logEnd(c, other)
	return own != nil && theirs != nil && own.Covers(*theirs)
}

// logEnd returns what a member has reported about its log in the current epoch and since its store is up, or nil.
func (ds *disputes) logEnd(c *Chain, r chain.ReplicaID) *chain.LogEnd {
	for _, k := range ds.complaints[c.Config.Chain] {
		if k.Kind == chain.ReportLogEnd && k.From == r && k.Epoch == c.Config.Epoch && k.Last >= ds.members.health(r.Store).Since {
			return &k.Log
		}
	}
	return nil
}

// whyStalled describes a dispute that stalls a chain; empty if there is none.
func (ds *disputes) whyStalled(c *Chain) string {
	for _, d := range ds.list(c, chain.ReportClockSkew) {
		if d.stalls {
			return fmt.Sprintf("%s and %s disagree about the time, and the chain needs both to commit. Check the clocks of their hosts", d.pred, d.succ)
		}
	}
	for _, d := range ds.list(c, chain.ReportUnreachable) {
		if d.stalls {
			return fmt.Sprintf("%s and %s cannot reach each other, and the chain needs both to commit. Check the network between their hosts", d.pred, d.succ)
		}
	}
	return ""
}

// whyUnaudited describes two members that cannot compare their chunks; empty if there are none. They are not neighbours, so
// the chain works. An eviction would only cost it a copy.
func (ds *disputes) whyUnaudited(c *Chain) string {
	cfg := &c.Config
	for _, k := range ds.complaints[cfg.Chain] {
		areNeighbours := cfg.Pred(k.From) == k.Replica || cfg.Pred(k.Replica) == k.From
		if k.Kind == chain.ReportUnreachable && k.Epoch == cfg.Epoch && !areNeighbours {
			return fmt.Sprintf("%s cannot reach %s to compare their chunks. The chain works, but does not count as complete. "+
				"Check the network between their hosts", k.From, k.Replica)
		}
	}
	return ""
}
