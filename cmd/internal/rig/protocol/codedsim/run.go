package codedsim

import (
	"fmt"

	"catena/chain"
	"catena/chain/chaintest"
	"catena/master/state"
)

// Durations of a run, in simulated time.
const (
	faultsFor     = 2500 * ms
	recoverWithin = 20 * chain.Second
)

// codes are used in turn by the seeds.
var codes = []chain.Code{{K: 2, M: 1}, {K: 2, M: 2}, {K: 4, M: 2}}

// wideCodes replace them with Options.Wide.
var wideCodes = []chain.Code{{K: 3, M: 2}, {K: 3, M: 3}, {K: 6, M: 3}, {K: 4, M: 4}, {K: 8, M: 4}}

var netOptions = chaintest.NetOptions{MinDelay: ms / 5, MaxDelay: 2 * ms, Loss: 0.003, Dup: 0.02, Late: 0.02, LateBy: 60 * ms}

// Options configures a run. The seed determines the code and the faults.
type Options struct {
	// NoFaults runs only the clients, on a network that loses nothing.
	NoFaults bool
	// Wide selects codes with up to four parity shards, and faults that hit up to M stores at once.
	Wide bool
	// Leave makes the masters leave the code during the faults. One gateway never learns of that.
	Leave bool
	// TraceLines is the number of trace lines to keep.
	TraceLines int
}

// Counts shows what a run has exercised. Gone counts the reads that have proved a removal, and Restored the decoded shards.
type Counts struct {
	Written, Cloned, Removed, Read, Gone, Restored, Rebuilds, Returns, Moves, Crashes, Losses int
}

// Result is the result of a run.
type Result struct {
	Seed uint64
	Code chain.Code
	// Err is the first violated invariant, or nil.
	Err error
	// Hash is the same for the same seed and options. Trace has the last lines of the trace.
	Hash  uint64
	Trace string
	Counts
	// FullLosses counts the faults that have destroyed M stores at once.
	FullLosses int
	// LateWrites counts the writes and clones that began while the fence of Options.Leave was in force.
	LateWrites int
}

// String returns a one-line summary.
func (r Result) String() string {
	return fmt.Sprintf("seed %d: %v (code %s, %+v)", r.Seed, r.Err, r.Code, r.Counts)
}

// sim is the state of one run.
type sim struct {
	w        *chaintest.World
	net      *chaintest.Net
	code     chain.Code
	master   *master
	nodes    []*node
	gateways []*gateway
	chunks   []*chunk
	// lost has the members that a fault has destroyed.
	lost map[address]bool
	// stalls and lateCommits are the probabilities of a long pause in a task and of a late command, while isFaulty is set.
	stalls, lateCommits float64
	// isOver is set once the group has recovered from the faults.
	isFaulty, isOver bool
	counts           Counts
	fullLosses       int
	// mayLeave is Options.Leave. isFenced is set once the masters have found the fence in force.
	mayLeave, isFenced bool
	lateWrites         int
}

// Run simulates a group under the faults of a seed, and then checks that it recovers.
func Run(seed uint64, opt Options) Result {
	code := codes[seed%uint64(len(codes))]
	if opt.Wide {
		code = wideCodes[seed%uint64(len(wideCodes))]
	}
	w := chaintest.NewWorld(seed, chaintest.NewTrace(opt.TraceLines))
	st, err := newState(code, code.Width()+1+w.Rand.IntN(2))
	if err != nil {
		return Result{Seed: seed, Code: code, Err: err}
	}
	s := newSim(w, code, st)
	defer s.stopTasks()
	if s.isFaulty, s.net.Quiet = !opt.NoFaults, opt.NoFaults; s.isFaulty {
		s.startFaults(opt.Wide)
	}
	if s.mayLeave = opt.Leave; s.mayLeave {
		w.After(w.Between(0, faultsFor), s.master.leave)
	}
	w.Run(chaintest.Real(faultsFor))
	s.recover()
	return Result{
		Seed: seed, Code: code, Err: w.Fault(), Hash: w.Trace.Hash(), Trace: w.Trace.String(),
		Counts: s.counts, FullLosses: s.fullLosses, LateWrites: s.lateWrites,
	}
}

func newSim(w *chaintest.World, code chain.Code, st *state.State) *sim {
	s := &sim{w: w, code: code, lost: map[address]bool{}}
	s.net = chaintest.NewNet(w, netOptions, s.deliver)
	s.master = &master{sim: s, st: st, cmap: st.Map(), stores: map[chain.StoreID]*observedStore{}}
	for range st.Stores {
		s.addNode().applyMap()
	}
	for i := range 2 {
		g := &gateway{s.newProcess(101 + i)}
		s.gateways = append(s.gateways, g)
		for range 2 {
			g.spawn(func(t *task) { client{t}.run() })
		}
	}
	s.every(planEvery, s.master.plan)
	s.every(4*planEvery, s.master.publish)
	return s
}

func (s *sim) newProcess(number int) process {
	return process{sim: s, number: number, cmap: s.master.cmap, tasks: map[*task]func(){}}
}

// recover ends the faults. Stores that are down return by themselves, and lost ones are replaced.
func (s *sim) recover() {
	s.logf("the faults end")
	s.isFaulty, s.net.Quiet = false, true
	s.net.Heal()
	s.gateways[0].spawn(func(t *task) { client{t}.checkRecovery() })
	for !s.isOver && s.w.Step(chaintest.Real(faultsFor+recoverWithin)) {
	}
	if !s.isOver {
		s.w.Fail("the group does not recover; pending: %v", s.master.cmap.Pending)
	}
}

// stopTasks ends the goroutines of the run.
func (s *sim) stopTasks() {
	for _, n := range s.nodes {
		n.stopTasks()
	}
	for _, g := range s.gateways {
		g.stopTasks()
	}
}

func (s *sim) every(interval int64, f func()) {
	s.w.After(interval, func() {
		f()
		s.every(interval, f)
	})
}

func (s *sim) logf(format string, args ...any) {
	if s.w.Trace.Verbose() {
		s.w.Trace.Logf("%s %s", s.w.Now(), fmt.Sprintf(format, args...))
	}
}
