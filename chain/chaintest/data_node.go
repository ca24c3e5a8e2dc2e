package chaintest

import (
	"fmt"

	"catena/chain"
	"catena/chain/data"
)

// dataNode is a process with one store and one replica of the chain.
type dataNode struct {
	sim   *dataSim
	n     int
	id    chain.ReplicaID
	clock *Clock
	store *ChunkStore
	r     *data.Replica
	// gen grows with every start and crash. Callbacks of earlier starts are ignored.
	gen int
	up  bool
	// downAt is when the process crashed.
	downAt Real
	// rolledBack is set if the disk was restored from an older image. rolledEpoch is the epoch that
	// was on it before.
	rolledBack  bool
	rolledEpoch chain.Epoch
}

func newDataNode(s *dataSim, n int) *dataNode {
	node := &dataNode{sim: s, n: n, clock: NewClock(s.w, 0.01)}
	node.id = chain.ReplicaID{Store: chain.StoreID{byte(n)}, Incarnation: 1}
	node.store = newDataStore(node)
	node.start()
	return node
}

func newDataStore(n *dataNode) *ChunkStore {
	return NewChunkStore(n.sim.w, fmt.Sprint("node ", n.n), n.sim.opt.Disk, ChunkHooks{
		After:   n.after,
		Sealed:  func(c data.Chunk, b []byte) { n.sim.onSealed(n, dataSealed{c, b}) },
		Dropped: func(id chain.ChunkID) { n.sim.onDropped(n, id) },
	})
}

// start starts the process from what is on disk.
func (n *dataNode) start() {
	conf := n.sim.opt.Replica
	conf.Self, conf.Chain = n.id, 1
	conf.Recovered = data.Recovered{State: n.store.state}
	r, err := data.New(conf)
	if err != nil {
		n.sim.w.Fail("node %d does not start: %v", n.n, err)
		return
	}
	n.r, n.up = r, true
	n.gen++
	n.soon(data.Free{Bytes: n.free()})
	n.tickLater(n.gen)
}

func (n *dataNode) free() int64 {
	if n.store.full {
		return 0
	}
	return 1 << 40
}

func (n *dataNode) crash() {
	if !n.up {
		return
	}
	n.up = false
	n.downAt = n.sim.w.Now()
	n.gen++
	n.store.Crash()
	n.sim.w.Trace.Logf("%s node %d crashes", n.sim.w.Now(), n.n)
}

// wipe replaces the store with an empty one.
func (n *dataNode) wipe() {
	n.crash()
	n.id.Incarnation++
	n.rolledBack = false
	n.store = newDataStore(n)
	n.sim.w.Trace.Logf("%s node %d has an empty store", n.sim.w.Now(), n.n)
}

func (n *dataNode) tickLater(gen int) {
	n.sim.w.After(n.sim.opt.Replica.TickEvery, func() {
		if gen == n.gen {
			n.step(data.Tick{})
			n.tickLater(gen)
		}
	})
}

// soon queues an event for immediate delivery.
func (n *dataNode) soon(ev data.Event) { n.after(0, ev) }

func (n *dataNode) after(d int64, ev data.Event) {
	gen := n.gen
	n.sim.w.After(d, func() {
		if gen == n.gen {
			n.step(ev)
		}
	})
}

func (n *dataNode) step(ev data.Event) {
	if !n.up {
		return
	}
	w := n.sim.w
	w.Trace.Note(uint64(w.Now()), uint64(n.n), dataEventCode(ev))
	if w.Trace.Verbose() {
		n.sim.traceEvent(n, ev)
	}
	for _, e := range n.r.Step(n.wall(), ev) {
		n.do(e)
	}
}

// do carries out an effect.
func (n *dataNode) do(effect data.Effect) {
	switch e := effect.(type) {
	case data.AskTurn:
		n.after(chain.Millisecond/2, data.Turn{ID: e.ID, Bytes: e.Bytes/2 + 64})
	case data.Send:
		n.sim.net.Send(e.Env)
	case data.Reply:
		n.sim.onReply(n, e)
	case data.Report:
		n.sim.report(n, e.Report)
	case data.Stop:
		n.sim.w.Fail("node %d stops: %s", n.n, e.Reason)
	default:
		n.store.Do(effect)
	}
}

// dataEventCode returns a number for the event, for the trace's hash.
func dataEventCode(ev data.Event) uint64 {
	switch ev := ev.(type) {
	case data.Configure:
		return 1<<32 | ev.Config.Epoch.N
	case data.Deliver:
		if p, ok := ev.Env.Msg.(data.Packet); ok {
			return 2<<32 | p.Seq
		}
		return 2 << 32
	case data.Durable:
		return 3<<32 | ev.Token
	case data.Open:
		return 4<<32 | ev.ID
	case data.Frame:
		return 5<<32 | ev.ID
	case data.Seal:
		return 6<<32 | ev.ID
	case data.Clone:
		return 7<<32 | ev.ID
	case data.Remove:
		return 8<<32 | ev.ID
	case data.Listed:
		return 9<<32 | uint64(len(ev.Chunks))
	case data.ChunkRead:
		return 10<<32 | uint64(len(ev.Bytes))
	case data.Tick:
		return 11 << 32
	}
	return 12 << 32
}
