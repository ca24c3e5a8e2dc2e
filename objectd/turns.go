package objectd

import (
	"sync/atomic"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/internal/sched"
)

// This file connects replicas and clients to the scheduler of their disk.

// minBusyRequests is the number of reads and writes per second at which a node becomes busy, so that scrub and fsck give way. Health
// checks stay below it. The node stays busy down to stillBusyRequests.
const minBusyRequests, stillBusyRequests = 5, 2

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

func (v *nodeView) tickScheduler(d *disk) {
	if m := v.Map(); m != nil {
		d.sched.Tick(m.Repair)
	}
}

// isFromClient reports whether only clients send queries of this kind, and none of the cluster's own workers.
func isFromClient(q *tablet.Query) bool {
	switch q.Ask.(type) {
	case tablet.AskObject, tablet.AskList, tablet.AskVersions:
		return true
	}
	return false
}

// beginRead counts a client's read of this size. The caller must pass the result to the scheduler's Leave.
func (a *actor) beginRead(bytes int) (cost int) {
	a.node.load.requests.Add(1)
	a.disk.sched.Enter(sched.SeekCost + bytes)
	return sched.SeekCost + bytes
}

// countWrite counts a client's write of this size until the returned callback runs. Writes share their syncs, so they cost no seek.
func (a *actor) countWrite(bytes int, done func(error)) func(error) {
	a.node.load.requests.Add(1)
	a.disk.sched.Enter(bytes)
	return func(err error) {
		a.disk.sched.Leave(bytes)
		done(err)
	}
}

// awaitRead waits for a turn to read for the chain's joiner. The caller must call end after the read.
func (a *actor) awaitRead(bytes int) (end func()) {
	u, _ := a.Rank()
	return a.disk.sched.Read(a.node.stop, u, bytes)
}

// Rank implements sched.Copier.
func (a *actor) Rank() (u sched.Urgency, isTablet bool) {
	c := a.config()
	return sched.UrgencyOf(&c), c.Kind == chain.KindIndex
}

// BeginTurn implements sched.Copier.
func (r *dataReplica) BeginTurn(id uint64, bytes int) {
	r.box.Post(data.Turn{ID: id, Bytes: uint32(bytes)})
}
