package codedsim

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/chaintest"
	"catena/master/state"
)

// group is the id of the only group. It follows those of two tablets and a data chain.
const group chain.ChainID = 4

// Intervals of the masters.
const (
	planEvery    = 15 * ms
	silentAfter  = 50 * ms
	replaceAfter = 60 * ms
	keepFormerMs = 100
)

func newStore(node int) state.NewStore {
	return state.NewStore{ID: storeID(node), Domain: [4]string{2: fmt.Sprint("host", node), 3: "disk"}}
}

// newState returns masters with one new group on the first stores. They have no other chain and no enabled code, so their planner
// adds no further groups.
func newState(code chain.Code, stores int) (*state.State, error) {
	create := state.Init{Cluster: chain.ClusterID{1}, Tablets: 1, DataChains: 1, Feature: chain.NewestFeature, Code: code}
	var members []chain.StoreID
	for i := range stores {
		create.Stores, members = append(create.Stores, newStore(i+1)), append(members, storeID(i+1))
	}
	st := &state.State{}
	add := state.AddGroups{After: group - 1, Code: code, Members: [][]chain.StoreID{members[:code.Width()]}}
	if err := errors.Join(apply(st, state.Command{Init: &create}), apply(st, state.Command{AddGroups: &add})); err != nil {
		return nil, fmt.Errorf("create a group of %s: %w", code, err)
	}
	st.Chains, st.Tablets, st.Coding = st.Chains[group-1:], nil, chain.Coding{}
	return st, nil
}

// apply applies a command as a new one, even if it is a repetition.
func apply(st *state.State, cmd state.Command) error {
	st.Ops = nil
	return st.Apply(st.Version+1, cmd).Err()
}

// positionsOf returns the configurations of the group in order.
func positionsOf(m *chain.Map) []chain.Config {
	all := make([]chain.Config, len(m.Chains))
	for id, c := range m.Chains {
		all[id-group] = c
	}
	return all
}

// estimates returns a size for each position. No store reports what it holds, so an old member that returns always takes its position back.
func estimates(st *state.State) map[chain.ChainID]int64 {
	sizes := map[chain.ChainID]int64{}
	for _, c := range st.Chains {
		sizes[c.Config.Chain] = 1
	}
	return sizes
}

// heartbeat is a store's report on its members.
type heartbeat struct {
	number  uint64
	members map[address]installed
}

// installed is the epoch that a member has persisted, and the result of its audit.
type installed struct {
	epoch       chain.Epoch
	lacksShards bool
}

// observedStore is what the masters have heard from a store.
type observedStore struct {
	heartbeat
	at     chaintest.Real
	health state.Health
}

// master observes the stores, and commits what the planner decides.
type master struct {
	sim     *sim
	st      *state.State
	cmap    *chain.Map
	stores  map[chain.StoreID]*observedStore
	reports []chain.Report
	offers  []state.Offer
}

func (m *master) onHeartbeat(id chain.StoreID, beat heartbeat) {
	if m.stores[id] == nil {
		m.stores[id] = &observedStore{health: state.Health{Free: 1 << 40}}
	}
	if s := m.stores[id]; beat.number > s.number {
		s.heartbeat, s.at, s.health.Broken = beat, m.sim.w.Now(), false
	}
}

// onReport keeps the last report of each kind between two replicas.
func (m *master) onReport(r chain.Report) {
	m.reports = append(slices.DeleteFunc(m.reports, func(o chain.Report) bool {
		return o.Kind == r.Kind && o.Chain == r.Chain && o.From == r.From && o.Replica == r.Replica
	}), r)
}

func (m *master) installedOn(a address) installed {
	if s := m.stores[a.replica.Store]; s != nil {
		return s.members[a]
	}
	return installed{}
}

func (m *master) observe() state.Observed {
	now := m.sim.w.Now()
	obs := state.Observed{
		Now: chain.Instant(now), Reports: m.reports, Offers: m.offers, Limits: state.DefaultLimits(), Estimates: estimates(m.st),
		Stores: map[chain.StoreID]state.Health{}, Sizes: map[chain.ChainID]int64{}, LackChunks: map[chain.ChainID]bool{},
	}
	obs.Limits.ReplaceAfter, obs.Limits.Patience = replaceAfter, replaceAfter
	for id, s := range m.stores {
		if isAlive := now-s.at < chaintest.Real(silentAfter) && !s.health.Broken; isAlive != s.health.Alive {
			s.health.Alive, s.health.Since = isAlive, obs.Now
		}
		obs.Stores[id] = s.health
	}
	for id, c := range m.cmap.Chains {
		obs.Sizes[id] = 0
		for _, r := range c.Serving {
			i := m.installedOn(address{id, r})
			if obs.LackChunks[id] = obs.LackChunks[id] || i.lacksShards; i.epoch != c.Epoch {
				delete(obs.Sizes, id)
			}
		}
	}
	return obs
}

func (m *master) confirm(obs *state.Observed) state.Confirm {
	return state.Confirm{
		Installed: func(id chain.ChainID, r chain.ReplicaID) chain.Epoch {
			if i := m.installedOn(address{id, r}); !i.lacksShards {
				return i.epoch
			}
			return chain.Epoch{}
		},
		Down: func(id chain.StoreID) bool { return !obs.Stores[id].Alive },
		Stopped: func(id chain.ChainID, r chain.ReplicaID) bool {
			return slices.ContainsFunc(m.reports, func(k chain.Report) bool { return k.Kind == chain.ReportDiverged && k.Chain == id && k.From == r })
		},
	}
}

// plan proposes what is due. A proposal may commit after later ones, because a leader plans again when an outcome is unknown.
func (m *master) plan() {
	s, obs := m.sim, m.observe()
	by := m.confirm(&obs)
	if _, err := m.st.CheckFence(s.code, obs); err == nil {
		s.isFenced = true
	}
	for _, cmds := range [][]state.Command{
		state.Next(m.st, obs), state.Started(m.st, by), state.Unneeded(m.st, obs, by, 1+int64(obs.Now)/ms, keepFormerMs),
	} {
		if len(cmds) == 0 {
			continue
		}
		delay := ms
		if s.isFaulty && s.w.Chance(s.lateCommits) {
			delay = s.w.Between(0, 500*ms)
		}
		s.w.After(delay, func() { m.commit(cmds...) })
	}
}

// leave begins to leave the code. The nodes learn of that late.
func (m *master) leave() {
	for _, n := range m.sim.nodes {
		n.noMapsUntil = m.sim.w.Now() + chaintest.Real(m.sim.w.Between(50*ms, 500*ms))
	}
	m.st.Coding.Codes = []chain.Code{m.sim.code}
	m.commit(state.Command{Layout: &state.SetLayout{Layout: state.LayoutSpec{Factor: m.st.Factor}}})
}

func (m *master) commit(cmds ...state.Command) {
	s := m.sim
	for _, cmd := range cmds {
		err := apply(m.st, cmd)
		if s.logf("masters: %s: %v", cmd, err); err != nil {
			continue
		}
		if err := m.st.Check(); err != nil {
			s.w.Fail("the state of the masters is invalid: %v", err)
		}
		switch c := cmd.Change; {
		case cmd.Discard != nil:
			s.checkDiscard(cmd.Discard.Chain)
		case c != nil && c.Kind == state.ChangeRebuild && c.Replicas[0].Incarnation < m.st.Chain(c.Chain).Next-1:
			s.counts.Returns++
		case c != nil && c.Kind == state.ChangeRebuild:
			s.counts.Rebuilds++
		case c != nil && c.Kind == state.ChangePromote:
			s.counts.Moves++
		}
		m.cmap = m.st.Map()
		s.checkAll()
	}
	m.publish()
}

func (m *master) publish() {
	s, cmap := m.sim, m.cmap
	for _, n := range s.nodes {
		s.net.Carry(chaintest.MasterNode, n.number, func() { n.setMap(cmap) })
	}
	for _, g := range s.gateways {
		s.net.Carry(chaintest.MasterNode, g.number, func() { g.setMap(cmap) })
	}
}
