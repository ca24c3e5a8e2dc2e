package chaintest

import (
	"fmt"
	"runtime/debug"
	"slices"

	"catena/chain"
	"catena/chain/index"
)

// IndexOptions configures one run. With the zero value, the seed determines everything.
type IndexOptions struct {
	// TraceLines is the number of trace lines to keep.
	TraceLines int
	// Ops is the number of client operations during the faults; 0 for 80.
	Ops int
	// FaultTime is how long faults occur, in simulated nanoseconds; 0 lets the seed decide.
	FaultTime int64
	// Rollback allows disks to be restored from older images.
	Rollback bool
	// Restores is Master.Restores.
	Restores bool
	// Splits runs a real tablet instead of registers, and splits it twice. It excludes Rollback.
	Splits bool
	// NoFaults disables all faults and moves.
	NoFaults bool
	// busyJoins aims a run at writes during snapshots.
	busyJoins bool
	// ownOrder makes each source send its rows in an order of its own.
	ownOrder bool
	// lastCopies aims a run at chains that go on with one member.
	lastCopies bool
}

// Result is the result of a run. Err is nil if every invariant held.
type Result struct {
	Seed    uint64
	Err     error
	Hash    uint64
	Steps   uint64
	Commits int
	Epochs  int
	Trace   string
	// Faults counts the faults by kind.
	Faults map[Fault]int
}

// String returns a one-line summary that includes the seed.
func (r Result) String() string {
	return fmt.Sprintf("seed %d: %v (%d steps, %d entries, %d epochs, trace %016x)", r.Seed, r.Err, r.Steps, r.Commits, r.Epochs, r.Hash)
}

// indexShape contains the parameters that a seed determines.
type indexShape struct {
	Nodes, Factor, MinAck int
	Keys, Clients, Tries  int
	PageRows              int
	ownOrder              bool   // see IndexOptions.ownOrder
	SlowPages             int64  // longest additional delay of a page
	Backlog               uint64 // number of entries that a disk keeps readable
	Feature               uint32
	Index                 index.Config
	Disk                  DiskOptions
	Net                   NetOptions
	Timeout, Think        int64
	PlanEvery             int64
	Detect                float64 // probability of detecting a dead node at each look
	FalseSuspicion        float64 // probability of suspecting a live node
	Move                  float64 // probability of adding a joiner to a complete chain
	Rotate                float64 // probability of making the tail the head
	FaultEvery            int64
	FaultTime             int64
	Drift                 float64
	LastCopies            bool // the planner lowers MinAck or narrows the recoverable set
}

// indexEnv is the environment of the index chains of a run: hosts, network, clients and faults.
type indexEnv struct {
	w     *World
	net   *Net
	opt   indexShape
	nodes []*indexNode
	// chains has the first chain, and the children that the master has published.
	chains      []*indexChain
	masterDown  bool
	clients     []*client
	calls       []*call
	callsLeft   int
	lastOp      uint64
	quiet       bool
	focus       focus
	rollbacks   bool
	refusals    map[chain.RefusalKind]int
	faultCounts map[Fault]int
	// reportTo receives the reports in a Testbed, instead of planner.
	reportTo func(chain.Report)
	// splits is nil in a run without splits.
	splits *splitMaster
}

// indexChain is a simulated index chain.
type indexChain struct {
	*indexEnv
	id      chain.ChainID
	procs   map[chain.ReplicaID]*indexProc
	master  *Master
	planner *planner
	checks  checker
	split   splitState
}

// RunIndex simulates one index chain from a seed.
func RunIndex(seed uint64, o IndexOptions) Result {
	c := newIndexChain(seed, o)
	err := c.run(o)
	res := Result{Seed: seed, Err: err, Hash: c.w.Trace.Hash(), Steps: c.w.Trace.Count(), Trace: c.w.Trace.String(), Faults: c.faultCounts}
	for _, each := range c.chains {
		res.Commits += len(each.checks.committed) - int(each.split.since.Seq)
		res.Epochs += len(each.master.History)
	}
	return res
}

// run executes the faults, ends them, and checks the result. A panic counts as a violation.
func (c *indexChain) run(o IndexOptions) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("at %s: panic: %v\n%s", c.w.Now(), p, debug.Stack())
		}
	}()
	c.begin(o)
	faults := o.FaultTime
	if faults == 0 {
		faults = c.opt.FaultTime
	}
	c.w.Run(Real(faults))
	if err := c.settle(); err != nil {
		return err
	}
	return c.linearizable()
}

func newIndexChain(seed uint64, o IndexOptions) *indexChain {
	w := NewWorld(seed, NewTrace(o.TraceLines))
	shape := drawIndexShape(w)
	if o.Splits {
		shape.setSplits()
	}
	shape.ownOrder = o.ownOrder
	if o.busyJoins {
		shape.setBusyJoins()
	}
	if o.lastCopies {
		shape.setLastCopies(2 + int(seed%2))
	}
	c := newShapedChain(w, shape)
	c.quiet, c.net.Quiet = o.NoFaults, o.NoFaults
	c.focus, c.rollbacks = focusOf(seed), o.Rollback
	return c
}

// newShapedChain returns the nodes and the network of a run.
func newShapedChain(w *World, shape indexShape) *indexChain {
	env := &indexEnv{w: w, opt: shape, refusals: map[chain.RefusalKind]int{}, faultCounts: map[Fault]int{}}
	env.net = NewNet(w, shape.Net, env.deliver)
	for i := 1; i <= shape.Nodes; i++ {
		env.nodes = append(env.nodes, &indexNode{id: i, w: w, clock: NewClock(w, shape.Drift), up: true})
	}
	c := env.newChain(1)
	c.checks.floor, c.checks.applied = make([]uint64, shape.Keys), map[uint64]Real{}
	env.chains = []*indexChain{c}
	return c
}

// newChain returns a chain without replicas.
func (env *indexEnv) newChain(id chain.ChainID) *indexChain {
	c := &indexChain{indexEnv: env, id: id, procs: map[chain.ReplicaID]*indexProc{}}
	c.checks.tails = map[chain.Epoch]chain.ReplicaID{}
	c.planner = &planner{c: c, suspected: map[int]Real{}, discarded: map[chain.ReplicaID]bool{}, incarnation: map[int]uint64{}}
	return c
}

// chain returns a published chain.
func (env *indexEnv) chain(id chain.ChainID) *indexChain {
	return env.chains[slices.IndexFunc(env.chains, func(c *indexChain) bool { return c.id == id })]
}

// drawIndexShape chooses the parameters of a run: some have bad networks, slow disks, tiny windows
// or short chains.
func drawIndexShape(w *World) indexShape {
	ms := chain.Millisecond
	pick := func(vs ...int64) int64 { return vs[w.Rand.IntN(len(vs))] }
	s := indexShape{
		Nodes: 4, Factor: 3, MinAck: 2, Keys: int(pick(1, 2, 3)), Clients: int(pick(2, 3, 4)), Tries: int(pick(2, 4, 6)),
		PageRows: int(pick(2, 5, 12)), Timeout: pick(300, 600, 1200) * ms, Think: pick(5, 50, 200) * ms,
		PlanEvery: pick(60, 150, 400) * ms, Detect: 0.5, FalseSuspicion: float64(pick(0, 2, 6)) / 100,
		Move: 0.05, Rotate: 0.03, FaultEvery: pick(100, 250, 600) * ms, FaultTime: 8 * chain.Second, Drift: 0.03,
	}
	switch w.Rand.IntN(8) {
	case 0:
		s.Nodes, s.Factor = 3, 2
	case 1:
		s.Nodes, s.Factor, s.MinAck = 3, 1, 1
		s.Move = 0.3
	case 2:
		s.Nodes, s.Factor = 5, 4
	}
	lease := pick(400, 600, 1000) * ms
	window, bytes := pick(2, 8, 64), pick(700, 3000, 4<<20)
	s.Index = index.Config{
		Window: int(window), WindowBytes: bytes, BatchBytes: int(pick(300, 1<<20)),
		RetainEntries: int(pick(1, 4, 30)), RetainBytes: pick(500, 1<<20),
		JoinEntries: int(window + pick(0, 5, 300)), JoinBytes: bytes + pick(0, 1<<20),
		Lease: lease, TickEvery: lease / pick(8, 16), RepeatEvery: 300 * ms, UnreachableAfter: 500 * ms,
	}
	s.Backlog, s.Feature = uint64(pick(0, 10, 1000)), chain.FeatureRepair-uint32(pick(0, 0, 1))
	s.Index.ReadsEntries = s.Backlog > 0
	s.Disk = DiskOptions{MinSync: ms / 5, MaxSync: pick(1, 5, 20) * ms, Slow: float64(pick(0, 5)) / 100, SlowBy: 500 * ms}
	s.Net = NetOptions{MinDelay: ms / 10, MaxDelay: pick(1, 5, 30) * ms}
	if w.Chance(0.7) {
		s.Net.Loss, s.Net.Dup = float64(pick(0, 2, 10))/100, float64(pick(0, 2, 10))/100
		s.Net.Late, s.Net.LateBy = float64(pick(0, 2, 8))/100, pick(100, 1000, 3000)*ms
	} else {
		s.Net.InOrder = true
	}
	if w.Chance(0.15) {
		s.setChaos()
	}
	return s
}

// setChaos removes all assumptions about timing. Messages and syncs take anything from no time to
// several leases, so messages may arrive in any order, even epochs later.
func (s *indexShape) setChaos() {
	lease := s.Index.Lease
	s.Net = NetOptions{MaxDelay: lease / 4, Loss: 0.1, Dup: 0.3, Late: 0.4, LateBy: 4 * lease}
	s.Disk = DiskOptions{MaxSync: lease / 16, Slow: 0.1, SlowBy: lease}
	s.Timeout, s.Think = 4*lease, lease/2
	s.PlanEvery, s.FaultEvery = lease, 2*lease
	s.FaultTime = 40 * lease
}

// setBusyJoins moves members all the time, under writes to so many keys that a wrong row stays wrong.
func (s *indexShape) setBusyJoins() {
	s.Keys, s.Clients, s.Think, s.Move, s.PageRows = 40, 4, 10*chain.Millisecond, 1, 30
	s.FaultTime, s.FaultEvery = s.FaultTime/2, 4*s.FaultEvery
	s.SlowPages, s.Index.RetainEntries = 100*chain.Millisecond, min(s.Index.RetainEntries, 4)
}

// setLastCopies leaves no spare node, and often only one member.
func (s *indexShape) setLastCopies(factor int) {
	s.Nodes, s.Factor, s.MinAck = factor, factor, 2
	s.LastCopies, s.FalseSuspicion = true, 0.15
}

// begin starts the chain, the planner, the clients and the faults.
func (c *indexChain) begin(o IndexOptions) {
	var first []chain.ReplicaID
	for i := 1; i <= c.opt.Factor; i++ {
		first = append(first, replicaID(i, 1))
		c.planner.incarnation[i] = 1
	}
	c.master = NewMaster(NewChain(chain.KindIndex, c.opt.Factor, c.opt.MinAck, first...))
	c.master.Restores = o.Restores
	c.callsLeft = o.Ops
	if o.Ops == 0 {
		c.callsLeft = 80
	}
	if o.Splits {
		c.startSplits()
	}
	c.startChain()
	c.planner.plan()
	c.w.After(c.opt.FaultEvery, c.faults)
}

// startChain starts the members of the first configuration, and the clients.
func (c *indexChain) startChain() {
	for _, r := range c.master.Config.Serving {
		c.create(r)
	}
	c.onNewConfig()
	for i := range c.opt.Clients {
		cl := &client{c: c, id: i}
		c.clients = append(c.clients, cl)
		c.w.After(c.w.Between(0, 20*chain.Millisecond), cl.next)
	}
}

// deliver passes a message to the process that currently has the address.
func (env *indexEnv) deliver(msg chain.Envelope) {
	c := env.chain(msg.Chain)
	p := c.procs[msg.To]
	if p == nil || p.r == nil {
		return
	}
	p.whenAwake(p.gen, func() {
		if c.w.Trace.Verbose() {
			c.w.Trace.Logf("%s %s <- %s %s", c.w.Now(), p, msg.From, describe(msg.Msg))
		}
		p.step(index.Deliver{Env: msg}, "deliver")
	})
}

// onNewConfig runs after every change in the master's log.
func (c *indexChain) onNewConfig() {
	cfg := &c.master.Config
	c.w.Trace.Logf("%s master: chain %d epoch %s serving %v syncing %v settled %v recoverable %v",
		c.w.Now(), c.id, cfg.Epoch, cfg.Serving, cfg.Syncing, cfg.Settled, cfg.Recoverable)
	c.w.Trace.Note(3, cfg.Epoch.N, uint64(len(cfg.Serving)), uint64(c.w.Now()))
	for _, r := range cfg.Syncing {
		n := c.nodes[NodeOf(r)-1]
		c.planner.incarnation[n.id] = max(c.planner.incarnation[n.id], r.Incarnation)
		if c.procs[r] == nil {
			c.create(r)
		}
	}
	c.checkRecoverable()
	c.push()
}

// push sends the newest configuration to every node.
func (c *indexChain) push() {
	cfg := c.master.Config
	for _, n := range c.nodes {
		c.net.Carry(MasterNode, n.id, func() {
			for _, p := range n.replicas {
				if p.c == c && p.r != nil {
					p.whenAwake(p.gen, func() { p.step(index.Configure{Config: cfg}, "configure") })
				}
			}
		})
	}
}

// onStop checks that only replicas with a rolled-back disk stop, because nothing else damages a log
// in this simulation.
func (c *indexChain) onStop(p *indexProc, reason string) {
	if !p.rollback.ever {
		c.w.Fail("replica %s stops: %s", p.id, reason)
	}
}

// settle ends all faults and waits, up to a time limit, until the chain is complete.
func (c *indexChain) settle() error {
	c.quiet = true
	c.net.Quiet = true
	c.net.Heal()
	c.masterDown = false
	for _, each := range c.chains {
		clear(each.planner.suspected)
	}
	for _, n := range c.nodes {
		n.reboot()
	}
	c.callsLeft = max(0, c.callsLeft) + 2*len(c.clients)
	for _, cl := range c.clients {
		if cl.current == nil {
			c.w.After(0, cl.next)
		}
	}
	end := c.w.Now() + Real(60*chain.Second)
	var why error
	for c.w.Now() < end {
		c.w.Run(c.w.Now() + Real(300*chain.Millisecond))
		if err := c.w.Fault(); err != nil {
			return err
		}
		if why = c.converged(); why == nil {
			return nil
		}
	}
	return fmt.Errorf("at %s: not converged: %w", c.w.Now(), why)
}

func (c *indexChain) converged() error {
	for _, cl := range c.clients {
		if cl.current != nil {
			return fmt.Errorf("client %d waits for op %d", cl.id, cl.current.cmd.op)
		}
	}
	for _, each := range c.chains {
		if err := each.checkQuiet(); err != nil {
			return fmt.Errorf("chain %d: %w", each.id, err)
		}
	}
	if c.splits != nil {
		return c.checkSplitsEnded()
	}
	return nil
}
