package main

import (
	"cmp"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/identity"
	"catena/master"
	"catena/master/state"
	"catena/objectd/gc"
)

// This file collects what `catena status` shows about the stores.

// storesFor returns the stores of the server's cluster.
func (srv *server) storesFor(st *master.Status, views *clusterView) []admin.Store {
	rec := srv.Identity.Record()
	if rec.Shared {
		return storesOf(st, views, srv.Map(), clusterVoters(st))
	}
	return storesOf(st, views, srv.Map(), rec.Voters())
}

// storesOf merges the masters' state with the views of the nodes. The masters need a majority of voters.
func storesOf(st *master.Status, views *clusterView, m *chain.Map, voters []chain.StoreID) []admin.Store {
	a := adviser{st: st, views: views, total: views.total(), stores: make([]admin.Store, len(st.Stores))}
	releasing := releasingBy(a.total.Release, m)
	for i := range st.Stores {
		s := &st.Stores[i]
		v, _ := views.store(s.ID)
		a.stores[i] = storeFor(st, s, v)
		a.stores[i].DeleteUnconfirmed = s.Removed && v.Path == "" && ownerMissedPoll(st, views, s)
		if sp := a.stores[i].Space; sp != nil {
			sp.Releasing = min(releasing[s.ID], sp.ChunkBytes) // copies share their chunks
		}
	}
	a.advise(planReplacements(a.stores, st, voters))
	return a.stores
}

// ownerMissedPoll reports whether the node of a removed store has not sent its view. If the store has no recorded node, any node
// may be its owner.
func ownerMissedPoll(st *master.Status, views *clusterView, s *master.StoreStatus) bool {
	return len(st.Nodes) > 1 && slices.ContainsFunc(st.Nodes, func(n master.NodeStatus) bool {
		return (n.ID == s.Node || s.Node.IsZero()) && views.nodes[n.ID] == nil
	})
}

// clusterVoters returns the stores with a voter in a cluster of several nodes, where no node records them.
func clusterVoters(st *master.Status) (ids []chain.StoreID) {
	for _, v := range st.Voters {
		if v.Role != master.RoleSpare {
			ids = append(ids, v.Store)
		}
	}
	return ids
}

// storeFor returns a store without advice.
func storeFor(st *master.Status, s *master.StoreStatus, v storeView) admin.Store {
	a := admin.Store{
		ID: s.ID.String(), Node: optionalID(s.Node), Path: v.Path, State: storeState(s), Alive: s.Alive, Full: s.Full, Replicas: s.Replicas, OnlyCopy: s.OnlyCopy, NeededShards: s.NeededShards,
		Reason: cmp.Or(s.Seen, s.Reason), Replaces: optionalID(s.Replaces), Space: v.Space, Leftover: st.Leftovers[s.ID].Replicas,
		Deleting: s.Removed && v.AwaitsDeletion, DeleteError: v.DeleteError, GivenUp: s.GivenUp, Scrub: v.Scrub, Intent: string(s.Intent),
	}
	if n := findNode(st, s.Node); n != nil {
		a.Host = n.Host
	}
	a.Stale = isStale(st, s)
	if a.State == "absent" && v.Lost.State == identity.Dead {
		a.State = "failed" // the masters know only that it is missing
	}
	if l := st.Leftovers[s.ID]; l.Waiting == 0 {
		a.LeftoverUntil = toSecond(l.Until)
	}
	if v.Slow != nil && s.Alive {
		a.SlowSince = toSecond(time.Now().Add(-*v.Slow))
	}
	if v.Hanging != nil && s.Alive {
		a.HangingSince = toSecond(time.Now().Add(-*v.Hanging))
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

// adviser has the facts for the advice about the stores. stores is in the order of st.Stores.
type adviser struct {
	st     *master.Status
	views  *clusterView
	total  nodeView
	stores []admin.Store
}

// advise sets what an operator should know about each store that is away, is full, is slow, hangs,
// has the last copy of a chain, or has a dead master beside it.
func (d *adviser) advise(plan *replacements) {
	down := slices.ContainsFunc(d.st.Below, func(c master.ChainStatus) bool { return c.Down })
	for i := range d.stores {
		s, a := &d.st.Stores[i], &d.stores[i]
		v, node := d.views.store(s.ID)
		switch {
		case s.State == chain.StoreReplaced:
			d.adviseReplaced(s, a, v)
		case s.Away != nil:
			describeAbsence(a, *s.Away, d.absenceOf(i, plan))
			a.Next = joinAdvice(replaceObstacles(s.ID, node), a.Next)
		case s.Full && s.Alive:
			a.Next = fullAdvice(a, d.fullnessOf(a, v))
		}
		if s.Alive {
			addDiskAdvice(plan, i, node)
			a.Next = joinAdvice(masterAdvice(plan, i), a.Next)
		}
		if down && v.Refilled { // lastCopyAdvice would forbid this step
			a.Next = joinAdvice(refilledAdvice(a.Path, onlyChains(s)-s.DownCopies), a.Next)
		} else if s.Alive {
			a.Next = joinAdvice(lastCopyAdvice(s, d.st.Factor, d.views.hasDamagedObjects()), a.Next)
		}
		if len(d.st.Nodes) > 1 && (s.Away == nil || d.silentNode(s) == nil) {
			a.Next = withHost(a.Next, a.Host, v.NeedsJoin)
		}
	}
}

func (d *adviser) adviseReplaced(s *master.StoreStatus, a *admin.Store, v storeView) {
	restarts := slices.ContainsFunc(d.st.Stores, func(o master.StoreStatus) bool {
		v, _ := d.views.store(o.ID)
		return o.Away != nil && v.Failure.Rebuilt
	})
	if restarts || s.OnlyCopy == 0 { // a restart brings back other stores, which may be enough
		return
	}
	hiddenAt := ""
	if v.Hidden {
		hiddenAt = a.Path
	}
	othersAway := slices.ContainsFunc(d.st.Stores, func(o master.StoreStatus) bool {
		return o.Away != nil && o.OnlyCopy > 0 && o.State != chain.StoreReplaced
	})
	a.Next, a.Reason = replacedAdvice(onlyChains(s), s.NeededShards, othersAway, hiddenAt), ""
}

// fullnessOf returns the facts for the advice about a full store.
func (d *adviser) fullnessOf(a *admin.Store, v storeView) fullness {
	st := d.st
	f := fullnessOf(onHost(d.stores, a.Host), a.Space, v.Free, releaseOf(d.total.Release))
	f.allowsVersions, f.hasNetwork = st.Feature >= chain.FeatureVersions, len(st.Nodes) > 0
	f.complete, f.outage, f.lacksInodes = st.BelowFactor == 0, st.Unwritable > 0, v.LacksInodes
	f.othersAway = slices.ContainsFunc(st.Stores, func(o master.StoreStatus) bool { return o.Away != nil && o.State != chain.StoreReplaced })
	f.lacksAPI = slices.ContainsFunc(st.Nodes, func(n master.NodeStatus) bool { return n.ID.String() == a.Node && lacksAPI(n.Roles.String()) })
	f.inflight, f.freeing = d.total.Inflight, d.total.Freeing
	withRoom := 0
	for i, o := range d.stores {
		switch {
		case !o.Alive || o.Full || o.State == "replaced":
		case o.Intent == "":
			withRoom++
		case a.Intent == "" && f.drainedWithRoom == nil:
			f.drainedWithRoom = &d.stores[i]
		}
	}
	f.stuck = st.Balanced && a.Leftover == 0 && withRoom > 0
	f.canDrain = a.Intent == "" && withRoom >= storesNeeded(st)
	return f
}

// onHost returns the stores of a host. The numbers of devices mean nothing on another.
func onHost(stores []admin.Store, host string) []admin.Store {
	return slices.DeleteFunc(slices.Clone(stores), func(s admin.Store) bool { return s.Host != host })
}

// addDiskAdvice adds the advice about the disk of a live store that has returned damaged data, is slow, hangs, or is
// inaccessible.
func addDiskAdvice(plan *replacements, i int, node *nodeView) {
	a := &plan.stores[i]
	switch {
	case a.Space == nil:
	case a.Space.Damaged > 0:
		a.Next = joinAdvice(damageAdvice(plan, i, len(node.DamagedObjects) > 0), a.Next)
	case a.Space.DamagedReads > 0 && !(a.Space.Failing && a.Intent != ""):
		a.Next = joinAdvice(damagedReadsAdvice(plan, i), a.Next)
	}
	if isFailing(*a) {
		a.Next = joinAdvice(failingAdvice(a), a.Next)
	}
	if !a.SlowSince.IsZero() {
		a.Next = joinAdvice(slowAdvice(plan, i), a.Next)
	}
	if a.Inaccessible {
		a.Next = joinAdvice(accessAdvice(a.Path), a.Next)
	} else if !a.HangingSince.IsZero() {
		a.Next = joinAdvice(hangAdvice(node.Awaited), a.Next)
	}
}

// absenceOf returns the facts for the advice about a store that is away.
func (d *adviser) absenceOf(i int, plan *replacements) absence {
	st, s, a := d.st, &d.st.Stores[i], &d.stores[i]
	v, _ := d.views.store(s.ID)
	f, lost := v.Failure, v.Lost
	c := absence{
		now: time.Now(), complete: st.BelowFactor == 0, leaderless: st.Leader.IsZero(), tooFewStores: countUsable(d.stores) < storesNeeded(st), stuck: stuckWithout(st, s), onlyCopy: s.OnlyCopy, neededShards: s.NeededShards, givenUpWrites: s.GivenUp,
		used: v.Used, full: s.Full, starved: f.Starved, hung: f.Hung, removed: f.Removed, truncated: f.Truncated, gone: f.Gone, rebuilt: f.Rebuilt, denied: f.Denied,
		damaged:    f.Damaged || lost.State == identity.Damaged,
		unmounted:  lost.State == identity.Unmounted,
		readOnly:   lost.State == identity.NotUsable,
		dead:       lost.State == identity.Dead,
		found:      lost.Found,
		hidden:     lost.Hidden,
		olderCopy:  lost.OlderCopy,
		noIdentity: lost.State == identity.Damaged && !lost.OlderCopy,
		givenUp:    lost.Store.GivenUp,
		whyKeep:    plan.whyKeep(i),
		otherFiles: otherFilesAdvice(a.Space, fullnessOf(onHost(d.stores, a.Host), a.Space, 0, nil).others),

		otherCluster: lost.State == identity.OtherCluster, otherFolder: f.OtherFolder, id: s.ID, unwatched: v.Unwatched,
		stale: a.Stale, givenUpByRestore: s.Reason == state.ReasonGivenUp, drained: s.Intent == chain.IntentDrain && s.Replicas == 0,
	}
	c.hasCoding = st.Coding != nil
	c.hasPositions = slices.ContainsFunc(st.Below, func(ch master.ChainStatus) bool { return ch.Config.Kind == chain.KindCoded && ch.HasMember(s.ID) })
	c.damagedElsewhere = mostDamaged(d.stores) >= 0 || slices.ContainsFunc(d.stores, func(o admin.Store) bool { return o.Space != nil && o.Space.Damaged > 0 })
	c.unused = len(st.Below) > 0 && !slices.ContainsFunc(st.Below, func(ch master.ChainStatus) bool { return ch.KnowsStore(s.ID) })
	c.nodeHasOnlyCopy = slices.ContainsFunc(st.Stores, func(o master.StoreStatus) bool { return o.Node == s.Node && o.OnlyCopy > 0 })
	c.foundLive = !c.found.IsZero() && slices.ContainsFunc(st.Stores, func(o master.StoreStatus) bool { return o.ID == c.found && o.Alive })
	if c.silentNode = d.silentNode(s); c.silentNode != nil {
		c.successor = successorOf(st, c.silentNode)
	}
	return c
}

// silentNode returns the node of a store if the masters or this node do not hear from it, and otherwise nil.
func (d *adviser) silentNode(s *master.StoreStatus) *master.NodeStatus {
	if n := findNode(d.st, s.Node); n != nil && len(d.st.Nodes) > 1 && (!n.Alive || d.views.nodes[n.ID] == nil) {
		return n
	}
	return nil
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
func releaseOf(w *gc.PendingRelease) *admin.Releasing {
	if w == nil {
		return nil
	}
	return &admin.Releasing{From: w.From.UTC().Truncate(time.Second), Until: w.Until.UTC().Truncate(time.Second), Partial: w.Partial}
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
