package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"catena/chain"
)

// Forecast is what the planner will do if every copy succeeds, nothing is written, and no store joins or leaves. Real copies
// finish in a different order, so the real planner may choose other chains of similar sizes.
type Forecast struct {
	// Moves are the copies, in the order in which they begin. Bytes is their total size.
	Moves []Move `json:"moves,omitempty"`
	Bytes int64  `json:"bytes,omitempty"`
	// NewChains is the number of data chains that will be added.
	NewChains int `json:"new_chains,omitempty"`
	// Splits describes the tablets that will split. It does not include further splits of their children.
	Splits []string `json:"splits,omitempty"`
	// Stores has all stores that are not replaced.
	Stores []StoreForecast `json:"stores,omitempty"`
	// Notes describe for operators what cannot finish, and what gets worse.
	Notes []string `json:"notes,omitempty"`
	// Paused is set while moves are stopped. The forecast then assumes that they are resumed.
	Paused bool `json:"paused,omitempty"`
	// Reverts describes what a revert would do; empty if there is nothing to revert.
	Reverts string `json:"reverts,omitempty"`
	// After is set by Preview. It is nil while the space of the stores is unknown, and from a leader of an older release.
	After *LayoutForecast `json:"after,omitempty"`
}

// Move is the copy of a chain to a store.
type Move struct {
	Chain chain.ChainID `json:"chain"`
	Kind  chain.Kind    `json:"kind"`
	// From is the store whose replica it replaces; zero for a repair.
	From chain.StoreID `json:"from,omitzero"`
	To   chain.StoreID `json:"to"`
	// Bytes is the size of the chain. It is 0 if To was a member before and lacks only what has changed.
	Bytes  int64  `json:"bytes"`
	Reason string `json:"reason"`
	// Running is set if the copy has begun.
	Running bool `json:"running,omitempty"`
	// Stopped is set if it waits for the moves to be resumed. So does a repair that begins early only to let a drain proceed.
	Stopped bool `json:"stopped,omitempty"`
	// WaitSeconds is how long it cannot begin, because its target or a member was lost recently.
	WaitSeconds int64 `json:"wait_seconds,omitempty"`
}

// StoreForecast compares the serving replicas of a store now and after all moves.
type StoreForecast struct {
	ID chain.StoreID `json:"id"`
	// Capacity is the store's share of its disk; 0 while the store is down.
	Capacity      int64 `json:"capacity"`
	BytesNow      int64 `json:"bytes_now"`
	BytesAfter    int64 `json:"bytes_after"`
	ReplicasNow   int   `json:"replicas_now"`
	ReplicasAfter int   `json:"replicas_after"`
}

// maxSimulationRounds bounds the work of a forecast. Each set of concurrent copies takes about four rounds.
const maxSimulationRounds = 2000

// Predict runs the planner on a copy of the state until it has nothing left to do.
func Predict(st *State, obs Observed) Forecast { return predict(st, obs, nil) }

// predict is like Predict, and sets Forecast.After. The notes do not repeat its obstacle.
func predict(st *State, obs Observed, after *LayoutForecast) Forecast {
	st = st.indexed()
	r := newSimulation(st, obs)
	finished := r.run()
	f := r.out
	for _, m := range f.Moves {
		f.Bytes += m.Bytes
	}
	f.NewChains, f.Paused = r.st.CountChains(chain.KindData)-st.CountChains(chain.KindData), st.Paused
	if f.After = after; after == nil || after.Obstacle == nil {
		f.Notes = r.waitNotes()
	}
	f.Stores, f.Notes = r.compareStores(st, &obs), append(f.Notes, r.notes(st)...)
	f.addBackoffs(st, &obs)
	if st.Paused {
		f.markStopped(st, obs)
	}
	if !finished {
		f.Notes = append(f.Notes, "the plan is too long to show completely")
	}
	if cmd, ok := st.undo(); ok && !cmd.lowersFactor(st.Factor) {
		f.Reverts = strings.Replace(cmd.String(), "store ", "disk ", 1)
		if c := cmd.Intent; c != nil && st.Node(c.Node) != nil {
			f.Reverts = strings.Replace(f.Reverts, "node "+shortID(c.Node), "host "+st.Node(c.Node).Host, 1)
		}
	}
	return f
}

// markStopped sets Move.Stopped in a state whose moves are stopped.
func (f *Forecast) markStopped(st *State, obs Observed) {
	paused := newSimulation(st, obs)
	paused.st.Paused = true
	paused.run()
	for i, m := range f.Moves {
		f.Moves[i].Stopped = !m.From.IsZero() || !slices.ContainsFunc(paused.out.Moves, func(o Move) bool { return o.Chain == m.Chain })
	}
}

// addBackoffs adds the waits for stores that were lost recently, which the simulation skips.
func (f *Forecast) addBackoffs(st *State, obs *Observed) {
	for _, s := range st.Stores {
		left, isAwaited := obs.backoffLeft(st, s.ID), false
		for i := 0; i < len(f.Moves) && left > 0; i++ {
			m := &f.Moves[i]
			c := st.Chain(m.Chain)
			h := obs.Stores[s.ID]
			isExempt := m.From.IsZero() && c != nil && c.isExemptFromBackoff(s.ID, &h)
			if !m.Running && !isExempt && (m.To == s.ID || !m.From.IsZero() && c != nil && c.HasMember(s.ID)) {
				m.WaitSeconds, isAwaited = max(m.WaitSeconds, left), true
			}
		}
		if isAwaited {
			f.Notes = append(f.Notes, obs.backoffNote(st, s.ID))
		}
	}
}

// simulation is a model of the cluster in which every copy succeeds immediately.
type simulation struct {
	st  *State
	obs Observed
	// faults are the real reports about diverged and damaged replicas.
	faults []chain.Report
	out    Forecast
}

func newSimulation(st *State, obs Observed) *simulation {
	r := &simulation{st: st.Clone().indexed(), obs: obs}
	r.st.Paused = false
	r.faults = slices.DeleteFunc(slices.Clone(obs.Reports), func(k chain.Report) bool {
		return k.Kind != chain.ReportDiverged && k.Kind != chain.ReportDamaged
	})
	r.obs.Complaints, r.obs.OldLeases = nil, nil
	r.obs.Sizes, r.obs.Stores = map[chain.ChainID]int64{}, maps.Clone(obs.Stores)
	r.obs.Estimates, r.obs.Weights, r.obs.Tablets = maps.Clone(obs.Estimates), maps.Clone(obs.Weights), maps.Clone(obs.Tablets)
	r.obs.Held = maps.Clone(obs.Held)
	for id, h := range r.obs.Stores {
		h.Flaps, h.Measuring, h.Unheard = 0, false, false
		r.obs.Stores[id] = h
	}
	for _, c := range st.Chains {
		if len(c.Config.Syncing) > 0 {
			r.record(c, "")
		}
		if c.IsRebuilding() {
			r.recordRebuild(c, "its shards are being decoded")
		}
	}
	for i := range r.out.Moves {
		r.out.Moves[i].Running = true
	}
	return r
}

// run plans until nothing is left to do, and reports whether it got there.
func (r *simulation) run() bool {
	for range maxSimulationRounds {
		if !r.step() {
			return true
		}
	}
	return false
}

// step plans once and applies the commands. It reports whether there were any.
func (r *simulation) step() (changed bool) {
	r.report()
	for _, cmd := range Next(r.st, r.obs) {
		if ch := cmd.Change; ch != nil && ch.Reason == spreadsHeads {
			continue // it follows all moves, copies nothing, and would take many rounds
		}
		if r.st.execute(cmd) != nil {
			continue // a rejected command changes nothing, as in the real log; the next round plans again
		}
		changed = true
		switch ch := cmd.Change; {
		case cmd.BeginSplit != nil:
			r.out.Splits = append(r.out.Splits, cmd.String())
		case cmd.FinishSplit != nil:
			r.halve(cmd.FinishSplit.Chain, cmd.FinishSplit.Child.Chain)
		case ch == nil:
		case ch.Kind == ChangeJoin:
			r.record(r.st.Chain(ch.Chain), ch.Reason)
		case ch.Kind == ChangeRebuild:
			r.recordRebuild(r.st.Chain(ch.Chain), ch.Reason)
		case ch.Kind == ChangeDrop:
			r.out.Moves = slices.DeleteFunc(r.out.Moves, func(m Move) bool { return m.Chain == ch.Chain && m.To == ch.Replicas[0].Store })
		case ch.Kind == ChangePromote:
			r.addBytes(ch.Replicas[0].Store, r.obs.Estimates[ch.Chain]-r.obs.Held[ch.Replicas[0].Store][ch.Chain])
		case ch.Kind == ChangeRemove && ch.Choice:
			r.deleteReplica(ch.Chain, ch.Replicas[0])
		}
	}
	return changed
}

// deleteReplica frees the space of a surplus member that has left its chain. If its store joins again, it needs a whole copy.
func (r *simulation) deleteReplica(id chain.ChainID, gone chain.ReplicaID) {
	r.addBytes(gone.Store, -r.obs.Estimates[id])
	c := r.st.Chain(id).clone()
	if i := slices.IndexFunc(c.Former, func(f Former) bool { return f.Replica == gone }); i >= 0 {
		c.Former[i].Void = true
	}
	r.st.Chains[r.st.chains().index(id)] = c
	if held := r.obs.Held[gone.Store]; held[id] > 0 {
		r.obs.Held[gone.Store] = maps.Clone(held)
		delete(r.obs.Held[gone.Store], id)
	}
}

// report sets what the stores and replicas would report now.
func (r *simulation) report() {
	r.obs.Reports = slices.Clone(r.faults)
	for _, c := range r.st.Chains {
		cfg, tail := &c.Config, c.Config.Tail()
		r.obs.Sizes[cfg.Chain] = r.obs.Estimates[cfg.Chain]
		if c.Child == nil && !c.HandBack && len(cfg.Settled) == len(cfg.Serving)+len(cfg.Syncing) {
			continue
		}
		send := func(kind chain.ReportKind, about chain.ReplicaID) {
			r.obs.Reports = append(r.obs.Reports, chain.Report{Kind: kind, Chain: cfg.Chain, Epoch: cfg.Epoch, From: tail, Replica: about})
		}
		for _, m := range cfg.Serving {
			if c.Child != nil && !r.obs.down(r.st, m.Store) {
				r.obs.Reports = append(r.obs.Reports, chain.Report{Kind: chain.ReportSplit, Chain: cfg.Chain, Epoch: cfg.Epoch, From: m, Replica: m, Child: c.Child})
			}
		}
		switch {
		case r.obs.down(r.st, tail.Store):
		case !cfg.IsSettled(tail):
			send(chain.ReportSettled, tail)
		case c.HandBack:
			send(chain.ReportHandedBack, tail)
		case len(cfg.Syncing) > 0 && !r.obs.Stores[cfg.Syncing[0].Store].Full:
			send(chain.ReportInSync, cfg.Syncing[0])
		}
	}
}

// halve divides the size and the load of a tablet that has split. The keys of further splits are unknown.
func (r *simulation) halve(parent, child chain.ChainID) {
	old := r.obs.Tablets[parent]
	half := TabletLoad{TabletStats: chain.TabletStats{Writes: old.Writes / 2, Reads: old.Reads / 2}, Current: true}
	size := r.obs.Estimates[parent] / 2
	for _, id := range []chain.ChainID{parent, child} {
		put(&r.obs.Tablets, id, half)
		put(&r.obs.Estimates, id, size)
		if r.obs.Weights != nil {
			r.obs.Weights[id] = size
		}
	}
}

// record adds a Move for the chain's joiner to the forecast.
func (r *simulation) record(c *Chain, reason string) {
	to := c.Config.Syncing[0]
	m := Move{Chain: c.Config.Chain, Kind: c.Config.Kind, From: c.Leaver.Store, To: to.Store, Reason: reason}
	if slices.Contains(c.Unfilled, to) {
		m.Bytes = r.obs.Estimates[m.Chain]
	}
	switch {
	case reason != "":
	case m.From.IsZero():
		m.Reason = "the chain lacks a member"
	default:
		m.Reason = "replaces the replica on store " + shortID(m.From)
	}
	r.out.Moves = append(r.out.Moves, m)
}

// recordRebuild adds a Move for a position that is decoding its shards, and ends that if its store and the siblings allow it.
func (r *simulation) recordRebuild(c *Chain, reason string) {
	cfg := &c.Config
	members := newMemberStatus(r.st, &Observed{Stores: r.obs.Stores}) // only the health of the stores counts here
	if !members.hasWorkingMember(c) || r.obs.Stores[cfg.Head().Store].Full || members.completeSiblings(c) < int(cfg.Shard.Code.K) {
		return
	}
	m := Move{Chain: cfg.Chain, Kind: cfg.Kind, To: cfg.Head().Store, Reason: reason}
	for _, id := range cfg.Siblings() { // all positions have the same size
		m.Bytes = max(m.Bytes, r.obs.Estimates[id])
	}
	left := max(0, m.Bytes-r.obs.Held[m.To][m.Chain])
	if c.wasFilled(cfg.Head()) {
		m.Bytes = left
	}
	r.out.Moves = append(r.out.Moves, m)
	r.addBytes(m.To, left)
	_ = r.st.markStarted(&MarkStarted{Chains: []chain.ChainID{cfg.Chain}}) // the chain exists
}

// addBytes adds bytes to a store, and takes them from the free space of all stores on its disk.
func (r *simulation) addBytes(id chain.StoreID, bytes int64) {
	disk := &r.st.Store(id).Domain
	for _, s := range r.st.Stores {
		if s.Domain[diskLevel] != disk[diskLevel] || s.Domain != *disk { // the first test is the cheaper one
			continue
		}
		if h, known := r.obs.Stores[s.ID]; known {
			h.Free -= bytes
			h.Used += bytes * int64(oneIf(s.ID == id))
			h.Full = h.Full && (bytes >= 0 || h.Free <= 0)
			r.obs.Stores[s.ID] = h
		}
	}
}

func (r *simulation) compareStores(before *State, obs *Observed) (out []StoreForecast) {
	bytes, replicas := map[chain.StoreID]int64{}, map[chain.StoreID]int{}
	for _, c := range before.Chains {
		for _, m := range c.Config.Serving {
			bytes[m.Store] += obs.Estimates[c.Config.Chain]
			replicas[m.Store]++
		}
	}
	final := r.obs
	final.Weights = nil // both columns show the current sizes
	for _, s := range newPlanner(r.st, final).cluster.stores {
		if !obs.IsReplaced(s.Store) {
			out = append(out, StoreForecast{
				ID: s.ID, Capacity: s.usage.Capacity, BytesNow: bytes[s.ID], BytesAfter: s.usage.Bytes(),
				ReplicasNow: replicas[s.ID], ReplicasAfter: int(s.usage.Replicas()),
			})
		}
	}
	return out
}

// waitNotes describes what is left to do at the end.
func (r *simulation) waitNotes() (notes []string) {
	isShort := func(c *Chain) bool {
		return len(c.Config.Serving) < int(r.st.FactorOf(c.Config.Kind)) || r.obs.hasMemberDown(r.st, c)
	}
	if slices.ContainsFunc(r.st.Chains, isShort) {
		notes = append(notes, "some files cannot get all their copies yet; see `catena status`")
	}
	for _, s := range r.st.Stores {
		if s.Intent != "" && r.st.IsNeeded(s.ID) {
			notes = append(notes, fmt.Sprintf("disk %s keeps some files for now; see `catena status`", shortID(s.ID)))
		}
	}
	return notes
}

// notes describes what is worse than before, and what removals wait for.
func (r *simulation) notes(before *State) (notes []string) {
	for _, s := range r.st.Stores {
		notes = append(notes, r.st.removalNotes(s, before.unkeptOn(s.ID))...)
	}
	if r.st.spread().countSharingHost() > before.spread().countSharingHost() && len(r.st.Nodes) > 1 {
		notes = append(notes, "some files will have two copies on one host, and may be unavailable without it; another host prevents that")
	}
	notes = append(notes, r.st.spread().lossNotes(before.spread())...)
	drains := slices.ContainsFunc(r.st.Stores, func(s *Store) bool { return s.Intent != "" && !s.Removed }) ||
		slices.ContainsFunc(r.st.Nodes, func(n chain.Node) bool { return n.Intent != "" })
	if n := r.st.VotingSeats(); drains && n < voterSpread {
		notes = append(notes, fmt.Sprintf("only %d of 3 copies of the cluster's own records will remain, so the loss of one stops all repairs and can make all files unavailable; "+
			"to get three, add a directory on a host that has one, or let three hosts keep them", n))
	} else if drains && r.st.voterDirs().hosts() < voterSpread && before.voterDirs().voterHosts() >= voterSpread {
		notes = append(notes, "after the drain, one host will have most copies of the cluster's own records, "+
			"and its loss can make all files unavailable; a copy on a third host prevents that")
	}
	return notes
}

// removalNotes describes what holds up the removal of a store, and what it may lose. See unkeptOn for givenUp.
func (st *State) removalNotes(s *Store, givenUp int) (notes []string) {
	if givenUp > 0 && s.Intent == chain.IntentRemove {
		notes = append(notes, fmt.Sprintf("disk %s may have the only copies of writes that `catena recover` gave up; "+
			"the removal deletes them, so first copy its directory", shortID(s.ID)))
	}
	if s.Intent == chain.IntentRemove && !s.Removed && st.Losses.KeepsStore(s.ID) {
		notes = append(notes, fmt.Sprintf("disk %s may have the only copies of data that was given up, so its removal waits for `catena lost release`", shortID(s.ID)))
	}
	if n := st.Node(st.OwnerOf(s)); n != nil && n.Intent == chain.IntentRemove && s.Intent == chain.IntentDrain && !s.Removed {
		notes = append(notes, fmt.Sprintf("the removal of host %s waits, because disk %s may have writes that were given up since that order; "+
			"to go on, run `catena node remove` again", n.Host, shortID(s.ID)))
	}
	return notes
}
