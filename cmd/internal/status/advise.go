package status

import (
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/identity"
	"catena/master"
	"catena/master/state"
)

// adviser has the facts for the advice about the stores. stores is in the order of st.Stores.
type adviser struct {
	st     *master.Status
	views  *ClusterView
	total  NodeView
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
			a.Next = joinAdvice(refilledAdvice(a.Path, OnlyChains(s)-s.DownCopies), a.Next)
		} else if s.Alive {
			a.Next = joinAdvice(lastCopyAdvice(s, d.st.Factor, d.views.HasDamagedObjects()), a.Next)
		}
		if len(d.st.Nodes) > 1 && (s.Away == nil || d.silentNode(s) == nil) {
			a.Next = withHost(a.Next, a.Host, v.NeedsJoin)
		}
	}
}

func (d *adviser) adviseReplaced(s *master.StoreStatus, a *admin.Store, v StoreView) {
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
	a.Next, a.Reason = replacedAdvice(OnlyChains(s), s.NeededShards, othersAway, hiddenAt), ""
}

// fullnessOf returns the facts for the advice about a full store.
func (d *adviser) fullnessOf(a *admin.Store, v StoreView) fullness {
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
func addDiskAdvice(plan *replacements, i int, node *NodeView) {
	a := &plan.stores[i]
	switch {
	case a.Space == nil:
	case a.Space.Damaged > 0:
		a.Next = joinAdvice(damageAdvice(plan, i, len(node.DamagedObjects) > 0), a.Next)
	case a.Space.DamagedReads > 0 && !(a.Space.Failing && a.Intent != ""):
		a.Next = joinAdvice(damagedReadsAdvice(plan, i), a.Next)
	}
	if IsFailing(*a) {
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
	if n := findNode(d.st, s.Node); n != nil && len(d.st.Nodes) > 1 && (!n.Alive || d.views.Nodes[n.ID] == nil) {
		return n
	}
	return nil
}
