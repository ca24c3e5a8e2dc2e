package status

import (
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// adviser has the facts for the advice about the stores. stores is in the order of st.Stores.
type adviser struct {
	st     *master.Status
	views  *ClusterView
	total  NodeView
	stores []adminapi.Store
}

// subject is a store that may need advice, as the masters, the admin API and its node know it.
type subject struct {
	*adviser
	plan  *replacements
	i     int
	store *master.StoreStatus
	api   *adminapi.Store
	view  StoreView
	node  *NodeView
	// away is the result of absence, which examines all stores.
	away *absence
}

func (d *adviser) subject(plan *replacements, i int) *subject {
	s := &subject{adviser: d, plan: plan, i: i, store: &d.st.Stores[i], api: &d.stores[i]}
	s.view, s.node = d.views.store(s.store.ID)
	return s
}

// storeAdvice has all conditions of a store that an operator should know about, the most urgent first.
var storeAdvice = table[*subject]{
	{"it was created empty, and chains are down", (*subject).isRefilledInOutage,
		func(s *subject) string { return refilledAdvice(s.api.Path, OnlyChains(s.store)-s.store.DownCopies) }},
	// This advice would forbid the step of the row above.
	{"it has a last copy", func(s *subject) bool { return s.store.Alive && !s.isRefilledInOutage() },
		func(s *subject) string { return lastCopyAdvice(s.store, s.st.Factor, s.views.HasDamagedObjects()) }},
	{"its master is dead", func(s *subject) bool { return s.store.Alive }, func(s *subject) string { return masterAdvice(s.plan, s.i) }},
	{"its directory is inaccessible", func(s *subject) bool { return s.api.Inaccessible }, func(s *subject) string { return accessAdvice(s.api.Path) }},
	{"its disk hangs", func(s *subject) bool { return !s.api.Inaccessible && !s.api.HangingSince.IsZero() },
		func(s *subject) string { return hangAdvice(s.node.Awaited) }},
	{"its disk is slow", func(s *subject) bool { return !s.api.SlowSince.IsZero() }, func(s *subject) string { return slowAdvice(s.plan, s.i) }},
	{"its disk is failing", func(s *subject) bool { return s.store.Alive && IsFailing(*s.api) }, func(s *subject) string { return failingAdvice(s.api) }},
	{"it has damaged chunks", func(s *subject) bool { return s.store.Alive && s.api.Space != nil && s.api.Space.Damaged > 0 },
		func(s *subject) string { return damageAdvice(s.plan, s.i, len(s.node.DamagedObjects) > 0) }},
	{"it had damaged chunks", func(s *subject) bool {
		sp := s.api.Space
		return s.store.Alive && sp != nil && sp.Damaged == 0 && sp.DamagedReads > 0 && !(sp.Failing && s.api.Intent != "")
	}, func(s *subject) string { return damagedReadsAdvice(s.plan, s.i) }},
	{"it was replaced, and is needed", (*subject).isReplacedButNeeded, (*subject).replacedAdvice},
	{"it is away", (*subject).isAway,
		func(s *subject) string {
			return joinAdvice(replaceObstacles(s.store.ID, s.node), absentAdvice.first(s.absence()))
		}},
	{"it is full", func(s *subject) bool {
		return s.store.Full && s.store.Alive && s.store.State != chain.StoreReplaced && !s.isAway()
	},
		func(s *subject) string { return fullAdvice(s.api, s.fullnessOf(s.api, s.view)) }},
}

// advise sets the advice of each store.
func (d *adviser) advise(plan *replacements) {
	for i := range d.stores {
		s := d.subject(plan, i)
		s.api.Next = storeAdvice.all(s)
		if s.isAway() {
			s.absence().describe(s.api)
		}
		if s.isReplacedButNeeded() {
			s.api.Reason = ""
		}
		if len(d.st.Nodes) > 1 && (s.store.Away == nil || d.silentNode(s.store) == nil) {
			s.api.Next = withHost(s.api.Next, s.api.Host, s.view.NeedsJoin && slices.Contains(plan.emptied, i))
		}
		s.api.Remedy = s.remedy()
	}
}

func (s *subject) isAway() bool { return s.store.Away != nil && s.store.State != chain.StoreReplaced }

func (s *subject) isRefilledInOutage() bool {
	return s.view.Refilled && slices.ContainsFunc(s.st.Below, func(c master.ChainStatus) bool { return c.Down })
}

// isReplacedButNeeded returns false if a restart brings back other stores, which may be enough.
func (s *subject) isReplacedButNeeded() bool {
	return s.store.State == chain.StoreReplaced && s.store.OnlyCopy > 0 && !slices.ContainsFunc(s.st.Stores, func(o master.StoreStatus) bool {
		v, _ := s.views.store(o.ID)
		return o.Away != nil && v.Failure.Rebuilt
	})
}

func (s *subject) replacedAdvice() string {
	hiddenAt := ""
	if s.view.Hidden {
		hiddenAt = s.api.Path
	}
	othersAway := slices.ContainsFunc(s.st.Stores, func(o master.StoreStatus) bool {
		return o.Away != nil && o.OnlyCopy > 0 && o.State != chain.StoreReplaced
	})
	return replacedAdvice(OnlyChains(s.store), s.store.NeededShards, othersAway, hiddenAt)
}

func (s *subject) absence() *absence {
	if s.away == nil {
		s.away = &absence{
			now: time.Now(), cluster: s.st, stores: s.stores, store: s.store, view: s.view, silentNode: s.silentNode(s.store),
			stuck: stuckWithout(s.st, s.store), whyKeep: s.plan.whyKeep(s.i),
			otherFiles: otherFilesAdvice(s.api.Space, fullnessOf(onHost(s.stores, s.api.Host), s.api.Space, 0, nil).others),
		}
	}
	return s.away
}

// fullnessOf returns the facts for the advice about a full store.
func (d *adviser) fullnessOf(a *adminapi.Store, v StoreView) fullness {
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
func onHost(stores []adminapi.Store, host string) []adminapi.Store {
	return slices.DeleteFunc(slices.Clone(stores), func(s adminapi.Store) bool { return s.Host != host })
}

// silentNode returns the node of a store if the masters or this node do not hear from it, and otherwise nil.
func (d *adviser) silentNode(s *master.StoreStatus) *master.NodeStatus {
	if n := findNode(d.st, s.Node); n != nil && len(d.st.Nodes) > 1 && (!n.Alive || d.views.Nodes[n.ID] == nil) {
		return n
	}
	return nil
}
