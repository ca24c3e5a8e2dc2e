package master

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"catena/chain"
	"catena/master/state"
)

// StoreInfo is what a store reports while it is alive.
type StoreInfo struct {
	// Incarnation is the store's incarnation. A store that failed must return with a
	// higher one.
	Incarnation uint64
	// Full reports whether the store has reached its soft limit. It then gets no new replicas.
	// Free is the space that is left until then.
	Full bool
	Free int64
	// Used is the approximate size of the store's data on disk.
	Used int64
	// HadDamage reports whether a read has ever found damaged data on the store.
	HadDamage bool
	// Failing reports whether the disk has damaged a copy that a repair had just written.
	Failing bool `json:",omitempty"`
	// Replicas lists the running replicas with the newest epoch that each has persisted.
	// A replica that is not in the list counts as unconfirmed. nil leaves the last list.
	Replicas []ReplicaInfo
	// Sizes has the space that the replica of each chain takes, also if it has left the chain. It is
	// nil while the space of removed replicas is not free yet, and until it was measured.
	Sizes map[chain.ChainID]int64
}

// ReplicaInfo describes a running replica that knows what it lacks.
type ReplicaInfo struct {
	Chain       chain.ChainID
	Incarnation uint64
	Epoch       chain.Epoch
	// LacksChunks is set if the replica does without chunks that no member could read, or if its chain may have missing ones.
	LacksChunks bool
	// Tablet is nil for a data chain, and until the replica has measured its tablet.
	Tablet *chain.TabletStats `json:",omitempty"`
}

type replicaKey struct {
	chain   chain.ChainID
	replica chain.ReplicaID
}

// flapWindow is how long the loss of a store counts as a flap.
const flapWindow = 10 * time.Minute

// observedStore is what was observed of one store.
type observedStore struct {
	health state.Health
	// sizes is the last StoreInfo.Sizes that was not nil.
	sizes map[chain.ChainID]int64
	// answered is set by the first StoreAlive in this process. Without it, the store was
	// already away when the process started.
	answered bool
	// losses are the times of its losses within flapWindow.
	losses []chain.Instant
	// lostCutOff is set if the store was lost while this process knew no leader, until it knows one again.
	lostCutOff bool
}

// observer collects health reports. They survive a change of leader, but not a restart of
// the process.
type observer struct {
	cfg  Config
	wake func()

	mu     sync.Mutex
	stores map[chain.StoreID]*observedStore
	// reports has the newest report of each kind, by chain, replica and sender.
	reports   map[reportKey]chain.Report
	installed map[replicaKey]ReplicaInfo
	offers    []state.Offer
	// complaints has the reports that hold only while they are repeated. They are not in reports.
	complaints map[reportKey]state.Complaint
	evictions  []state.Eviction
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

func newObserver(cfg Config, wake func()) *observer {
	return &observer{
		cfg: cfg, wake: wake, stores: map[chain.StoreID]*observedStore{},
		reports: map[reportKey]chain.Report{}, installed: map[replicaKey]ReplicaInfo{},
		inUse: map[chain.StoreID]bool{}, complaints: map[reportKey]state.Complaint{},
	}
}

// store returns the record of a store, and creates it if necessary. The caller holds mu.
func (o *observer) store(id chain.StoreID) *observedStore {
	s := o.stores[id]
	if s == nil {
		s = &observedStore{}
		// The store may fail before its first StoreAlive arrives.
		if i := slices.IndexFunc(o.cfg.Stores, func(n state.NewStore) bool { return n.ID == id }); i >= 0 {
			s.health.Incarnation = o.cfg.Stores[i].Incarnation
		}
		o.stores[id] = s
	}
	return s
}

// setAlive records whether a store is alive. The caller holds mu.
func (o *observer) setAlive(s *observedStore, alive bool) {
	if s.health.Alive == alive && s.health.Since != 0 {
		return
	}
	now := o.cfg.Now()
	s.losses = slices.DeleteFunc(s.losses, func(t chain.Instant) bool { return int64(now-t) > int64(flapWindow) })
	s.health.Alive, s.health.Since, s.health.Flaps = alive, max(now, 1), len(s.losses)
}

// Report records a replica's report.
func (s *Server) Report(r chain.Report) {
	s.met.report(r.Kind).Inc()
	if s.obs.report(r) {
		s.wake()
	}
}

// report records a report, and reports whether the planner should run at once.
func (o *observer) report(r chain.Report) (changed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	k := reportKey{r.Kind, r.Chain, r.Replica, r.From}
	if isComplaint(r.Kind) {
		o.complain(k, r)
		return false
	}
	old, known := o.reports[k]
	changed = !known || old.Epoch.Less(r.Epoch) || old.Epoch == r.Epoch && old.Boot != r.Boot
	if changed {
		o.reports[k] = r
	}
	// A replica either has damaged rows or not.
	switch r.Kind {
	case chain.ReportDamaged:
		delete(o.reports, reportKey{chain.ReportRepaired, r.Chain, r.Replica, r.From})
	case chain.ReportRepaired:
		delete(o.reports, reportKey{chain.ReportDamaged, r.Chain, r.Replica, r.From})
	}
	return changed
}

// StoreAlive reports that a store is alive. Call it when the store has been opened, and when
// its replicas change or persist an epoch.
func (s *Server) StoreAlive(id chain.StoreID, info StoreInfo) {
	info.Full = info.Full || info.Free < 0 // a store reports Full a second after it was opened
	o := s.obs
	o.mu.Lock()
	st := o.store(id)
	if st.health.Broken && info.Incarnation <= st.health.Incarnation {
		o.mu.Unlock()
		return // a store that failed must return with a new incarnation
	}
	changed := !st.health.Alive || st.health.Full != info.Full
	o.setAlive(st, true)
	st.answered = true
	if o.firstAlive == 0 {
		o.firstAlive = max(o.cfg.Now(), 1)
	}
	st.health.Broken, st.health.Reason = false, ""
	st.health.Full, st.health.Free, st.health.Used, st.health.Measuring = info.Full, info.Free, info.Used, info.Sizes == nil
	if info.Sizes != nil {
		st.sizes = info.Sizes
	}
	st.health.HadDamage, st.health.Failing = info.HadDamage, info.Failing
	st.health.Incarnation = max(info.Incarnation, 1)
	if info.Replicas != nil {
		o.install(id, info.Replicas)
	}
	o.mu.Unlock()
	if changed {
		s.wake()
	}
}

// install replaces the recorded epochs of a store's replicas. The caller holds mu.
func (o *observer) install(id chain.StoreID, replicas []ReplicaInfo) {
	for k := range o.installed {
		if k.replica.Store == id {
			delete(o.installed, k)
		}
	}
	for _, r := range replicas {
		o.installed[replicaKey{r.Chain, chain.ReplicaID{Store: id, Incarnation: r.Incarnation}}] = r
	}
}

// StoreDamaged reports that a store is down until its damaged data is repaired. The
// disk works, so the voter in the same directory stays: its log has its own checksums, and a start may
// need its vote.
func (s *Server) StoreDamaged(id chain.StoreID, err error) { s.lose(id, true, err.Error()) }

// StoreFailed reports that a store had an I/O error and cannot be used again in this
// process. It also kills the voter in the same directory, if the others have a majority without it, or if the directory
// is gone: the next start will not find the voter.
func (s *Server) StoreFailed(id chain.StoreID, err error) {
	reason := "I/O error"
	if err != nil {
		reason = firstLine(err.Error())
	}
	s.lose(id, true, reason)
	s.mu.Lock()
	v := s.voters[id]
	s.mu.Unlock()
	if v != nil && (errors.Is(err, fs.ErrNotExist) || s.isMajority(v, func(o *voter) bool { return o != v })) {
		v.log.Kill(fmt.Errorf("its store failed: %s", reason))
	}
}

// firstLine returns the first line of an error, which says what failed. A plan has one line per change, and
// reasons are part of it.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// StoreMissing reports that a store's directory is missing or cannot be used in this run.
// The store may return with its data.
func (s *Server) StoreMissing(id chain.StoreID, reason string) {
	s.obs.mu.Lock()
	s.obs.inUse[id] = true
	s.obs.mu.Unlock()
	s.lose(id, false, reason)
}

func (s *Server) lose(id chain.StoreID, broken bool, reason string) {
	s.obs.mu.Lock()
	changed := s.obs.lose(id, broken, true, firstLine(reason))
	s.obs.mu.Unlock()
	if changed {
		s.wake()
	}
}

// loseTogether records the absence of several stores in one step. The planner must not fill one in place of another.
// Unless isFlap is set, the loss is planned or this process may be the one that is cut off. It then does not delay their next joiners.
func (s *Server) loseTogether(ids []chain.StoreID, reason string, isFlap bool) {
	s.obs.mu.Lock()
	for _, id := range ids {
		if s.obs.lose(id, false, isFlap, reason) {
			s.obs.store(id).lostCutOff = !isFlap
		}
	}
	s.obs.mu.Unlock()
	s.wake()
}

// endCutOff restarts the absence of the stores that were lost while this process knew no leader. They may have been up all
// the time, and must get as long to report as after any other loss.
func (o *observer) endCutOff() {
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
func (o *observer) lose(id chain.StoreID, broken, isFlap bool, reason string) (changed bool) {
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

// Offer reports a store of this process. A new one joins the cluster. It takes the place of the
// store replaces, or is added as another one if replaces is zero. A known one gets the failure
// domain in n, because its directory or host may have changed since the last start.
func (s *Server) Offer(n state.NewStore, replaces chain.StoreID) {
	o := s.obs
	o.mu.Lock()
	o.offers = slices.DeleteFunc(o.offers, func(f state.Offer) bool { return f.Store.ID == n.ID })
	o.offers = append(o.offers, state.Offer{Store: n, Replaces: replaces})
	o.inUse[n.ID] = true
	delete(o.inUse, replaces)
	o.mu.Unlock()
	s.wake()
}

// setLeader records that a leader has started, or that there is none.
func (o *observer) setLeader(yes bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ledSince = 0
	if yes {
		o.ledSince = max(o.cfg.Now(), 1)
	}
}

// observed returns the planner's input. It also drops outdated reports.
func (o *observer) observed(st *state.State) state.Observed {
	o.mu.Lock()
	defer o.mu.Unlock()
	obs := o.reported()
	if o.graceIsOver(obs.Now) {
		for _, s := range st.Stores {
			if _, known := obs.Stores[s.ID]; !known {
				obs.Stores[s.ID] = state.Health{Since: o.ledSince, Reason: "not seen since the start"}
			}
		}
	}
	o.prune(st)
	for _, r := range o.reports {
		obs.Reports = append(obs.Reports, r)
	}
	o.addDisputes(&obs)
	obs.Offers, obs.InUse, obs.Estimates = slices.Clone(o.offers), maps.Clone(o.inUse), o.estimates(st)
	obs.Weights = o.weights.update(st, obs.Estimates, obs.Now)
	obs.Sizes, obs.LackChunks = o.chainSizes(st)
	obs.OldLeases, obs.Tablets, obs.OverdueSplits = o.oldLeases(st, obs.Now), o.tabletLoads(st), o.overdueSplits(obs.Now)
	for id, h := range obs.Stores {
		h.Leaving = o.leaving(st, id)
		obs.Stores[id] = h
	}
	return obs
}

// reported returns the health of the stores that were reported on. The caller holds mu.
func (o *observer) reported() state.Observed {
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
func (o *observer) graceIsOver(now chain.Instant) bool {
	return o.ledSince != 0 && o.firstAlive != 0 &&
		int64(now-max(o.ledSince, o.firstAlive)) > int64(o.cfg.Timing.StartGrace)
}

// prune drops reports that no longer matter. The caller holds mu.
func (o *observer) prune(st *state.State) {
	for k, r := range o.reports {
		c := st.Chain(k.chain)
		// A replica that has reported itself as lost stays lost after it has left. `catena force` must not recommend it.
		if c == nil || !c.Config.Member(k.of) && !(k.kind == chain.ReportDiverged && k.from == k.of && c.Knows(k.of)) ||
			k.kind == chain.ReportJoining && (r.Epoch.Less(c.Config.Epoch) || o.isLost(k.of.Store)) || // it may return in another start
			st.IsOverruled(r) ||
			k.kind == chain.ReportHandedBack && r.Epoch.Less(c.Config.Epoch) ||
			k.kind == chain.ReportSplit && (r.Child == nil || st.Chain(r.Child.Chain) != nil) ||
			k.kind == chain.ReportSettled && c.Config.IsSettled(k.of) ||
			(k.kind == chain.ReportInSync || k.kind == chain.ReportTooFarBehind || k.from != k.of) && r.Epoch.Less(c.Config.Epoch) {
			delete(o.reports, k)
		}
	}
	o.offers = slices.DeleteFunc(o.offers, func(f state.Offer) bool {
		s := st.Store(f.Store.ID)
		// An offer that arrived while the state lagged may name a store of another node.
		if isForeign(s, f.Store.Node) || isForeign(st.Store(f.Replaces), f.Store.Node) {
			return true
		}
		return s != nil && (s.Removed || s.IsAt(f.Store) && s.State != chain.StoreReplaced) // a replaced one is used again once it is alive
	})
}

// isForeign reports whether a store belongs to a node other than the given one. s may be nil.
func isForeign(s *state.Store, node chain.NodeID) bool {
	return s != nil && !s.Node.IsZero() && !node.IsZero() && s.Node != node
}

// isLost reports whether a store is known to be down. The caller holds mu.
func (o *observer) isLost(id chain.StoreID) bool {
	s := o.stores[id]
	return s != nil && !s.health.Alive
}

// answered reports whether a store has ever been alive in this process.
func (o *observer) answered(id chain.StoreID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.stores[id]
	return s != nil && s.answered
}

// down reports whether a store cannot serve now.
func (o *observer) down(id chain.StoreID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.stores[id]
	return s == nil || !s.health.Alive || s.health.Broken
}

// full reports whether a store works but has no room for new objects.
func (o *observer) full(id chain.StoreID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.stores[id]
	return s != nil && s.health.Full && s.health.Alive && !s.health.Broken
}

// hasStopped reports whether a replica has reported that it cannot continue.
func (o *observer) hasStopped(c chain.ChainID, r chain.ReplicaID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, stopped := o.reports[reportKey{chain.ReportDiverged, c, r, r}]
	return stopped
}

// epoch returns the newest epoch that a replica is known to have persisted. It returns zero if the replica
// lacks chunks.
func (o *observer) epoch(c chain.ChainID, r chain.ReplicaID) chain.Epoch {
	o.mu.Lock()
	defer o.mu.Unlock()
	if i := o.installed[replicaKey{c, r}]; !i.LacksChunks {
		return i.Epoch
	}
	return chain.Epoch{}
}
