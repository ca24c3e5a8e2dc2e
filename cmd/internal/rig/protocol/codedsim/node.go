package codedsim

import (
	"slices"

	"catena/chain"
	"catena/chain/chaintest"
	"catena/chain/data"
)

var diskOptions = chaintest.DiskOptions{MinSync: ms / 5, MaxSync: 3 * ms, Slow: 0.02, SlowBy: 50 * ms}

// node is a process with one store. It creates, configures and deletes members as objectd.Node does.
type node struct {
	process
	store chain.StoreID
	isUp  bool
	// isLost is set if the node never returns.
	isLost  bool
	members []*hosted
	// beats counts the heartbeats.
	beats uint64
	// noMapsUntil is the time until which maps get lost on their way to the node.
	noMapsUntil chaintest.Real
}

// hosted is a member with the state of its audits.
type hosted struct {
	*member
	// audited is the epoch of the last audit that has succeeded in this start. lacksShards is set if a later one has failed.
	audited                 chain.Epoch
	isAuditing, lacksShards bool
	// isDeleted is set once the store deletes the shards.
	isDeleted bool
}

func (s *sim) addNode() *node {
	n := &node{process: s.newProcess(len(s.nodes) + 1), isUp: true}
	n.store = storeID(n.number)
	s.nodes = append(s.nodes, n)
	s.every(replicaConfig.TickEvery, n.tick)
	return n
}

// find returns a member that may be stopped or deleted, or nil.
func (n *node) find(a address) *hosted {
	if i := slices.IndexFunc(n.members, func(m *hosted) bool { return m.address == a }); i >= 0 {
		return n.members[i]
	}
	return nil
}

// running returns a member, or nil if it does not run.
func (n *node) running(a address) *hosted {
	if m := n.find(a); m != nil && m.core != nil {
		return m
	}
	return nil
}

func (n *node) setMap(m *chain.Map) {
	if n.isUp && n.cmap.Version < m.Version && n.sim.w.Now() >= n.noMapsUntil {
		n.cmap = m
		n.applyMap()
	}
}

func (n *node) applyMap() {
	for _, c := range positionsOf(n.cmap) {
		for _, r := range slices.Concat(c.Serving, c.Syncing) {
			a := address{c.Chain, r}
			if r.Store == n.store && n.find(a) == nil && (c.IsSyncing(r) || n.cmap.Pending[c.Chain]) {
				n.members = append(n.members, &hosted{member: newMember(n.sim.w, a, diskOptions, n.sim)})
				delete(n.sim.lost, a) // a former member may join again empty
			}
		}
	}
	for _, m := range n.members {
		if !m.isDeleted && slices.Contains(n.cmap.Discarded[m.chain], m.replica) {
			n.sim.logf("%s is deleted", m)
			m.crash()
			m.isDeleted = true
			n.sim.checkAll()
		}
		m.step(data.Configure{Config: n.cmap.Chains[m.chain]})
	}
}

func (n *node) tick() {
	if !n.isUp {
		return
	}
	for _, m := range n.members {
		if m.core != nil {
			m.step(data.Tick{})
			n.startAudit(m)
		}
	}
	n.reportMissing()
	n.sendHeartbeat()
}

// reportMissing reports the members that the store has lost.
func (n *node) reportMissing() {
	for _, c := range positionsOf(n.cmap) {
		for _, r := range c.Serving {
			if r.Store == n.store && n.find(address{c.Chain, r}) == nil {
				n.sim.report(chain.Report{Kind: chain.ReportDiverged, Chain: c.Chain, Epoch: c.Epoch, From: r, Replica: r, Detail: "missing"})
			}
		}
	}
}

// sendHeartbeat reports the persisted epoch of each member whose audit has a result.
func (n *node) sendHeartbeat() {
	n.beats++
	beat := heartbeat{number: n.beats, members: map[address]installed{}}
	for _, m := range n.members {
		if state := m.store.State(); m.core != nil && state != nil && (m.audited == state.Config.Epoch || m.lacksShards) {
			beat.members[m.address] = installed{state.Config.Epoch, m.lacksShards}
		}
	}
	n.sim.net.Carry(n.number, chaintest.MasterNode, func() { n.sim.master.onHeartbeat(n.store, beat) })
}

func (n *node) crash() {
	if !n.isUp {
		return
	}
	n.isUp = false
	n.stopTasks()
	for _, m := range n.members {
		m.crash()
		m.audited, m.isAuditing, m.lacksShards = chain.Epoch{}, false, false
	}
}

func (n *node) restart() {
	if n.isUp || n.isLost {
		return
	}
	n.sim.logf("node %d starts", n.number)
	n.isUp = true
	for _, m := range n.members {
		if !m.isDeleted {
			m.start()
		}
	}
	n.applyMap()
}

// send implements outside.
func (s *sim) send(env chain.Envelope) { s.net.Send(env) }

func (s *sim) deliver(env chain.Envelope) {
	if m := s.node(env.To.Store).running(address{env.Chain, env.To}); m != nil {
		m.step(data.Deliver{Env: env})
	}
}

// report implements outside.
func (s *sim) report(r chain.Report) {
	s.net.Carry(chaintest.NodeOf(r.From), chaintest.MasterNode, func() { s.master.onReport(r) })
}
