package chaintest

import (
	"slices"

	"catena/chain"
	"catena/chain/data"
)

// Planner takes the place of the simulated master in a Testbed. Package master implements it in its
// tests, because this package must not import it.
type Planner interface {
	// Heartbeat is called when a store's heartbeat arrives.
	Heartbeat(chain.StoreID)
	// Report is called when a replica's report arrives.
	Report(chain.Report)
	// Plan commits the changes that are due, and returns the new configurations in order.
	Plan() []chain.Config
}

// Intervals of a Testbed, as in a server.
const (
	heartbeatEvery = chain.Second
	planEvery      = 250 * chain.Millisecond
)

// Testbed runs one chain with clients under a Planner. Replicas have the timeouts of a server, and
// only the caller causes faults. The invariants are those of RunIndex and RunData.
//
// Nodes are numbered from 1. The id of a node's store is chain.StoreID{node}.
type Testbed struct {
	*World
	Net     *Net
	master  *Master
	planner Planner
	chain   testbedChain
	nodes   int
}

// testbedChain is the simulation of an index chain or of a data chain.
type testbedChain interface {
	// onNewConfig runs after every change in the master's log. publish repeats the newest one.
	onNewConfig()
	publish()
	isUp(node int) bool
	isCopying(node int) bool
	setUp(node int, up bool)
	// erase empties the disk of a node that is down. Its replicas keep their ids.
	erase(node int)
	clock(node int) *Clock
	// acknowledged returns the number of writes that have taken effect.
	acknowledged() int
}

// NewTestbed starts a chain in the configuration first. Its members must be nodes 1, 2 and so on, in
// that order.
func NewTestbed(seed uint64, first chain.Config, nodes int, p Planner) *Testbed {
	b := &Testbed{master: NewMaster(first), planner: p, nodes: nodes}
	net := NetOptions{MinDelay: chain.Millisecond / 10, MaxDelay: 2 * chain.Millisecond}
	disk := DiskOptions{MinSync: chain.Millisecond / 5, MaxSync: 5 * chain.Millisecond}
	if first.Kind == chain.KindIndex {
		b.startIndex(seed, net, disk)
	} else {
		b.startData(seed, net, disk)
	}
	for node := 1; node <= nodes; node++ {
		b.After(b.Between(0, heartbeatEvery), func() { b.heartbeat(node) })
	}
	b.After(planEvery, b.plan)
	return b
}

func (b *Testbed) heartbeat(node int) {
	b.After(heartbeatEvery, func() { b.heartbeat(node) })
	if b.chain.isUp(node) {
		b.Net.Carry(node, MasterNode, func() { b.planner.Heartbeat(chain.StoreID{byte(node)}) })
	}
}

func (b *Testbed) report(r chain.Report) {
	b.Net.Carry(NodeOf(r.From), MasterNode, func() { b.planner.Report(r) })
}

func (b *Testbed) plan() {
	b.After(planEvery, b.plan)
	for _, c := range b.planner.Plan() {
		b.master.commit(c)
		b.chain.onNewConfig()
	}
	b.chain.publish()
}

// Pass runs for d nanoseconds. It returns the number of writes in that time, and the first violated
// invariant.
func (b *Testbed) Pass(d int64) (writes int, err error) {
	before := b.chain.acknowledged()
	b.Run(b.Now() + Real(d))
	return b.chain.acknowledged() - before, b.Fault()
}

// History returns every configuration, oldest first.
func (b *Testbed) History() []chain.Config { return b.master.History }

// Crash ends the process of a node.
func (b *Testbed) Crash(node int) { b.chain.setUp(node, false) }

// Restart starts the process of a node that has crashed.
func (b *Testbed) Restart(node int) { b.chain.setUp(node, true) }

// RestartEmpty restarts a node with an empty directory. It must have no Serving replica.
func (b *Testbed) RestartEmpty(node int) {
	b.Crash(node)
	b.chain.erase(node)
	b.Restart(node)
}

// IsCopying reports whether a node is installing a snapshot or copying chunks.
func (b *Testbed) IsCopying(node int) bool { return b.chain.isCopying(node) }

// ShiftClock sets the wall clock of a node ahead by ms milliseconds, or back if ms is negative.
func (b *Testbed) ShiftClock(node int, ms int64) { b.chain.clock(node).wallOff += ms }

// PauseMachine stops a node of an index chain and its monotonic clock for d nanoseconds.
func (b *Testbed) PauseMachine(node int, d int64) {
	n := b.indexNode(node)
	n.paused = b.Now() + Real(d)
	b.After(d, func() { n.clock.resume(d) })
}

// ServesReads reports whether a node of an index chain would answer a read now.
func (b *Testbed) ServesReads(node int) bool {
	return slices.ContainsFunc(b.indexNode(node).replicas, func(p *indexProc) bool { return p.mayAnswer(p.serve.Epoch) })
}

func (b *Testbed) indexNode(node int) *indexNode { return b.chain.(indexTestbed).nodes[node-1] }

// Isolate cuts a node off from all other nodes and from the master, until Net.Heal.
func (b *Testbed) Isolate(node int) {
	for other := MasterNode; other <= b.nodes; other++ {
		b.Net.Cut(node, other, true)
		b.Net.Cut(other, node, true)
	}
}

// indexTestbed is an index chain in a Testbed.
type indexTestbed struct{ *indexChain }

func (b *Testbed) startIndex(seed uint64, net NetOptions, disk DiskOptions) {
	shape := indexShape{
		Nodes: b.nodes, Keys: 3, Clients: 3, Tries: 2, PageRows: 64, Feature: chain.FeatureRepair, Disk: disk, Net: net,
		Timeout: 300 * chain.Millisecond, Think: 100 * chain.Millisecond, Drift: 0.01,
	}
	shape.Index = shape.Index.WithDefaults()
	c := newShapedChain(NewWorld(seed, NewTrace(0)), shape)
	c.master, c.reportTo = b.master, b.report
	b.World, b.Net, b.chain = c.w, c.net, indexTestbed{c}
	c.startChain()
}

func (c indexTestbed) publish()              { c.push() }
func (c indexTestbed) isUp(node int) bool    { return c.nodes[node-1].up }
func (c indexTestbed) clock(node int) *Clock { return c.nodes[node-1].clock }
func (c indexTestbed) acknowledged() int     { return len(c.checks.committed) }

func (c indexTestbed) isCopying(node int) bool {
	return slices.ContainsFunc(c.nodes[node-1].replicas, func(p *indexProc) bool { return p.r != nil && p.r.Status().Installing })
}

func (c indexTestbed) erase(node int) {
	for _, p := range c.nodes[node-1].replicas {
		p.disk.Wipe()
		p.durable = durableLog{}
	}
}

func (c indexTestbed) setUp(node int, up bool) {
	if up {
		c.nodes[node-1].reboot()
		return
	}
	c.nodes[node-1].crash()
}

// dataTestbed is a data chain in a Testbed.
type dataTestbed struct{ *dataSim }

func (b *Testbed) startData(seed uint64, net NetOptions, disk DiskOptions) {
	first := b.master.Config
	s := newDataSim(seed, DataOptions{
		Nodes: b.nodes, Factor: int(first.Factor), Clients: 1, Net: net, Disk: disk,
		Replica: data.Config{TickEvery: 100 * chain.Millisecond},
	})
	s.master, s.reportTo = b.master, b.report
	b.World, b.Net, b.chain = s.w, s.net, dataTestbed{s}
	s.startClients()
}

// onNewConfig creates an empty store for a joiner of a new incarnation. The node's older one is not kept.
func (s dataTestbed) onNewConfig() {
	for _, r := range s.master.Config.Syncing {
		if n := s.nodes[NodeOf(r)-1]; n.id != r {
			up := n.up
			n.wipe()
			n.id = r
			s.setUp(n.n, up)
		}
	}
	s.dataSim.onNewConfig()
}

func (s dataTestbed) isUp(node int) bool    { return s.nodes[node-1].up }
func (s dataTestbed) clock(node int) *Clock { return s.nodes[node-1].clock }
func (s dataTestbed) acknowledged() int     { return s.res.Sealed }

func (s dataTestbed) isCopying(node int) bool {
	n := s.nodes[node-1]
	return n.up && n.r.Status().Copying > 0
}

func (s dataTestbed) erase(node int) {
	n := s.nodes[node-1]
	n.store = newDataStore(n)
}

func (s dataTestbed) setUp(node int, up bool) {
	if up {
		s.nodes[node-1].start()
		return
	}
	s.nodes[node-1].crash()
}
