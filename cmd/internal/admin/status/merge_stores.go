package status

import (
	"cmp"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/master"
	"catena/objectd/gc"
)

// This file collects what `catena status` shows about the stores.

// StoresOf merges the masters' state with the views of the nodes.
func StoresOf(st *master.Status, views *ClusterView, m *chain.Map) []adminapi.Store {
	st = WithoutGivenUpShards(st)
	stores, releasing := make([]adminapi.Store, len(st.Stores)), releasingBy(views.total().Release, m)
	for i := range st.Stores {
		s := &st.Stores[i]
		v, _ := views.store(s.ID)
		stores[i] = storeFor(st, s, v)
		stores[i].DeleteUnconfirmed = s.Removed && v.Path == "" && ownerMissedPoll(st, views, s)
		if sp := stores[i].Space; sp != nil {
			sp.Releasing = min(releasing[s.ID], sp.ChunkBytes) // copies share their chunks
		}
	}
	return stores
}

// ownerMissedPoll reports whether the node of a removed store has not sent its view. If the store has no recorded node, any node
// may be its owner.
func ownerMissedPoll(st *master.Status, views *ClusterView, s *master.StoreStatus) bool {
	return len(st.Nodes) > 1 && slices.ContainsFunc(st.Nodes, func(n master.NodeStatus) bool {
		return (n.ID == s.Node || s.Node.IsZero()) && views.Nodes[n.ID] == nil
	})
}

// ClusterVoters returns the stores with a voter in a cluster of several nodes, where no node records them.
func ClusterVoters(st *master.Status) (ids []chain.StoreID) {
	for _, v := range st.Voters {
		if v.Role != master.RoleSpare {
			ids = append(ids, v.Store)
		}
	}
	return ids
}

// storeFor returns a store without advice.
func storeFor(st *master.Status, s *master.StoreStatus, v StoreView) adminapi.Store {
	a := adminapi.Store{
		ID: s.ID.String(), Node: OptionalID(s.Node), Path: v.Path, State: storeState(s), Alive: s.Alive, Full: s.Full, Replicas: s.Replicas, OnlyCopy: s.OnlyCopy, NeededShards: s.NeededShards,
		Reason: cmp.Or(s.Seen, s.Reason), Replaces: OptionalID(s.Replaces), Space: v.Space, Leftover: st.Leftovers[s.ID].Replicas,
		Deleting: s.Removed && v.AwaitsDeletion, DeleteError: v.DeleteError, GivenUp: s.GivenUp, Scrub: v.Scrub, Hung: v.Hung, Intent: string(s.Intent),
	}
	if n := findNode(st, s.Node); n != nil {
		a.Host = n.Host
	}
	a.Stale = isStale(st, s)
	if a.State == "absent" && v.Lost.State == datadir.Dead {
		a.State = "failed" // the masters know only that it is missing
	}
	if l := st.Leftovers[s.ID]; l.Waiting == 0 {
		a.LeftoverUntil = ToSecond(l.Until)
	}
	if s.Away != nil && s.State != chain.StoreReplaced {
		a.AwaySince, a.AwayOrLonger = ToSecond(time.Now().Add(-s.Away.For)), s.Away.OrLonger
		if !st.Leader.IsZero() { // only a leader ends the wait
			a.WaitedUntil = endOf(s.Away.WaitLeft)
		}
	}
	if v.Slow != nil && s.Alive {
		a.SlowSince = ToSecond(time.Now().Add(-*v.Slow))
	}
	if v.Hanging != nil && s.Alive {
		a.HangingSince = ToSecond(time.Now().Add(-*v.Hanging))
	}
	if v.Inaccessible != "" && s.Alive {
		a.Inaccessible, a.Reason = true, v.Inaccessible
	}
	return a
}

// isStale reports whether a store is away, and is needed only by chains that are down and cannot restart from it.
func isStale(st *master.Status, s *master.StoreStatus) bool {
	isHere := func(r chain.ReplicaID) bool { return r.Store == s.ID }
	needsStore := func(c master.ChainStatus) bool { return c.Down && slices.ContainsFunc(c.Config.Recoverable, isHere) }
	return s.Away != nil && s.OnlyCopy > 0 && s.DownCopies == s.OnlyCopy && !slices.ContainsFunc(st.Below, needsStore)
}

// releasingBy returns the bytes of deleted objects on each store.
func releasingBy(r *gc.PendingRelease, cm *chain.Map) map[chain.StoreID]int64 {
	out := map[chain.StoreID]int64{}
	if r == nil || cm == nil {
		return out
	}
	for id, n := range r.Bytes {
		for _, member := range cm.Chains[id].Serving {
			out[member.Store] += n
		}
	}
	return out
}

// releaseOf returns when the space of deleted objects is freed. The caller sets the bytes.
func releaseOf(w *gc.PendingRelease) *adminapi.Releasing {
	if w == nil {
		return nil
	}
	return &adminapi.Releasing{From: w.From.UTC().Truncate(time.Second), Until: w.Until.UTC().Truncate(time.Second), Partial: w.Partial}
}

// storeState returns the state of a store in one word. The masters' log marks any absent store
// as failed, but "failed" here means an I/O error, or damaged or lost files. Without a leader the log is
// not updated, so observed health takes precedence.
func storeState(s *master.StoreStatus) string {
	switch {
	case s.State == chain.StoreReplaced:
		return "replaced"
	case s.Broken || s.Away != nil && s.Away.Broken:
		return "failed"
	case s.State == chain.StoreFailed || s.Away != nil:
		return "absent"
	case s.State == chain.StoreLive:
		return "live"
	}
	return "unknown"
}

// OnlyChains returns the number of tablets and data chains that may have their last copy on a store.
func OnlyChains(s *master.StoreStatus) int { return s.OnlyCopy - s.NeededShards }

// WithoutGivenUpShards returns a status in which no absent store is needed for positions whose loss was accepted. These are
// rebuilt without their shards, so an empty store can take its place.
func WithoutGivenUpShards(st *master.Status) *master.Status {
	out := *st
	out.Stores = slices.Clone(st.Stores)
	for i := range out.Stores {
		s := &out.Stores[i]
		if s.Alive || s.NeededShards == 0 {
			continue
		}
		if givenUp, awaited := countIncompletePositions(st, s); givenUp > 0 {
			needed := min(s.NeededShards, awaited)
			s.OnlyCopy, s.NeededShards = OnlyChains(s)+needed, needed
		}
	}
	return &out
}

// countIncompletePositions counts the incomplete positions that have had shards on a store. Those that were given up count apart.
// A group with a new position has never had shards.
func countIncompletePositions(st *master.Status, s *master.StoreStatus) (givenUp, awaited int) {
	isEmpty := map[chain.ChainID]bool{}
	for _, c := range st.Below {
		if c.IsNewPosition() {
			isEmpty[c.Config.Group()] = true
		}
	}
	for _, c := range st.Below {
		switch loss := st.Losses.Of(c.Config.Group()); {
		case c.Config.Kind != chain.KindCoded || !c.KnowsStore(s.ID) || isEmpty[c.Config.Group()]:
		case loss != nil && slices.Contains(loss.Positions, c.Config.Chain):
			givenUp++
		default:
			awaited++
		}
	}
	return givenUp, awaited
}
