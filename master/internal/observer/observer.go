package observer

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/master/state"
)

// Replica is a master.ReplicaInfo.
type Replica struct {
	Chain       chain.ChainID
	Incarnation uint64
	Epoch       chain.Epoch
	LacksChunks bool
	Tablet      *chain.TabletStats
}

// flapWindow is how long the loss of a store counts as a flap.
const flapWindow = 10 * time.Minute

// observedStore is what was observed of one store.
type observedStore struct {
	id     chain.StoreID
	health state.Health
	// sizes is the last StoreInfo.Sizes that was not nil.
	sizes map[chain.ChainID]int64
	// grewAt has the time at which each of the sizes last grew.
	grewAt map[chain.ChainID]chain.Instant
	// replicas has its entries in Observer.installed.
	replicas []Replica
	// answered is set by the first StoreAlive in this process. Without it, the store was
	// already away when the process started.
	answered bool
	// losses are the times of its losses within flapWindow.
	losses []chain.Instant
	// lostCutOff is set if the store was lost while this process knew no leader, until it knows one again.
	lostCutOff bool
}

// Config configures an Observer.
type Config struct {
	// Stores are the stores of this process.
	Stores     []state.NewStore
	Limits     *state.Limits
	StartGrace time.Duration
	Now        func() chain.Instant
	// Wall is the clock of state.Maintenance.
	Wall func() time.Time
	// Wake is called when the planner should run at once. It must neither block nor use the observer.
	Wake func()
}

// Observer collects health reports. They survive a change of leader, but not a restart of
// the process.
type Observer struct {
	cfg Config

	mu     sync.Mutex
	stores map[chain.StoreID]*observedStore
	// reports has the newest report of each kind, by chain, replica and sender.
	reports   map[reportKey]chain.Report
	installed perChain[Replica]
	measured  perChain[int64]
	offers    []state.Offer
	// complaints has the reports that hold only while they are repeated. They are not in reports.
	complaints map[reportKey]state.Complaint
	evictions  []state.Eviction
	// standbys is state.Observed.Standbys.
	standbys map[chain.ChainID]chain.Instant
	// inUse is state.Observed.InUse.
	inUse map[chain.StoreID]bool
	// weights holds the sizes of data chains steady during a change.
	weights weights
	// epochs has the newest epoch of each index chain that is moving.
	epochs map[chain.ChainID]seenEpoch
	// loads is the last result of tabletLoads.
	loads map[chain.ChainID]state.TabletLoad
	// childSince is when each unpublished child of a split was first reported.
	childSince map[chain.ChainID]chain.Instant
	// ledSince is when the current leader started; zero if there is none.
	ledSince chain.Instant
	// firstAlive is when the first store of this process was alive; zero before that.
	firstAlive chain.Instant
}

type reportKey struct {
	kind  chain.ReportKind
	chain chain.ChainID
	of    chain.ReplicaID
	from  chain.ReplicaID
}

// New returns an observer that knows nothing yet.
func New(cfg Config) *Observer {
	return &Observer{
		cfg: cfg, stores: map[chain.StoreID]*observedStore{},
		reports: map[reportKey]chain.Report{}, installed: perChain[Replica]{}, measured: perChain[int64]{},
		inUse: map[chain.StoreID]bool{}, complaints: map[reportKey]state.Complaint{}, standbys: map[chain.ChainID]chain.Instant{},
	}
}

// AddStore adds a store to Config.Stores.
func (o *Observer) AddStore(n state.NewStore) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cfg.Stores = append(slices.Clip(o.cfg.Stores), n)
}

// store returns the record of a store, and creates it if necessary. The caller holds mu.
func (o *Observer) store(id chain.StoreID) *observedStore {
	s := o.stores[id]
	if s == nil {
		s = &observedStore{id: id}
		// The store may fail before its first StoreAlive arrives.
		if i := slices.IndexFunc(o.cfg.Stores, func(n state.NewStore) bool { return n.ID == id }); i >= 0 {
			s.health.Incarnation = o.cfg.Stores[i].Incarnation
		}
		o.stores[id] = s
	}
	return s
}

// setAlive records whether a store is alive. The caller holds mu.
func (o *Observer) setAlive(s *observedStore, alive bool) {
	s.health.WaitsForSpace = false
	if s.health.Alive == alive && s.health.Since != 0 {
		return
	}
	now := o.cfg.Now()
	s.losses = slices.DeleteFunc(s.losses, func(t chain.Instant) bool { return int64(now-t) > int64(flapWindow) })
	s.health.Alive, s.health.Since, s.health.Flaps = alive, max(now, 1), len(s.losses)
}

// Report records a replica's report.
func (o *Observer) Report(r chain.Report) {
	o.mu.Lock()
	defer o.mu.Unlock()
	k := reportKey{r.Kind, r.Chain, r.Replica, r.From}
	if isComplaint(r.Kind) {
		o.complain(k, r)
		return
	}
	old, known := o.reports[k]
	if !known || old.Epoch.Less(r.Epoch) || old.Epoch == r.Epoch && old.Boot != r.Boot {
		o.reports[k] = r
		o.cfg.Wake()
	}
	// A replica either has damaged rows or not.
	switch r.Kind {
	case chain.ReportDamaged:
		delete(o.reports, reportKey{chain.ReportRepaired, r.Chain, r.Replica, r.From})
	case chain.ReportRepaired:
		delete(o.reports, reportKey{chain.ReportDamaged, r.Chain, r.Replica, r.From})
	}
}

// Alive records that a store works. It takes the incarnation, the space and the damage from h. Nil sizes or replicas leave
// the last ones.
func (o *Observer) Alive(id chain.StoreID, h state.Health, sizes map[chain.ChainID]int64, replicas []Replica) {
	o.mu.Lock()
	defer o.mu.Unlock()
	st := o.store(id)
	if st.health.Broken && h.Incarnation <= st.health.Incarnation {
		return // a store that failed must return with a new incarnation
	}
	if !st.health.Alive || st.health.Full != h.Full {
		o.cfg.Wake()
	}
	o.setAlive(st, true)
	st.answered = true
	if o.firstAlive == 0 {
		o.firstAlive = max(o.cfg.Now(), 1)
	}
	st.health.Broken, st.health.Reason = false, ""
	st.health.Full, st.health.Free, st.health.Used, st.health.Measuring = h.Full, h.Free, h.Used, sizes == nil
	if sizes != nil {
		o.setSizes(st, sizes)
	}
	st.health.HadDamage, st.health.Failing, st.health.LogRunsOut = h.HadDamage, h.Failing, h.LogRunsOut
	st.health.Incarnation, st.health.Device = max(h.Incarnation, 1), h.Device
	if replicas != nil {
		o.install(id, replicas)
	}
}

// install replaces the recorded epochs of a store's replicas. The caller holds mu.
func (o *Observer) install(id chain.StoreID, replicas []Replica) {
	s := o.store(id)
	for _, r := range s.replicas {
		o.installed.remove(r.Chain, s)
	}
	s.replicas = replicas
	for _, r := range replicas {
		o.installed.add(r.Chain, s, r)
	}
}

// Missing records that a store is absent, but still in use.
func (o *Observer) Missing(id chain.StoreID, reason string) {
	o.mu.Lock()
	o.inUse[id] = true
	o.mu.Unlock()
	o.Lose(id, false, reason)
}

// Lose records that a store is down. A broken one must return with a higher incarnation.
func (o *Observer) Lose(id chain.StoreID, broken bool, reason string) {
	o.mu.Lock()
	changed := o.lose(id, broken, true, reason)
	o.mu.Unlock()
	if changed {
		o.cfg.Wake()
	}
}

// LoseTogether records the absence of several stores in one step. The planner must not fill one in place of another.
// Unless isFlap is set, the loss is planned or this process may be the one that is cut off. It then does not delay their next joiners.
func (o *Observer) LoseTogether(ids []chain.StoreID, reason string, isFlap bool) {
	o.mu.Lock()
	for _, id := range ids {
		if o.lose(id, false, isFlap, reason) {
			o.store(id).lostCutOff = !isFlap
		}
	}
	o.mu.Unlock()
	o.cfg.Wake()
}

// SetUnheard sets state.Health.Unheard for those of the stores that were reported on.
func (o *Observer) SetUnheard(ids iter.Seq[chain.StoreID], isUnheard bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for id := range ids {
		if s := o.stores[id]; s != nil {
			s.health.Unheard = isUnheard
		}
	}
}

// EndCutOff restarts the absence of the stores that were lost while this process knew no leader. They may have been up all
// the time, and must get as long to report as after any other loss.
func (o *Observer) EndCutOff() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range o.stores {
		if s.lostCutOff && !s.health.Alive {
			s.health.Since = max(o.cfg.Now(), 1)
		}
		s.lostCutOff = false
	}
}

// lose records the loss of a store, and reports whether that is a change. The caller holds mu.
func (o *Observer) lose(id chain.StoreID, broken, isFlap bool, reason string) (changed bool) {
	st := o.store(id)
	changed = st.health.Alive || st.health.Since == 0 || broken && !st.health.Broken
	if st.health.Alive && isFlap {
		st.losses = append(st.losses, o.cfg.Now())
	}
	o.setAlive(st, false)
	st.health.Broken = st.health.Broken || broken
	st.health.Reason = reason
	if changed { // a store whose disk is full reports that every second
		o.install(id, nil)
	}
	return changed
}

// Offer records a store that is in use, until the state has it in this place.
func (o *Observer) Offer(n state.NewStore, replaces chain.StoreID) {
	o.mu.Lock()
	o.offers = slices.DeleteFunc(o.offers, func(f state.Offer) bool { return f.Store.ID == n.ID })
	o.offers = append(o.offers, state.Offer{Store: n, Replaces: replaces})
	o.inUse[n.ID] = true
	delete(o.inUse, replaces)
	o.mu.Unlock()
	o.cfg.Wake()
}

// SetLeader records that a leader has started, or that there is none.
func (o *Observer) SetLeader(yes bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ledSince = 0
	if yes {
		o.ledSince = max(o.cfg.Now(), 1)
	}
}

// Observed returns the planner's input. It also drops outdated reports.
func (o *Observer) Observed(st *state.State) state.Observed {
	o.mu.Lock()
	defer o.mu.Unlock()
	obs := o.reported()
	obs.Limits = obs.Limits.With(st.Repair)
	if o.graceIsOver(obs.Now) {
		for _, s := range st.Stores {
			if _, known := obs.Stores[s.ID]; !known {
				obs.Stores[s.ID] = state.Health{Since: o.ledSince, Reason: "not seen since the start"}
			}
		}
	}
	obs.Reports = o.pruneReports(st)
	o.pruneOffers(st)
	o.addDisputes(&obs)
	o.addStandbys(st, &obs)
	obs.Offers, obs.InUse = slices.Clone(o.offers), maps.Clone(o.inUse)
	o.addSizes(st, &obs)
	obs.Weights = o.weights.update(st, obs.Estimates, obs.Now)
	obs.OldLeases, obs.Tablets, obs.OverdueSplits = o.oldLeases(st, obs.Now), o.tabletLoads(st), o.overdueSplits(obs.Reports, obs.Now)
	obs.Held = make(map[chain.StoreID]map[chain.ChainID]int64, len(o.stores))
	for id, s := range o.stores {
		if s.sizes != nil {
			obs.Held[id] = s.sizes // never changed in place
		}
	}
	o.addMaintenance(st, &obs)
	return obs
}

// addMaintenance sets Health.MaintenanceLeft. A store that nothing is known about is awaited anyway.
func (o *Observer) addMaintenance(st *state.State, obs *state.Observed) {
	if len(st.Maintenance) == 0 {
		return
	}
	left := st.MaintenanceLeft(o.cfg.Wall().UnixMilli())
	for _, s := range st.Stores {
		if h, known := obs.Stores[s.ID]; known {
			h.MaintenanceLeft = left[st.OwnerOf(s)]
			obs.Stores[s.ID] = h
		}
	}
}

// Reported returns the health of the stores that were reported on.
func (o *Observer) Reported() state.Observed {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.reported()
}

func (o *Observer) reported() state.Observed {
	now := o.cfg.Now()
	obs := state.Observed{Now: now, Stores: map[chain.StoreID]state.Health{}, Limits: *o.cfg.Limits}
	for id, s := range o.stores {
		obs.Stores[id] = s.health
	}
	return obs
}

// graceIsOver reports whether stores that nobody has reported on count as absent. Until the
// first store is alive, all of them may still be opening. On busy disks that takes longer
// than the election of a leader. The caller holds mu.
func (o *Observer) graceIsOver(now chain.Instant) bool {
	return o.ledSince != 0 && o.firstAlive != 0 &&
		int64(now-max(o.ledSince, o.firstAlive)) > int64(o.cfg.StartGrace)
}

// pruneReports drops the reports that no longer matter, and returns those that matter in st. The caller holds mu.
// A caller's state may be a moment old, so a report from a later epoch stays for the next caller.
func (o *Observer) pruneReports(st *state.State) (current []chain.Report) {
	for k, r := range o.reports {
		c := st.Chain(k.chain)
		switch {
		case c != nil && !o.isOutdated(st, c, k, r):
			current = append(current, r)
		case c == nil || !c.Config.Epoch.Less(r.Epoch):
			delete(o.reports, k)
		}
	}
	return current
}

// isOutdated reports whether a report does not concern the chain c as it is in st. The caller holds mu.
func (o *Observer) isOutdated(st *state.State, c *state.Chain, k reportKey, r chain.Report) bool {
	// A replica that has reported itself as lost stays lost after it has left. `catena recover` must not recommend it.
	return !c.Config.Member(k.of) && !(k.kind == chain.ReportDiverged && k.from == k.of && c.Knows(k.of)) ||
		k.kind == chain.ReportJoining && (r.Epoch.Less(c.Config.Epoch) || o.isLost(k.of.Store)) || // it may return in another start
		st.IsOverruled(r) ||
		k.kind == chain.ReportHandedBack && r.Epoch.Less(c.Config.Epoch) ||
		k.kind == chain.ReportSplit && (r.Child == nil || st.Chain(r.Child.Chain) != nil) ||
		k.kind == chain.ReportSettled && c.Config.IsSettled(k.of) ||
		(k.kind == chain.ReportInSync || k.kind == chain.ReportTooFarBehind || k.from != k.of) && r.Epoch.Less(c.Config.Epoch)
}

// pruneOffers drops the offers that st has taken, or cannot take. The caller holds mu.
func (o *Observer) pruneOffers(st *state.State) {
	o.offers = slices.DeleteFunc(o.offers, func(f state.Offer) bool {
		s := st.Store(f.Store.ID)
		// An offer that arrived while the state lagged may name a store of another node.
		if isForeign(s, f.Store.Node) || isForeign(st.Store(f.Replaces), f.Store.Node) {
			return true
		}
		return s != nil && (s.Removed || s.IsAt(f.Store) && s.State != chain.StoreReplaced) // a replaced one is used again once it is alive
	})
}

// ForgetProcess drops what the replicas of a node have reported about their last start. A replica that was missing may be
// back, and a joiner may have begun empty. The new process repeats what still holds.
func (o *Observer) ForgetProcess(st *state.State, node chain.NodeID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.reports, func(k reportKey, _ chain.Report) bool {
		store, c := st.Store(k.from.Store), st.Chain(k.chain)
		isOwn := store != nil && store.Node == node && k.from == k.of
		// A former member does not repeat that it is lost, and `catena recover` must not recommend it.
		return isOwn && (k.kind == chain.ReportJoining || k.kind == chain.ReportDiverged && c != nil && c.Config.Member(k.of))
	})
}

// PruneAsFollower drops the reports about replicas that are gone. The leader prunes whenever it plans. A follower's
// state may lag, so it drops only reports of earlier epochs.
func (o *Observer) PruneAsFollower(st *state.State) {
	o.mu.Lock()
	defer o.mu.Unlock()
	isGone := func(k reportKey, e chain.Epoch) bool {
		c := st.Chain(k.chain)
		return st.Coding.Retired.Has(k.chain) || c != nil && e.Less(c.Config.Epoch) && !(c.Knows(k.of) && c.Knows(k.from))
	}
	maps.DeleteFunc(o.reports, func(k reportKey, r chain.Report) bool { return isGone(k, r.Epoch) })
	maps.DeleteFunc(o.complaints, func(k reportKey, c state.Complaint) bool { return isGone(k, c.Epoch) })
}

// IsPastGrace is graceIsOver for a caller that does not hold mu.
func (o *Observer) IsPastGrace() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.graceIsOver(o.cfg.Now())
}

// Confirm returns what the stores and replicas have confirmed.
func (o *Observer) Confirm() state.Confirm {
	return state.Confirm{Installed: o.epoch, Down: o.Down, Stopped: o.hasStopped}
}

// isForeign reports whether a store belongs to a node other than the given one. s may be nil.
func isForeign(s *state.Store, node chain.NodeID) bool {
	return s != nil && !s.Node.IsZero() && !node.IsZero() && s.Node != node
}

// isLost reports whether a store is known to be down. The caller holds mu.
func (o *Observer) isLost(id chain.StoreID) bool {
	s := o.stores[id]
	return s != nil && !s.health.Alive
}

// Answered reports whether a store has ever been alive in this process.
func (o *Observer) Answered(id chain.StoreID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.stores[id]
	return s != nil && s.answered
}

// Down reports whether a store cannot serve now.
func (o *Observer) Down(id chain.StoreID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.stores[id]
	return s == nil || !s.health.Alive || s.health.Broken
}

// Full reports whether a store works but has no room for new objects.
func (o *Observer) Full(id chain.StoreID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.stores[id]
	return s != nil && s.health.Full && s.health.Alive && !s.health.Broken
}

// hasStopped reports whether a replica has reported that it cannot continue.
func (o *Observer) hasStopped(c chain.ChainID, r chain.ReplicaID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, stopped := o.reports[reportKey{chain.ReportDiverged, c, r, r}]
	return stopped
}

// epoch returns the newest epoch that a replica is known to have persisted. It returns zero if the replica
// lacks chunks.
func (o *Observer) epoch(c chain.ChainID, r chain.ReplicaID) chain.Epoch {
	o.mu.Lock()
	defer o.mu.Unlock()
	if i := findReplica(o.installed[c], r).value; !i.LacksChunks {
		return i.Epoch
	}
	return chain.Epoch{}
}
