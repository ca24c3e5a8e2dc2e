package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/master"
	"catena/master/restore"
	"catena/master/state"
	"catena/objectd/vfs"
)

// Config describes a stopped node.
type Config struct {
	Cluster chain.ClusterID
	// Feature is the highest feature level that its directories have recorded.
	Feature uint32
	// Coding is datadir.Record.RetiredCoding.
	Coding chain.Coding
	// Tablets and DataChains are the numbers that its settings give a new cluster.
	Tablets, DataChains int
	Disks               []Disk
	// Missing has its stores that are not among Disks.
	Missing []chain.StoreID
	// Voters has the stores with a voter. It is used only without a Network.
	Voters []chain.StoreID
	// Recovery is the highest recovery number that it has accepted.
	Recovery uint32
	// Earlier is the plan of a recovery that has not ended, or nil.
	Earlier *Plan
	// Network is nil unless the cluster has other nodes.
	Network *Network
}

// Disk is a data directory.
type Disk struct {
	Store chain.StoreID
	FS    vfs.FS
	Dir   string
	// IsCopy is set if it was restored from an older copy.
	IsCopy bool
	// LacksRecords is set if a rebuild has found that records are lost.
	LacksRecords bool
}

// Network connects a stopped node to the others.
type Network struct {
	// Self needs ID and Roles.
	Self chain.Node
	// Map is the stored map, or nil.
	Map      *chain.Map
	Endpoint *transport.Endpoint
	Seeds    []string
	// LacksCAKey is set if the cluster has a CA, and this node cannot issue certificates.
	LacksCAKey bool
}

// Source is where the list of chains comes from.
type Source string

// The sources, from the most complete one.
const (
	FromLog      Source = "log"
	FromMap      Source = "map"
	FromReplicas Source = "replicas"
)

// Report is the result of Inspect. It assumes that everything that is absent is gone, and that all losses are accepted.
type Report struct {
	Plan    Plan
	Effects state.Effects
	// State is the one with which the masters would start.
	State  *state.State
	Source Source
	// NewestWrite is the time of the newest replicated entry in the tablets of this node's disks, or zero if they have none.
	NewestWrite time.Time
	// AssumedTablets is set if nothing confirms Config.Tablets, although the plan depends on it.
	AssumedTablets bool
	// MayLackChains is set if the missing stores may have had chains of which nothing is known.
	MayLackChains bool
	// MastersWork is set if they have a leader, or could elect one.
	MastersWork bool
	// Follows is set if only this node needs a recovery. It then follows the masters, and gives up nothing of other nodes.
	Follows bool
	// Answered and Silent have the other nodes, except for those that were locked out before.
	Answered, Silent []chain.Node
	// AbsentNodes has the other nodes that the recovery cannot do without, unless they are gone.
	AbsentNodes []chain.Node
	// AbsentStores has such stores of other nodes that have answered, or whose node is unknown.
	AbsentStores []state.Awaited
	// Repairable has the directories whose stores have damage that may need no salvage.
	Repairable []string
	// Incomplete has those whose stores have lost records. The report treats them as absent, so its Plan must not be used then.
	// If nothing can be planned without them, State is nil.
	Incomplete []string
}

// ChainsNeedHelp reports whether some chains would not serve with what is left.
func (r *Report) ChainsNeedHelp() bool {
	return len(r.Effects.Lowered)+len(r.Effects.Older)+len(r.Effects.Lost) > 0
}

// Inspect returns what is left of a cluster, and a plan for the recovery with the given id and time. It changes nothing.
func Inspect(ctx context.Context, cfg Config, id chain.ID128, now time.Time) (*Report, error) {
	logs, err := cfg.readLogs()
	if err != nil {
		return nil, err
	}
	r := &Report{Plan: Plan{Orders: state.Orders{ID: id, AtMs: now.UnixMilli()}}}
	own, err := r.survey(cfg)
	if err != nil {
		return nil, err
	}
	own.HasVoter, own.Voters = len(logs.Intact) > 0, min(len(logs.Intact), logs.Newest)
	err = r.plan(ctx, cfg, logs, own)
	if err != nil && len(r.Incomplete) > 0 && ctx.Err() == nil {
		return &Report{Repairable: r.Repairable, Incomplete: r.Incomplete}, nil
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// plan asks the other nodes, and completes the report.
func (r *Report) plan(ctx context.Context, cfg Config, logs master.Logs, own state.Survey) error {
	if err := r.chooseBase(cfg, logs, own); err != nil {
		return err
	}
	f, err := cfg.ask(ctx, r.Plan.Base, own)
	if err != nil {
		return err
	}
	r.findAbsent(cfg, f)
	if err := r.preview(cfg, f, own.Node); err != nil {
		return err
	}
	r.MastersWork = cfg.mastersWork(logs, f)
	r.Follows = cfg.Network != nil && r.MastersWork && !r.ChainsNeedHelp() && cfg.Earlier == nil
	switch {
	case r.Follows:
		r.Plan.Orders = state.Orders{ID: r.Plan.Orders.ID, Stores: cfg.Missing}
		r.AbsentNodes, r.AbsentStores = nil, nil
	case cfg.Network == nil || r.MastersWork:
		r.Plan.Fence = f.Recovery() + 1
	}
	return nil
}

// chooseBase sets the state that takes the place of a backup.
func (r *Report) chooseBase(cfg Config, logs master.Logs, own state.Survey) error {
	base := logs.State
	// An interrupted restore may have erased the log from which the earlier plan came.
	if e := cfg.Earlier; e != nil && e.Base != nil && len(e.Base.Chains) > 0 && (base == nil || base.Version < e.Base.Version) {
		base = e.Base.Clone()
	}
	switch {
	case base != nil:
		r.Source = FromLog
	case own.Map != nil:
		base, r.Source = &state.State{Cluster: cfg.Cluster, Factor: 1}, FromMap
	case cfg.Network != nil:
		return errors.New("the directories have neither a master's log nor a map of the cluster: run this command on another host")
	default:
		tablets, isCertain, err := countTablets(own, cfg.Tablets)
		if err != nil {
			return err
		}
		base, r.Source, r.AssumedTablets = state.Blank(cfg.Cluster, cfg.Feature, tablets), FromReplicas, !isCertain
	}
	if base.Cluster != cfg.Cluster {
		return fmt.Errorf("the master's log belongs to cluster %s, but the directories to cluster %s", base.Cluster, cfg.Cluster)
	}
	base.Feature = max(base.Feature, cfg.Feature)
	base.ApplyRetirements(cfg.Coding)
	r.Plan.Base = base
	return nil
}

// countTablets returns the number of tablets with which a cluster began, without the system's. Their chains came first, and then
// those for data. If the replicas leave a choice, it returns the number from the settings.
func countTablets(own state.Survey, configured int) (n int, isCertain bool, err error) {
	var lastIndex, firstData chain.ChainID
	for _, c := range own.Configs {
		if c.Kind != chain.KindIndex && (firstData == 0 || c.Chain < firstData) {
			firstData = c.Chain
		}
	}
	for _, c := range own.Configs {
		wasSplit := slices.ContainsFunc(own.Tablets, func(t state.SurveyedTablet) bool { return t.Chain == c.Chain })
		if c.Kind == chain.KindIndex && !wasSplit {
			lastIndex = max(lastIndex, c.Chain)
		}
	}
	switch last := chain.ChainID(configured) + 1; {
	case len(own.Configs) == 0:
		return 0, false, errors.New("the directories have neither a master's log nor any replica, so there is nothing to recover from")
	case firstData == lastIndex+1 && lastIndex > 1:
		return int(lastIndex) - 1, true, nil
	case last >= lastIndex && (firstData == 0 || last < firstData):
		return configured, false, nil
	}
	return 0, false, fmt.Errorf("no master's log is left, and the cluster was not created with %d tablets: give --tablets as at its first start", configured)
}

// ask returns what this node and the others know.
func (cfg Config) ask(ctx context.Context, base *state.State, own state.Survey) (*state.Findings, error) {
	local := restore.NewWitness(restore.WitnessConfig{Recovery: cfg.Recovery, Survey: func() state.Survey { return own }})
	poll := restore.Poll{Backup: base, Local: local}
	if n := cfg.Network; n != nil {
		poll.Endpoint, poll.Seeds = n.Endpoint, n.Seeds
	}
	f, err := poll.Ask(ctx)
	if err != nil {
		return nil, err
	}
	if l := f.Leader(); l == nil || l.Node != own.Node.ID && f.HasAnswered(l.Node) {
		return f, nil
	}
	select { // the others still name a leader that has just ended
	case <-time.After(leaderMemory):
		return poll.Ask(ctx)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// leaderMemory exceeds the time for which a node reports a leader that no longer replies.
const leaderMemory = 3 * time.Second

// findAbsent gives up everything that has not answered, except for nodes that nothing depends on.
func (r *Report) findAbsent(cfg Config, f *state.Findings) {
	o := &r.Plan.Orders
	o.Stores = slices.Clone(cfg.Missing)
	awaited := f.Awaited()
	for _, n := range f.Nodes() {
		if f.HasAnswered(n.ID) {
			if cfg.Network != nil && n.ID != cfg.Network.Self.ID {
				r.Answered = append(r.Answered, n)
			}
			continue
		}
		if !n.Trust.Locked {
			r.Silent = append(r.Silent, n)
		}
		hasStore := slices.ContainsFunc(awaited, func(a state.Awaited) bool { return a.Node == n.ID })
		// A node with stores that no chain awaits may still have replicas, and a master may have a vote.
		if hasStore || n.Roles.HasAny(chain.RoleMaster|chain.RoleStore) && !n.Trust.Locked {
			r.AbsentNodes, o.Nodes = append(r.AbsentNodes, n), append(o.Nodes, n.ID)
		}
	}
	for _, a := range awaited {
		if o.GivesUp(a) {
			continue
		}
		o.Stores = append(o.Stores, a.Store)
		if n := cfg.Network; n != nil && a.Node != n.Self.ID {
			r.AbsentStores = append(r.AbsentStores, a)
		}
	}
	for _, d := range cfg.Disks {
		// The earlier recovery has erased the signs of a copy.
		if d.IsCopy || cfg.Earlier != nil && slices.Contains(cfg.Earlier.Orders.Copies, d.Store) {
			o.Copies = append(o.Copies, d.Store)
		}
	}
	o.NewCA = cfg.Network != nil && cfg.Network.LacksCAKey
}

// preview accepts all losses, and builds the resulting state.
func (r *Report) preview(cfg Config, f *state.Findings, self chain.Node) error {
	o := &r.Plan.Orders
	build := func() (err error) {
		r.State, r.Effects, err = f.Recover(f.Recovery()+1, self, *o)
		return err
	}
	if err := build(); err != nil {
		return err
	}
	r.MayLackChains = r.Source == FromReplicas && len(cfg.Missing) >= int(r.State.Factor)
	if r.MayLackChains {
		o.DataChains = cfg.presumeDataChains(r.State, len(r.Plan.Base.Tablets))
		if err := build(); err != nil {
			return err
		}
	}
	o.Accepted = slices.Clone(r.Effects.Older)
	for _, lost := range r.Effects.Lost {
		o.Accepted = append(o.Accepted, lost.Chain)
	}
	return build()
}

// presumeDataChains returns the ids that the data chains probably have: rows may name them, and a request would wait for a chain
// that the map lacks. They follow the first tablets, and grow with the stores. It stops at a coding group, whose ids follow other rules.
func (cfg Config) presumeDataChains(st *state.State, tablets int) (ids []chain.ChainID) {
	count := cfg.DataChains
	hasGrown := slices.ContainsFunc(st.Chains, func(c *state.Chain) bool {
		return c.Config.Kind == chain.KindData && int(c.Config.Chain) > tablets+count
	})
	if hasGrown {
		count = max(count, count*(len(cfg.Disks)+len(cfg.Missing))/storesOfFirstChains)
	}
	for id := chain.ChainID(tablets + 1); len(ids) < count; id++ {
		switch c := st.Chain(id); {
		case c == nil || c.Config.Kind == chain.KindData:
			ids = append(ids, id)
		case c.Config.Kind == chain.KindCoded:
			return ids
		}
	}
	return ids
}

// storesOfFirstChains is the number of stores above which the masters add data chains in proportion.
const storesOfFirstChains = 4

func (cfg Config) mastersWork(logs master.Logs, f *state.Findings) bool {
	if cfg.Network != nil {
		return f.CanElect()
	}
	intact := slices.DeleteFunc(slices.Clone(cfg.Voters), func(id chain.StoreID) bool { return !slices.Contains(logs.Intact, id) })
	return 2*len(intact) > len(cfg.Voters)
}
