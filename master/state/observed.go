package state

import (
	"slices"

	"catena/chain"
)

// Observed is the planner's input that is not in the log. It may be wrong or outdated. A change is
// then late, is refused, or causes a resync.
type Observed struct {
	Now chain.Instant
	// Stores has the stores reported on since the current leader started. Nothing is known
	// about the others.
	Stores map[chain.StoreID]Health
	// Reports are the reports that may still be valid, in any order.
	Reports []chain.Report
	// Complaints are the reports that count only while they are repeated, in any order.
	Complaints []Complaint
	// Evictions are those within twice Limits.ReplaceAfter, oldest first.
	Evictions []Eviction
	// Standbys has the chains whose joiner is temporary, with the time of their last ChangeChain.Standby. The name has nothing
	// to do with a standby site.
	Standbys map[chain.ChainID]chain.Instant
	// Offers are stores that are new or have moved, in the order in which they were offered.
	Offers []Offer
	// HasWitness is set if all stores belong to one process, whose masters need no majority.
	HasWitness bool
	// InUse has the stores that operators want to use, also if they are missing or fail to open.
	InUse map[chain.StoreID]bool
	// Sizes has the space that a replica of each chain takes. A chain is missing until it was measured
	// and the stores of its members have reported on its newest epoch. So Health.Free includes its members.
	Sizes map[chain.ChainID]int64
	// LackChunks has the chains with a member that lacks chunks, or may lack some.
	LackChunks map[chain.ChainID]bool
	// Estimates is like Sizes, but has every chain that was ever measured.
	Estimates map[chain.ChainID]int64
	// Weights replaces Estimates as the measure of balance. It has the same chains, but keeps the sizes of data chains
	// steady while they are copied. If it is nil, Estimates is used.
	Weights map[chain.ChainID]int64
	// Held has the space that each chain takes on each store, also for joiners and former members. A store is missing until it was
	// measured. The inner maps are shared and immutable.
	Held map[chain.StoreID]map[chain.ChainID]int64
	// JoinerGrewAt has the time at which Held last grew for each chain's joiner. A chain is missing if that has not happened.
	JoinerGrewAt map[chain.ChainID]chain.Instant
	// OldLeases has the index chains in which a lease of an earlier epoch may not have expired.
	OldLeases map[chain.ChainID]bool
	// OverdueSplits has the chains in which a member has reported its child for a long time.
	OverdueSplits map[chain.ChainID]bool
	// Tablets has the loads of the tablets, by their chains.
	Tablets map[chain.ChainID]TabletLoad
	Limits  Limits
}

// Health is the observed health of a store.
type Health struct {
	// Alive reports whether the store is up, Broken whether its disk had an I/O error.
	Alive, Broken bool
	// WaitsForSpace is set if it is not alive only because its log waits for disk space, and LogRunsOut if that is about to happen.
	WaitsForSpace, LogRunsOut bool
	// Since is when Alive last changed. Flaps counts the recent losses.
	Since chain.Instant
	Flaps int
	// Unheard is set from the loss of another node until the next heartbeat of this store's node.
	Unheard bool
	// MaintenanceLeft is how much longer an operator holds off the replacement of the store, in nanoseconds.
	MaintenanceLeft int64
	// Full reports whether the store has reached its soft limit. It then gets no new replicas,
	// but can rejoin chains with the rows that it has.
	Full bool
	// Free is the space that is left until then. Leaving is the space of replicas that have left
	// their chains, which becomes free when the store removes them.
	Free, Leaving int64
	// Used is the size of the store's data on disk.
	Used int64
	// Device names its file system among those on its disk. Stores with the same one share Free.
	Device string
	// Measuring is set after the store removes a replica, until that space is freed and measured. Leaving is too high
	// in the meantime.
	Measuring bool
	// HadDamage reports whether a read has ever found damaged data on the store.
	HadDamage bool
	// Failing reports whether the disk has damaged a copy that a repair had just written.
	Failing bool
	// Incarnation is the store's incarnation.
	Incarnation uint64
	Reason      string
}

// Offer is a store that can be added, or a known one with its present failure domain.
type Offer struct {
	Store NewStore
	// Replaces is the store that it replaces; zero if none.
	Replaces chain.StoreID
}

// Limits are the planner's limits. Durations are in nanoseconds.
type Limits struct {
	// JoinsPerTarget is the number of joiners that can be filled on one store at a time,
	// JoinsPerSource the number that one store can fill. Less urgent joiners do not count, and those with chunks count less: see copylimits.go.
	JoinsPerTarget, JoinsPerSource int
	// ReplaceAfter is how long to wait for an absent store before its replicas are created
	// elsewhere. The planner does not wait for a broken one.
	ReplaceAfter int64
	// Patience is the longest copy, at CopyRate bytes per second, for which a chain goes below min_ack while members may
	// return. If the copy makes no progress, the chain does so after Patience plus the time of the whole copy, but at most
	// ReplaceAfter. A new voter that makes no progress for Patience is removed.
	Patience, CopyRate int64
	// DisputeAfter is how long a complaint must be repeated before a replica is evicted.
	DisputeAfter int64
	// Hold is a backoff: how long a store must be back after a loss before it gets joiners. It doubles with each further loss, up to
	// 64 times Hold. After a single loss, the store rejoins its own chains at once. The name has nothing to do with hold.go.
	Hold int64
	// Rebalance allows moves.
	Rebalance bool
	// DataChains is the least number of data chains for every four stores. With 0, none are added.
	DataChains int
	// SystemCopies is the number of disks up to which the system tablet gets extra members. With 0, it gets none.
	SystemCopies int
	// SplitBytes is the least size at which a tablet splits, and SplitRate the least number of requests per second. 0 means never.
	SplitBytes, SplitRate int64
}

// DefaultLimits returns the limits of a server.
func DefaultLimits() Limits {
	return Limits{
		JoinsPerTarget: 8, JoinsPerSource: 8, ReplaceAfter: 600 * chain.Second, Hold: 5 * chain.Second, Rebalance: true,
		DisputeAfter: 3 * chain.Second, Patience: 30 * chain.Second, SplitBytes: 128 << 20, SplitRate: 2500,
		CopyRate: 16 << 20, // eight joiners share a disk or a network link
	}
}

// down reports whether a store cannot serve now, according to the log or to its observed health.
func (o *Observed) down(st *State, id chain.StoreID) bool {
	s := st.Store(id)
	if s == nil || s.State != chain.StoreLive {
		return true
	}
	h, known := o.Stores[id]
	return known && (!h.Alive || h.Broken)
}

// WaitLeft returns how much longer an absent store is awaited before its replicas are created elsewhere, in nanoseconds.
func (o *Observed) WaitLeft(id chain.StoreID) int64 {
	h, known := o.Stores[id]
	if !known {
		return max(o.Limits.ReplaceAfter, 1)
	}
	return max(o.Limits.ReplaceAfter-int64(o.Now-h.Since), h.MaintenanceLeft, 0)
}

// IsReplaced reports whether a store was replaced and is not in use again. The log has a store as replaced until it is
// alive again. If it fails to open, it is away like any other store.
func (o *Observed) IsReplaced(s *Store) bool {
	return s.Removed || s.State == chain.StoreReplaced && !o.InUse[s.ID]
}

// up reports whether a store is known to be alive.
func (o *Observed) up(st *State, id chain.StoreID) bool {
	h, known := o.Stores[id]
	return known && h.Alive && !h.Broken && !o.down(st, id)
}

// canJoin reports whether a store can get joiners.
func (o *Observed) canJoin(st *State, id chain.StoreID) bool {
	return !o.Stores[id].Full && o.isStable(st, id)
}

// isStable reports whether a store is up and was not lost recently.
func (o *Observed) isStable(st *State, id chain.StoreID) bool {
	return o.up(st, id) && o.backoffLeft(st, id) == 0
}

// backoffLeft returns the seconds, rounded up, for which a store that is up must stay so before it gets joiners. It is 0 for any other store.
func (o *Observed) backoffLeft(st *State, id chain.StoreID) int64 {
	h := o.Stores[id]
	if h.Flaps == 0 || !o.up(st, id) {
		return 0
	}
	left := o.Limits.Hold<<min(h.Flaps-1, 6) - int64(o.Now-h.Since)
	return max(left+chain.Second-1, 0) / chain.Second
}

// Confirm is what replicas and stores have confirmed themselves.
type Confirm struct {
	// Installed returns the newest epoch that a replica is known to have persisted.
	Installed func(chain.ChainID, chain.ReplicaID) chain.Epoch
	// Down reports whether a store cannot serve now.
	Down func(chain.StoreID) bool
	// Stopped reports whether a replica has reported that it cannot continue, although its store is up.
	Stopped func(chain.ChainID, chain.ReplicaID) bool
}

// serves reports whether a member can serve now.
func (by Confirm) serves(c *Chain, r chain.ReplicaID) bool {
	return !by.Down(r.Store) && !by.Stopped(c.Config.Chain, r)
}

// confirms reports whether the stores of all members answer, and each member has installed the newest epoch.
func (by Confirm) confirms(c *Chain) bool {
	return !slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool {
		return !by.serves(c, r) || by.Installed(c.Config.Chain, r) != c.Config.Epoch
	})
}

// Unwritable returns the chains that take no writes. led reports whether the masters have a leader, and
// partitioned is the result of Partitioned.
func (st *State) Unwritable(by Confirm, led bool, partitioned map[chain.ChainID]bool) (out []*Chain) {
	for _, c := range st.Chains {
		if st.IsUnwritable(c, by, led, partitioned[c.Config.Chain]) {
			out = append(out, c)
		}
	}
	return out
}

// IsUnwritable reports whether a chain takes no writes. A position counts only if its group cannot be read, because data
// chains take its writes.
func (st *State) IsUnwritable(c *Chain, by Confirm, led, isPartitioned bool) bool {
	return (!c.Writable(by, led) || isPartitioned) && !st.chains().canDecode(c, by)
}

// IsUnreadable reports whether a chain is Down, and no siblings can stand in for it.
func (st *State) IsUnreadable(c *Chain, by Confirm) bool {
	return c.Down(by) && !st.chains().canDecode(c, by)
}

// Writable reports whether enough members can serve for the chain to take writes. With a leader,
// min_ack members are enough, because it removes those that are down. Without one, every member
// must be up: each has to acknowledge writes, and to pass on the lease with which the tail serves reads.
func (c *Chain) Writable(by Confirm, led bool) bool {
	up := 0
	for _, r := range c.Config.Serving {
		if by.serves(c, r) {
			up++
		}
	}
	return up >= int(c.Config.MinAck) && (led || up == len(c.Config.Serving))
}

// Down reports whether no settled member can serve. The chain cannot continue from other members, so it serves
// nothing until a complete replica returns or an operator forces a start.
func (c *Chain) Down(by Confirm) bool {
	return !slices.ContainsFunc(c.Config.Settled, func(r chain.ReplicaID) bool { return by.serves(c, r) })
}

// BelowFactor returns the chains that are not fully replicated, except those in which only a move is unfinished, and
// those that have the single copy they need.
func (st *State) BelowFactor(by Confirm) (below []*Chain) {
	st = st.indexed()
	for _, c := range st.Chains {
		if !st.redundancy().hasAllCopies(c, by) && !st.redundancy().hasItsOnlyCopy(c, by) {
			below = append(below, c)
		}
	}
	return below
}

// IsConfirming reports whether a chain of BelowFactor only waits for its members to confirm its newest epoch.
func (st *State) IsConfirming(c *Chain, obs *Observed, by Confirm) bool {
	isFaulty := func(r chain.ReplicaID) bool { return !by.serves(c, r) || !c.isSound(r) }
	return len(c.Config.Settled) >= int(st.FactorOf(c.Config.Kind)) && !c.IsRebuilding() && !obs.LackChunks[c.Config.Chain] && !slices.ContainsFunc(c.Config.Serving, isFaulty)
}

// Refusing returns the chains that refuse new objects because the store of a
// member, or of a joiner, is full. Positions do not count, because data chains take their writes.
func (st *State) Refusing(full func(chain.StoreID) bool) (out []*Chain) {
	for _, c := range st.Chains {
		if !c.isCoded() && slices.ContainsFunc(slices.Concat(c.Config.Serving, c.Config.Syncing), func(r chain.ReplicaID) bool { return full(r.Store) }) {
			out = append(out, c)
		}
	}
	return out
}

// OnlyOn returns the chains that have a replica on a store, possibly a former one, while no good
// settled member on another store can serve. Emptying that store may destroy their last complete copy:
// a chain cannot continue from a member that is not settled. A replica that has stopped counts only if no other one,
// not even on a store that is down, may be better.
func (st *State) OnlyOn(id chain.StoreID, by Confirm) (out []*Chain) {
	for _, c := range st.Chains {
		if st.chains().canDecodeWithout(c, id, by) || st.chains().isUnused(c) {
			continue
		}
		filled := c.filledReplicas()
		works := func(r chain.ReplicaID) bool { return !by.Stopped(c.Config.Chain, r) }
		better := func(r chain.ReplicaID) bool { return r.Store != id && c.isSound(r) && works(r) }
		here := func(r chain.ReplicaID) bool {
			return r.Store == id && (works(r) || !slices.ContainsFunc(filled, better))
		}
		elsewhere := func(r chain.ReplicaID) bool { return better(r) && !by.Down(r.Store) }
		if slices.ContainsFunc(filled, here) && !slices.ContainsFunc(c.Config.Settled, elsewhere) {
			out = append(out, c)
		}
	}
	return out
}
