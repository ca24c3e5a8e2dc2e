package chaintest

import (
	"bytes"
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/data"
)

// DataOptions configures a run of a data chain. RunData replaces zero values by the defaults at the
// end of each comment. The seed determines the faults.
type DataOptions struct {
	// Nodes is the number of stores. The chain starts on the first Factor of them. 4, 3 and 2.
	Nodes, Factor, MinAck int
	// Clients is the number of concurrent clients. 4.
	Clients int
	// Faults is how long faults occur, in nanoseconds of simulated time. 2 s.
	Faults int64
	// Settle is the time limit for the chain to recover after the faults. 20 s.
	Settle int64
	Net    NetOptions
	Disk   DiskOptions
	// Replica is the configuration of every replica. RunData sets Self and Chain.
	Replica data.Config
	// TraceLines is the number of trace lines to keep.
	TraceLines int
	// Rollback allows disks to be restored from older images.
	Rollback bool
	// Restores is Master.Restores.
	Restores bool
}

// DataResult is the result of a run.
type DataResult struct {
	Seed uint64
	// Err is the first violated invariant; nil if all held.
	Err error
	// Hash is the trace's hash. It is the same for the same seed and options.
	Hash uint64
	// Trace contains the last lines of the trace, if requested.
	Trace string
	// Counters that show whether the run exercised the protocol.
	Steps, Sealed, Cloned, Removed, Epochs, Promotions, Crashes, Wipes, Rollbacks, Rotations int
}

func (o *DataOptions) setDefaults() {
	num := func(v *int, d int) {
		if *v == 0 {
			*v = d
		}
	}
	num(&o.Nodes, 4)
	num(&o.Factor, 3)
	num(&o.MinAck, min(2, o.Factor))
	num(&o.Clients, 4)
	if o.Faults == 0 {
		o.Faults = 2 * chain.Second
	}
	if o.Settle == 0 {
		o.Settle = 20 * chain.Second
	}
	if o.Net == (NetOptions{}) {
		o.Net = NetOptions{MinDelay: chain.Millisecond / 5, MaxDelay: 2 * chain.Millisecond, Loss: 0.02, Dup: 0.02, Late: 0.02, LateBy: 60 * chain.Millisecond}
	}
	if o.Disk == (DiskOptions{}) {
		o.Disk = DiskOptions{MinSync: chain.Millisecond / 5, MaxSync: 3 * chain.Millisecond, Slow: 0.02, SlowBy: 50 * chain.Millisecond}
	}
	if o.Replica.TickEvery == 0 {
		o.Replica = data.Config{
			MaxOpen: 16, ChunkInflight: 512, ReplicaInflight: 4096, MaxBacklog: 24, PageSize: 4, Copies: 2, MaxReads: 3, Paced: true, MinOrdered: 3,
			AbandonAfter: 500 * chain.Millisecond, FinishWithin: 300 * chain.Millisecond, ResendAfter: 20 * chain.Millisecond,
			ReportEvery: 50 * chain.Millisecond, UnreachableAfter: 150 * chain.Millisecond, TickEvery: 10 * chain.Millisecond,
		}
	}
}

// dataSim is the state of one run.
type dataSim struct {
	opt    DataOptions
	w      *World
	net    *Net
	master *Master
	nodes  []*dataNode
	// chunks is the clients' knowledge of every id that was ever requested.
	chunks map[chain.ChunkID]*dataChunk
	ids    []chain.ChunkID
	calls  map[uint64]*dataCall
	lastID uint64
	quiet  bool
	faults dataFaults
	res    DataResult
	// reportTo receives the reports in a Testbed, instead of the simulated master.
	reportTo func(chain.Report)
}

// dataChunk is the model of one chunk id.
type dataChunk struct {
	id chain.ChunkID
	// tries are the bytes of every attempt to write it.
	tries [][]byte
	// acked is the acknowledged content; nil if there is none.
	acked []byte
	// removing is set once a removal was requested, removed once it was acknowledged.
	removing, removed bool
	// reappeared is set if a rollback may have restored the chunk after its removal.
	reappeared bool
}

// dataCall is a request that waits for its reply.
type dataCall struct {
	id      uint64
	what    string
	chunk   *dataChunk
	content []byte
	remove  []chain.ChunkID
	answer  func(err error)
	done    bool
}

// RunData runs one seed.
func RunData(seed uint64, opt DataOptions) DataResult {
	s := newDataSim(seed, opt)
	s.masterLoop()
	s.startNemesis()
	s.startClients()
	s.w.Run(Real(s.opt.Faults))
	s.settle()
	s.res.Err, s.res.Hash, s.res.Trace = s.w.Fault(), s.w.Trace.Hash(), s.w.Trace.String()
	s.res.Epochs, s.res.Steps = len(s.master.History), int(s.w.Trace.Count())
	return s.res
}

func (s *dataSim) startClients() {
	for i := range s.opt.Clients {
		c := &dataClient{sim: s, n: i, cfg: s.master.Config}
		s.w.After(s.w.Between(0, 20*chain.Millisecond), c.next)
	}
}

// newDataSim returns a chain in its first configuration, without clients, faults or a planner.
func newDataSim(seed uint64, opt DataOptions) *dataSim {
	opt.setDefaults()
	w := NewWorld(seed, NewTrace(opt.TraceLines))
	s := &dataSim{opt: opt, w: w, chunks: map[chain.ChunkID]*dataChunk{}, calls: map[uint64]*dataCall{}}
	s.res.Seed = seed
	s.net = NewNet(w, opt.Net, func(env chain.Envelope) {
		if n := s.nodes[NodeOf(env.To)-1]; n.up {
			n.step(data.Deliver{Env: env})
		}
	})
	for i := range opt.Nodes {
		s.nodes = append(s.nodes, newDataNode(s, i+1))
	}
	var first []chain.ReplicaID
	for _, n := range s.nodes[:opt.Factor] {
		first = append(first, n.id)
	}
	s.master = NewMaster(NewChain(chain.KindData, opt.Factor, opt.MinAck, first...))
	s.master.Restores = opt.Restores
	s.onNewConfig()
	return s
}

// pattern returns the content for an attempt to write a chunk.
func pattern(id chain.ChunkID, try, size int) []byte {
	b := make([]byte, size)
	x := uint32(id.Blob[1])<<8 | uint32(id.Blob[0]) | uint32(try)<<20 | 1
	for i := range b {
		x = x*1664525 + 1013904223
		b[i] = byte(x >> 24)
	}
	return b
}

// checkPresent checks that a member of the recoverable set has an acknowledged chunk.
func (s *dataSim) checkPresent(c *dataChunk, r chain.ReplicaID) {
	n := s.nodes[NodeOf(r)-1]
	if c.acked == nil || c.removing || n.id != r || n.rolledBack && s.isRecovering(n) {
		return // the node's store was lost, and the master knows it
	}
	have, ok := n.store.sealed[c.id]
	switch {
	case !ok:
		s.w.Fail("node %d is in the recoverable set of epoch %s but lacks %s", n.n, s.master.Config.Epoch, c.id)
	case !bytes.Equal(have.bytes, c.acked):
		s.w.Fail("node %d has different bytes for %s than were acknowledged", n.n, c.id)
	}
}

// checkAbsent checks that a Serving member does not have a removed chunk.
func (s *dataSim) checkAbsent(c *dataChunk, r chain.ReplicaID) {
	n := s.nodes[NodeOf(r)-1]
	if !c.removed || n.id != r || c.reappeared {
		return
	}
	if _, ok := n.store.sealed[c.id]; ok {
		s.w.Fail("node %d serves in epoch %s and still has %s, whose removal was acknowledged", n.n, s.master.Config.Epoch, c.id)
	}
}

func (s *dataSim) checkChunk(c *dataChunk) {
	for _, r := range s.master.Config.Recoverable {
		s.checkPresent(c, r)
	}
	for _, r := range s.master.Config.Serving {
		s.checkAbsent(c, r)
	}
}

// checkAll runs after every change of the configuration.
func (s *dataSim) checkAll() {
	for _, id := range s.ids {
		s.checkChunk(s.chunks[id])
	}
}

// onSealed checks a chunk that became readable on a node.
func (s *dataSim) onSealed(n *dataNode, have dataSealed) {
	c := s.chunks[have.info.Header.ID]
	if c == nil {
		s.w.Fail("node %d has %s, which no client wrote", n.n, have.info.Header.ID)
		return
	}
	if !slices.ContainsFunc(c.tries, func(b []byte) bool { return bytes.Equal(b, have.bytes) }) {
		s.w.Fail("node %d made %s readable with bytes that no client wrote", n.n, c.id)
	}
	if n.rolledBack && c.removing {
		c.reappeared = true // copied in an epoch that the disk had already left, from a node that missed the removal
	}
	s.checkChunk(c)
}

// onDropped checks a chunk that is no longer readable on a node.
func (s *dataSim) onDropped(_ *dataNode, id chain.ChunkID) {
	if c := s.chunks[id]; c != nil {
		s.checkChunk(c)
	}
}

// onReply handles a reply when the replica emits it. From this moment the client may know it, so
// everything that it guarantees must hold.
func (s *dataSim) onReply(n *dataNode, e data.Reply) {
	call := s.calls[e.ID]
	if call == nil || call.done {
		s.w.Fail("node %d answers request %d, which does not exist or was already answered", n.n, e.ID)
		return
	}
	call.done = true
	delete(s.calls, e.ID)
	if s.w.Trace.Verbose() {
		s.w.Trace.Logf("%s node %d answers %s %d: %v", s.w.Now(), n.n, call.what, e.ID, e.Err)
	}
	s.w.Trace.Note(e.ID, boolCode(e.Err == nil))
	if e.Err == nil {
		s.onAcknowledged(call)
	}
	if call.answer != nil {
		s.clientCarry(n.n, 0, func() { call.answer(e.Err) })
	}
}

func (s *dataSim) onAcknowledged(call *dataCall) {
	if c := call.chunk; c != nil && call.content != nil {
		if c.acked != nil {
			s.w.Fail("%s was acknowledged twice", c.id)
		}
		c.acked = call.content
		if call.what == "clone" {
			s.res.Cloned++
		} else {
			s.res.Sealed++
		}
		s.checkChunk(c)
	}
	for _, id := range call.remove {
		s.chunks[id].removed = true
		s.res.Removed++
		s.checkChunk(s.chunks[id])
	}
}

// call sends a request to a node. The transport delivers it at most once. A lost request is never
// answered.
func (s *dataSim) call(n *dataNode, c *dataCall, ev func(id uint64) data.Event) {
	s.lastID++
	c.id = s.lastID
	s.calls[c.id] = c
	gen := n.gen
	s.clientCarry(0, n.n, func() {
		if gen == n.gen && n.up {
			n.step(ev(c.id))
		}
	})
}

// clientCarry delivers requests and replies. It never duplicates and rarely loses them, but cannot
// cross a partition.
func (s *dataSim) clientCarry(from, to int, fn func()) {
	if !s.net.Reaches(from, to) || !s.quiet && s.w.Chance(0.003) {
		return
	}
	s.w.After(s.w.Between(chain.Millisecond/10, 2*chain.Millisecond), fn)
}

func boolCode(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

func nodesOf(rs []chain.ReplicaID) (ns []string) {
	for _, r := range rs {
		ns = append(ns, fmt.Sprintf("%d/%d", NodeOf(r), r.Incarnation))
	}
	return ns
}

// traceEvent adds an event to the trace.
func (s *dataSim) traceEvent(n *dataNode, ev data.Event) {
	switch ev := ev.(type) {
	case data.Tick:
	case data.Deliver:
		s.w.Trace.Logf("%s node %d < %d %s", s.w.Now(), n.n, NodeOf(ev.Env.From), describeData(ev.Env.Msg))
	case data.Frame:
		s.w.Trace.Logf("%s node %d frame %d of %s at %d, %d bytes", s.w.Now(), n.n, ev.ID, ev.Chunk, ev.Offset, len(ev.Bytes))
	case data.ChunkRead:
		s.w.Trace.Logf("%s node %d read %s: %d bytes, %v", s.w.Now(), n.n, ev.Chunk.Header.ID, len(ev.Bytes), ev.Err)
	case data.Configure:
		s.w.Trace.Logf("%s node %d is told epoch %s", s.w.Now(), n.n, ev.Config.Epoch)
	default:
		s.w.Trace.Logf("%s node %d %T %+v", s.w.Now(), n.n, ev, ev)
	}
}

func describeData(msg any) string {
	switch m := msg.(type) {
	case data.Packet:
		return fmt.Sprintf("e%s %d>%d seq %d ack %d %s", m.Epoch, m.From, m.To, m.Seq, m.Ack, describeBody(m.Body))
	case data.Datagram:
		return fmt.Sprintf("e%s %d>%d %s", m.Epoch, m.From, m.To, describeBody(m.Body))
	case data.Hello:
		return fmt.Sprintf("e%s %d>%d hello", m.Epoch, m.From, m.To)
	case data.Ack:
		return fmt.Sprintf("e%s %d>%d ack %d", m.Epoch, m.From, m.To, m.Ack)
	}
	return fmt.Sprintf("%T", msg)
}

func describeBody(b data.Body) string {
	switch b := b.(type) {
	case data.MsgFrame:
		return fmt.Sprintf("MsgFrame op %d at %d, %d bytes", b.Op, b.Offset, len(b.Bytes))
	case data.MsgPiece:
		return fmt.Sprintf("MsgPiece req %d %s at %d, %d bytes, kind %d", b.Req, b.Info.Header.ID, b.Offset, len(b.Bytes), b.Kind)
	}
	return fmt.Sprintf("%T %+v", b, b)
}
