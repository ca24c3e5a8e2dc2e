package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// OpWindow is the number of op ids that are remembered. A command that is repeated after more
// than OpWindow others is checked by its expected epoch only.
const OpWindow = 4096

// State is the replicated state of the masters. Records behind pointers are immutable, so that
// clones can share them.
type State struct {
	// Cluster is zero until Init.
	Cluster chain.ClusterID `json:"cluster"`
	// Feature is the active feature level. Heads send nothing that needs a higher one.
	Feature uint32 `json:"feature"`
	// Version is the log index of the newest command that changed something.
	Version uint64 `json:"version"`
	// Factor is the replication factor.
	Factor uint8 `json:"factor"`
	// Nodes are in the order in which they joined. They need chain.FeatureNodes.
	Nodes []chain.Node `json:"nodes,omitempty"`
	// Stores are in the order in which they were added. None is ever deleted.
	Stores []*Store `json:"stores"`
	// Chains are sorted by id.
	Chains []*Chain `json:"chains"`
	// Tablets are sorted by Start and cover every key once.
	Tablets []chain.Tablet `json:"tablets"`
	// Ops are the remembered commands, oldest first. There are at most OpWindow.
	Ops []Op `json:"ops"`
	// Forced lists all forced restarts, which may have lost writes.
	Forced []Forced `json:"forced,omitempty"`

	// The remaining fields need chain.FeatureGrowth.

	// RemovedNodes have left permanently. Their ids are never accepted again.
	RemovedNodes []chain.NodeID `json:"removed_nodes,omitempty"`
	// Paused stops all moves. Repairs continue.
	Paused bool `json:"paused,omitempty"`
	// Undo reverts the last change that moves data; nil if there is none.
	Undo *Undo `json:"undo,omitempty"`

	// Coding needs chain.FeatureCoding. Its list is immutable.
	Coding chain.Coding `json:"coding,omitzero"`

	// These need chain.FeatureRepair.

	Repair chain.RepairSettings `json:"repair,omitzero"`
	// FactorGrows is set while the factor is below the default only because the cluster began with too few stores: see factor.go.
	FactorGrows bool `json:"factor_grows,omitempty"`
	// Maintenance has at most one period for each host, which may have expired. The list is immutable.
	Maintenance []Maintenance `json:"maintenance,omitempty"`

	// These need chain.FeatureSecrets.

	Trust chain.Trust `json:"trust,omitzero"`
	Keys  string      `json:"keys,omitempty"`

	// Losses needs chain.FeatureRecovery.
	Losses chain.Losses `json:"losses,omitempty"`

	// PlainTablets is set if a code gives tablets no more members than the factor, which is above M. It is set in a cluster whose
	// first code was enabled with chain.FeatureCapacity.
	PlainTablets bool `json:"plain_tablets,omitempty"`

	// SSDs needs chain.FeatureLayouts.
	SSDs chain.SSDUse `json:"ssds,omitempty"`

	// FirstFeature is as in chain.Map.
	FirstFeature uint32 `json:"first_feature,omitempty"`

	// storeIndexes is nil unless the state is a result of indexed. It is immutable, and lacks the stores that were added since.
	storeIndexes map[chain.StoreID]int
}

// Store is a store and the master's own data about it.
type Store struct {
	chain.Store
	// Incarnation grows when the store comes back after an I/O error. It is unrelated to the incarnations of its replicas.
	Incarnation uint64 `json:"incarnation"`
	// Broken reports whether the store failed with an I/O error, rather than being absent.
	Broken bool `json:"broken,omitempty"`
	// Reason is why the store failed.
	Reason string `json:"reason,omitempty"`
}

// Chain is a chain's configuration and the master's own data about it.
type Chain struct {
	Config chain.Config `json:"config"`
	// Next is the incarnation of the next new replica. It only grows, so no incarnation is
	// reused.
	Next uint64 `json:"next"`
	// Started is set once all members have run: see started.go.
	Started bool `json:"started,omitempty"`
	// Promoted has the epoch of the last promotion of each serving member that once joined.
	// A member can only be settled by a lease that it has held since then.
	Promoted []Promotion `json:"promoted,omitempty"`
	// Former has the newest former member of each store. They are not members now.
	Former []Former `json:"former,omitempty"`
	// Served has the replicas that do not serve now, but did after chain.FeatureServed was active.
	Served []Served `json:"served,omitempty"`
	// Suspect has the members, and the replicas of the recoverable set, whose store had an I/O
	// error after they were placed there.
	Suspect []chain.ReplicaID `json:"suspect,omitempty"`
	// Unfilled has the joiners and former members that started empty and never were in sync. With chain.FeatureRepair, it also
	// has the members that a rebuild has created, until they are complete.
	Unfilled []chain.ReplicaID `json:"unfilled,omitempty"`
	// Damaged has the members with damaged rows that could not be replaced at once.
	Damaged []chain.ReplicaID `json:"damaged,omitempty"`

	// The remaining fields need chain.FeatureGrowth.

	// Pending is set on a chain that was added to a running cluster or is being rebuilt, until it has started. It is unrelated to
	// pending entries.
	Pending bool `json:"pending,omitempty"`
	// Leaver is set from the start of a move until the chain has no surplus member.
	Leaver Leaver `json:"leaver,omitzero"`
	// HandBack is set if the tail must hand back its lease in this epoch: see handback.go.
	HandBack bool `json:"hand_back,omitempty"`

	// Child is set while the chain's tablet is splitting. It needs chain.FeatureSplit.
	Child *chain.Tablet `json:"child,omitempty"`
}

// Leaver is the member that a move replaces.
type Leaver struct {
	Store chain.StoreID `json:"store"`
	// Drains is set if a drain has caused the move. Cancelling the drain then ends it.
	Drains bool `json:"drains,omitempty"`
}

// Promotion records when a joiner became a serving member.
type Promotion struct {
	Replica chain.ReplicaID `json:"replica"`
	Epoch   chain.Epoch     `json:"epoch"`
}

// Former is a former member of a chain.
type Former struct {
	Replica chain.ReplicaID `json:"replica"`
	// Void reports whether its rows are unusable, because it diverged or its store failed.
	// The store can then only join with a new incarnation.
	Void bool `json:"void,omitempty"`
	// UnneededMs is when its chain was first complete without it, in milliseconds of the wall
	// clock; 0 before that.
	UnneededMs int64 `json:"unneeded_ms,omitempty"`
	// Discarded reports whether its store may remove its rows. It is then void as well.
	Discarded bool `json:"discarded,omitempty"`
	// Moved is set if a move has replaced it. It is discarded without a grace period.
	Moved bool `json:"moved,omitempty"`
}

// Op is a command that was applied, and its result.
type Op struct {
	ID      chain.OpID `json:"id"`
	Version uint64     `json:"version"`
	// Refused is why the command was refused; empty if it was applied.
	Refused string `json:"refused,omitempty"`
}

// Forced records a forced restart.
type Forced struct {
	Chain   chain.ChainID   `json:"chain"`
	Epoch   chain.Epoch     `json:"epoch"`
	Replica chain.ReplicaID `json:"replica"`
	Reason  string          `json:"reason"`
	// GivenUp is set if the chain has started without its data: see giveup.go.
	GivenUp bool `json:"given_up,omitempty"`
}

// Clone returns a copy of the state. Records behind pointers are shared.
func (st *State) Clone() *State {
	c := *st
	c.Nodes = slices.Clone(st.Nodes)
	c.Stores = slices.Clone(st.Stores)
	c.Chains = slices.Clone(st.Chains)
	c.Tablets = slices.Clone(st.Tablets)
	c.Ops = slices.Clone(st.Ops)
	c.Forced = slices.Clone(st.Forced)
	c.RemovedNodes = slices.Clone(st.RemovedNodes)
	return &c
}

// Store returns a store, or nil if it is unknown.
func (st *State) Store(id chain.StoreID) *Store { return st.stores().get(id) }

// indexed returns a shallow copy that finds stores in constant time, for a pass over all chains.
func (st *State) indexed() *State {
	c := *st
	c.storeIndexes = make(map[chain.StoreID]int, len(st.Stores))
	for i, s := range st.Stores {
		c.storeIndexes[s.ID] = i
	}
	return &c
}

// Chain returns a chain, or nil if it is unknown.
func (st *State) Chain(id chain.ChainID) *Chain { return st.chains().get(id) }

// Map returns the cluster map of the state. It shares only immutable memory with the state.
func (st *State) Map() *chain.Map {
	m := &chain.Map{
		Cluster: st.Cluster, Version: st.Version, Feature: st.Feature, Nodes: slices.Clone(st.Nodes),
		RemovedNodes: slices.Clone(st.RemovedNodes), Chains: make(map[chain.ChainID]chain.Config, len(st.Chains)),
	}
	m.Coding, m.Repair, m.Losses = st.Coding, st.Repair, st.Losses
	m.Trust, m.Keys, m.SSDs, m.FirstFeature = st.Trust, st.Keys, st.ssdUse(), st.FirstFeature
	m.Trust.RevokedSecrets, m.Trust.Gossip.Key = slices.Clone(st.Trust.RevokedSecrets), bytes.Clone(st.Trust.Gossip.Key)
	m.Coding.Codes, m.Coding.Leaving = slices.Clone(st.Coding.Codes), slices.Clone(st.Coding.Leaving)
	for _, s := range st.Stores {
		m.Stores = append(m.Stores, s.Store)
	}
	for _, c := range st.Chains {
		c.addTo(m)
	}
	for _, f := range st.Forced {
		put(&m.Forced, f.Chain, chain.ForcedStart{Epoch: f.Epoch, Replica: f.Replica})
	}
	for _, t := range st.Tablets {
		m.Tablets = append(m.Tablets, cloneTablet(t))
	}
	return m
}

func cloneTablet(t chain.Tablet) chain.Tablet {
	t.Start, t.End = bytes.Clone(t.Start), bytes.Clone(t.End)
	return t
}

// addTo adds the chain to a map.
func (c *Chain) addTo(m *chain.Map) {
	id := c.Config.Chain
	m.Chains[id] = c.Config.Clone()
	if len(c.Damaged) > 0 {
		put(&m.Damaged, id, slices.Clone(c.Damaged))
	}
	if gone := c.discarded(); gone != nil {
		put(&m.Discarded, id, gone)
	}
	if c.Started {
		put(&m.Started, id, true)
	}
	if c.Pending {
		put(&m.Pending, id, true)
	}
	if c.Child != nil {
		put(&m.Splits, id, cloneTablet(*c.Child))
	}
	if c.HandBack {
		put(&m.HandBack, id, c.Config.Epoch)
	}
}

// put adds an entry to a map that may be nil.
func put[K comparable, V any](m *map[K]V, id K, v V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[id] = v
}

// clone returns a copy that can be changed.
func (c *Chain) clone() *Chain {
	d := *c
	d.Config = c.Config.Clone()
	d.Promoted = slices.Clone(c.Promoted)
	d.Former = slices.Clone(c.Former)
	d.Served = slices.Clone(c.Served)
	d.Suspect = slices.Clone(c.Suspect)
	d.Damaged = slices.Clone(c.Damaged)
	d.Unfilled = slices.Clone(c.Unfilled)
	return &d
}

// former returns the chain's former member on a store.
func (c *Chain) former(id chain.StoreID) (Former, bool) {
	for _, f := range c.Former {
		if f.Replica.Store == id {
			return f, true
		}
	}
	return Former{}, false
}

// HasMember reports whether a store has a serving member or a joiner of the chain.
func (c *Chain) HasMember(id chain.StoreID) bool {
	isOn := func(r chain.ReplicaID) bool { return r.Store == id }
	return slices.ContainsFunc(c.Config.Serving, isOn) || slices.ContainsFunc(c.Config.Syncing, isOn)
}

// hasRows reports whether a store has usable rows of the chain.
func (c *Chain) hasRows(id chain.StoreID) bool {
	f, was := c.former(id)
	return was && !f.Void || slices.ContainsFunc(c.Config.Recoverable, func(r chain.ReplicaID) bool { return r.Store == id })
}

// isSuspect reports whether the replica is suspect.
func (c *Chain) isSuspect(r chain.ReplicaID) bool { return slices.Contains(c.Suspect, r) }

// isSound reports whether the replica is neither suspect nor known to be damaged.
func (c *Chain) isSound(r chain.ReplicaID) bool {
	return !c.isSuspect(r) && !slices.Contains(c.Damaged, r)
}

// promotedAt returns the epoch of r's last promotion; zero if it never joined.
func (c *Chain) promotedAt(r chain.ReplicaID) chain.Epoch {
	for _, p := range c.Promoted {
		if p.Replica == r {
			return p.Epoch
		}
	}
	return chain.Epoch{}
}

// Check returns an error for each violated invariant.
func (st *State) Check() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	seen := map[chain.StoreID]bool{}
	for _, s := range st.Stores {
		if s.ID.IsZero() || seen[s.ID] {
			bad("store %s has no id or is a duplicate", s.ID)
		}
		if s.State < chain.StoreLive || s.State > chain.StoreReplaced {
			bad("store %s in state %d", s.ID, s.State)
		}
		if s.Removed && (s.State != chain.StoreReplaced || st.IsNeeded(s.ID)) {
			bad("removed store %s is in use", s.ID)
		}
		seen[s.ID] = true
	}
	if len(st.Ops) > OpWindow {
		bad("%d remembered commands, want at most %d", len(st.Ops), OpWindow)
	}
	last := chain.ChainID(0)
	for _, c := range st.Chains {
		if c.Config.Chain <= last {
			bad("chain %d after %d", c.Config.Chain, last)
		}
		if st.Coding.Retired.Has(c.Config.Chain) {
			bad("chain %d was retired", c.Config.Chain)
		}
		last = c.Config.Chain
		errs = append(errs, c.check(seen), st.chains().checkGroup(c))
	}
	errs = append(errs, tabletList(st.Tablets).check(st.chains()))
	return errors.Join(errs...)
}

// check returns an error for each violated invariant of the chain.
func (c *Chain) check(known map[chain.StoreID]bool) error {
	cfg := &c.Config
	errs := []error{cfg.Validate()}
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("chain %d epoch %s: "+format, append([]any{cfg.Chain, cfg.Epoch}, args...)...))
	}
	if len(cfg.Syncing) > 1 {
		bad("%d joiners", len(cfg.Syncing))
	}
	for _, r := range slices.Concat(cfg.Serving, cfg.Syncing) {
		if !known[r.Store] {
			bad("replica %s on an unknown store", r)
		}
		if r.Incarnation >= c.Next {
			bad("replica %s above the next incarnation %d", r, c.Next)
		}
	}
	if len(cfg.Recoverable) == 0 {
		bad("empty recoverable set")
	}
	if cfg.Writable() && !slices.Equal(cfg.Recoverable, cfg.Settled) {
		bad("recoverable set %v is not the settled members %v", cfg.Recoverable, cfg.Settled)
	}
	for i, r := range cfg.Serving {
		// Only the tail can be unsettled, so an unsettled member is never the head. Promotion
		// waits until all members are settled.
		if !cfg.IsSettled(r) && (cfg.Kind != chain.KindIndex || i != len(cfg.Serving)-1) {
			bad("unsettled %s at position %d", r, i)
		}
	}
	for _, f := range c.Former {
		if cfg.Member(f.Replica) {
			bad("former %s is a member", f.Replica)
		}
		if f.Discarded && (!f.Void || slices.Contains(cfg.Recoverable, f.Replica)) {
			bad("discarded %s may still be needed", f.Replica)
		}
	}
	return errors.Join(errs...)
}
