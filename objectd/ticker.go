package objectd

import (
	"fmt"
	"time"

	"catena/chain/transport/ticks"
)

// ticker sends ticks and the free space to the disk's replicas, and reports the disk to
// the master. Each disk has its own ticker, so that a disk that hangs does not delay the
// others.
func (n *Node) ticker(d *disk) {
	tick, second := ticks.Next(n.cfg.TickEvery), ticks.Next(time.Second)
	everySecond := true
	for {
		if d.hasFailed() {
			return
		}
		n.round(d, everySecond)
		everySecond = false
		select {
		case <-n.stop:
			return
		case <-second:
			second, everySecond = ticks.Next(time.Second), true
		case <-tick:
			tick = ticks.Next(n.cfg.TickEvery)
		}
	}
}

// round sends a tick to the disk's busy replicas. If everySecond is set, it sends all replicas a tick and the free
// space, starts repairs, and repeats all reports to the master.
//
// While the disk may be full, every round sends the free space. Otherwise small objects could use up the
// reserve for deletes within a second, before the replicas refuse them.
func (n *Node) round(d *disk, everySecond bool) {
	n.tickScheduler(d)
	all := n.replicas.on(d)
	sendFree := everySecond || d.st.MayBeFull()
	var free int64
	if sendFree {
		free = d.st.FreeNow()
		n.noteSSDUse(d)
		if everySecond || free <= 0 { // there may be room again within a second
			n.watchSpace(d, free)
		}
	}
	for _, r := range all {
		a := r.base()
		switch {
		case !a.ended.Load():
			if everySecond || !a.idle.Load() {
				r.tick()
			}
			if sendFree {
				r.free(free)
			}
		case everySecond:
			if why := a.cause.Load(); why != nil {
				n.cfg.Master.Report(lostReport(a.addr, a.config().Epoch, *why))
			}
		}
	}
	if everySecond {
		n.replicas.repeatLost(d)
		d.countStarved()
		d.checkCopies(all)
		n.repair(d)
	}
	if d.failure() != nil || !d.reportDue.Swap(false) && !everySecond {
		return
	}
	if n.isStarved(d) {
		report := n.cfg.Master.StoreStarved
		if m, ok := n.cfg.Master.(WaitReceiver); ok {
			report = m.StoreWaits
		}
		report(d.id, d.starvedReason())
		return
	}
	n.cfg.Master.StoreAlive(d.id, n.info(d, all))
}

// countStarved updates starvedRounds, once a second. It counts rounds rather than time on
// the clock, so that a paused process does not make a disk look starved.
func (d *disk) countStarved() {
	if d.st.WaitingForSpace() {
		d.starvedRounds++
	} else {
		d.starvedRounds = 0
	}
}

// isStarved reports whether a disk has lacked space for so long that its chains should
// continue without it. The delay avoids a resync when a removal is about to free space.
func (n *Node) isStarved(d *disk) bool {
	return time.Duration(d.starvedRounds)*time.Second >= n.cfg.StallAfter
}

func (d *disk) starvedReason() string {
	missing := "space"
	if d.st.LacksInodes() {
		missing = "free inodes"
	}
	return fmt.Sprintf("no %s for its log for %d s", missing, d.starvedRounds)
}

// info returns the status of a disk for StoreAlive.
func (n *Node) info(d *disk, all []replica) DiskInfo {
	out := DiskInfo{Incarnation: d.incarnation, Full: d.space.full, Free: d.st.Free(), HadDamage: d.st.HadDamage(), Sizes: d.st.ChainSizes()}
	out.Used, out.Failing = d.st.SegmentsInUse(), d.st.IsFailing()
	out.LogRunsOut = out.Free <= 0 && d.st.LogRunsOut()
	if n.cmap.Load() == nil {
		return out
	}
	d.st.SetFeature(n.cmap.Load().Feature)
	out.Replicas = []ReplicaInfo{}
	for _, r := range all {
		if info, ok := n.replicaInfo(r.base()); ok {
			out.Replicas = append(out.Replicas, info)
		}
	}
	return out
}

// replicaInfo returns the status of a replica. ok is false while it is unknown whether it has everything.
func (n *Node) replicaInfo(a *actor) (info ReplicaInfo, ok bool) {
	e := a.persisted.Load()
	if e == nil || a.ended.Load() {
		return info, false
	}
	info = ReplicaInfo{Chain: a.key.Chain, Incarnation: a.key.Incarnation, Epoch: *e, LacksChunks: a.mayLackChunks.Load()}
	if r, isIndex := a.self.(*indexReplica); isIndex {
		info.Tablet = r.stats.Load()
		return info, true
	}
	audit := n.audits.auditorOf(a.key.Chain)
	if audit == nil {
		return info, false
	}
	lacksChunks, isKnown := audit.result(*e)
	if !isKnown || a.reviewing.Load() && !lacksChunks { // a stalled review must be reported: see awaitReviews
		return info, false
	}
	info.LacksChunks = info.LacksChunks || lacksChunks
	return info, true
}
