package objectd

import (
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

// This file connects the replicas to the pacer of their disk.

const (
	// minBusyRequests is the number of reads and writes per second at which a node becomes busy. Health checks stay below it. The
	// node stays busy down to stillBusyRequests, so that a light load does not make the pace flap.
	minBusyRequests   = 5
	stillBusyRequests = 2
	// busyFor is how long copies yield after the last sign of clients, so that the rate stays steady in short pauses.
	busyFor = 3 * time.Second
)

// clientLoad tracks whether clients use the replicas of a node.
type clientLoad struct {
	// requests counts their reads and writes since the last check.
	requests atomic.Int64
	wasBusy  atomic.Bool
}

// check updates wasBusy and resets the count. It is called once a second.
func (l *clientLoad) check() {
	n := l.requests.Swap(0)
	l.wasBusy.Store(n >= minBusyRequests || n >= stillBusyRequests && l.wasBusy.Load())
}

func (l *clientLoad) isBusy() bool { return l.wasBusy.Load() || l.requests.Load() >= minBusyRequests }

// countQuery counts a query as client load, unless the cluster's own workers also send queries of its kind.
func (l *clientLoad) countQuery(q *tablet.Query) {
	switch q.Ask.(type) {
	case tablet.AskObject, tablet.AskList, tablet.AskVersions:
		l.requests.Add(1)
	}
}

// send sends an envelope, and tells the receiver whether this node is busy.
func (a *actor) send(env chain.Envelope) {
	env.Busy = a.node.load.isBusy()
	a.node.cfg.Switch.send(env, a.self.kind())
}

// heedSource makes a joiner's disk yield to the clients of its source. A new node has no clients of its own.
func (a *actor) heedSource(env *chain.Envelope) {
	if c := a.conf.Load(); env.Busy && c != nil && c.IsSyncing(a.addr.replica) {
		a.disk.pacer.yield()
	}
}

// paceCopies makes the pacer of a disk yield to the node's own clients. The disk's ticker calls it.
func (n *Node) paceCopies(d *disk) {
	if n.load.isBusy() {
		d.pacer.yield()
	}
	d.pacer.tick()
}

func (r *dataReplica) urgency() urgency {
	c := r.config()
	return urgencyOf(&c)
}

func (r *dataReplica) beginTurn(id uint64, bytes int) {
	r.box.Post(data.Turn{ID: id, Bytes: uint32(bytes)})
}
