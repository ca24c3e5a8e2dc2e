package chaintest

import (
	"slices"

	"catena/chain"
	"catena/chain/index"
)

// A disk may be restored from an older image. Its replica has the same identity but has lost data
// that it had synced. With IndexOptions.Rollback, this happens to one member at a time, while
// another settled member has everything.
//
// From then on, the member is recovering. It has recovered once its disk again has everything that
// was committed before, and the epoch that it was in. The invariants differ only in this: a
// recovering member need not have everything, may stop, and may be reported. The master does not
// know which members are recovering. But the simulation ensures that it never leaves the chain only
// to a recovering member and replicas filled from it, because the lost data would then be gone.

// rollback records what is known of a replica that was rolled back.
type rollback struct {
	ever bool
	// boot is the highest boot number that its disk ever had.
	boot uint64
	// had contains the entries that were on its disk. needs is the last of them that is committed.
	// Acknowledgements sent before the rollback may still let a tail commit entries afterwards.
	had   map[uint64]*index.Entry
	needs uint64
	// epoch is the newest one that was on its disk. The member acts as if it had never been in that
	// epoch.
	epoch chain.Epoch
}

// lost records that an entry has committed that the replica had before it was rolled back. It
// returns false if the replica never had the entry.
func (p *indexProc) lost(e *index.Entry) bool {
	if p.rollback.had[e.Seq] != e {
		return false
	}
	p.rollback.needs = max(p.rollback.needs, e.Seq)
	return true
}

// isRecovering reports whether a replica lacks data that it had before it was rolled back.
func (c *indexChain) isRecovering(r chain.ReplicaID) bool {
	p := c.procs[r]
	if p == nil {
		return false
	}
	if st := p.durable.state; p.r != nil && st != nil && !st.Config.Epoch.Less(p.rollback.epoch) {
		p.rollback.epoch = chain.Epoch{}
		if c.holds(p, p.rollback.needs) {
			p.rollback.needs = 0
		}
	}
	return p.rollback.needs > 0 || !p.rollback.epoch.IsZero()
}

// rollBack restores a member's disk from an older image.
func (c *indexChain) rollBack() {
	cfg := &c.master.Config
	p := c.procs[cfg.Serving[c.w.Rand.IntN(len(cfg.Serving))]]
	for r := range c.procs {
		if c.isRecovering(r) {
			return
		}
	}
	if !c.hasOtherComplete(p.id) || cfg.Factor < 3 || p.wiped || p.stopped || p.durable.state == nil {
		return
	}
	p.n.crash()
	p.rollback.boot = max(p.rollback.boot, p.durable.state.Boot)
	last := p.disk.Synced()
	first := 0
	if c.w.Chance(0.6) {
		first = max(0, last-12)
	}
	n := first + c.w.Rand.IntN(last-first+1)
	if c.w.Chance(0.3) {
		n = p.recordsBeforeStart()
	}
	if !c.rollbackDetectable(p, n) {
		c.w.After(0, p.n.reboot)
		return
	}
	p.rollBackTo(n)
	// Restoring an image takes longer than any lease granted by the previous start, and replicas do
	// not start more than once a second for long.
	down := c.w.Between(c.opt.Index.Lease, 2*c.opt.Index.Lease)
	if wait := int64(p.rollback.boot)*1000 + 1000 - p.n.clock.Now().WallMs; wait > 0 && wait < 3600_000 {
		down = max(down, wait*chain.Millisecond)
	}
	p.n.away = c.w.Now() + Real(down)
	c.w.After(down, p.n.reboot)
}

// recordsBeforeStart returns the number of records that the disk had before the latest start.
func (p *indexProc) recordsBeforeStart() int {
	recs := p.disk.Records()[:p.disk.Synced()]
	n := len(recs)
	for n > 0 && (recs[n-1].kind != recState || recs[n-1].state.Boot == p.durable.state.Boot) {
		n--
	}
	return n
}

// rollbackDetectable reports whether a rollback to n records can be detected. For each
// configuration that the disk would no longer know to have ended, another member must know that it
// has. Otherwise the old members would form the old chain again, and nothing could tell them that
// it is outdated. The same holds for a tail that forgets that it had put a joiner on the commit
// path, while no member has learned of its promotion.
func (c *indexChain) rollbackDetectable(p *indexProc, n int) bool {
	var from chain.Epoch
	path := p.durable.state.CommitPath
	for _, rec := range p.disk.Records()[:n] {
		if rec.kind != recState {
			continue
		}
		from = rec.state.Config.Epoch
		if from == p.durable.state.Config.Epoch && rec.state.CommitPath == path {
			path = chain.ReplicaID{}
		}
	}
	for i := range c.master.History {
		h := &c.master.History[i]
		last := h.Epoch == p.durable.state.Config.Epoch && !path.IsZero()
		if h.Epoch.Less(from) || !h.Epoch.Less(p.durable.state.Config.Epoch) && !last || h.Position(p.id) < 0 {
			continue
		}
		if !slices.ContainsFunc(h.Serving, func(r chain.ReplicaID) bool {
			q := c.procs[r]
			return r != p.id && (q.wiped || q.durable.state != nil && h.Epoch.Less(q.durable.state.Config.Epoch))
		}) {
			return false
		}
	}
	return true
}

// rollBackTo restores the disk to its first n records.
func (p *indexProc) rollBackTo(n int) {
	c := p.c
	c.w.Trace.Logf("%s %s is rolled back from %d to %d records", c.w.Now(), p.id, p.disk.Synced(), n)
	c.w.Trace.Note(4, uint64(p.n.id), uint64(n))
	had := map[uint64]*index.Entry{}
	for _, e := range p.durable.entries {
		had[e.Seq] = e
	}
	epoch := p.durable.state.Config.Epoch
	p.disk.Rollback(n)
	p.durable = durableLog{}
	for i := range p.disk.Records() {
		p.durable.add(&p.disk.Records()[i])
	}
	// What was applied at that time was committed.
	p.flushed = 0
	p.applied.Seq = min(p.applied.Seq, p.durable.last(), uint64(len(c.checks.committed)))
	for s := p.durable.base.Seq; s < p.applied.Seq; s++ {
		if p.durable.entries[s-p.durable.base.Seq] != c.checks.committed[s] {
			p.applied.Seq = s
		}
	}
	p.rollback = rollback{ever: true, boot: p.rollback.boot, had: had, epoch: epoch, needs: uint64(len(c.checks.committed))}
}

// hasOtherComplete reports whether a settled member other than r has everything.
func (c *indexChain) hasOtherComplete(r chain.ReplicaID) bool {
	return slices.ContainsFunc(c.master.Config.Settled, func(s chain.ReplicaID) bool {
		return s != r && !c.procs[s].wiped && !c.isRecovering(s) && !c.planner.discarded[s]
	})
}

// checkLogEnd fails if the real master could leave the chain to a member that lacks a committed entry. The other member's
// log ends no earlier than the last of these.
func (c *indexChain) checkLogEnd(rep chain.Report) {
	n := uint64(len(c.checks.committed))
	if rep.Epoch == c.master.Config.Epoch && rep.Log.Seq < n && rep.Log.Covers(chain.LogEnd{Seq: n}) {
		c.w.Fail("%s could remain alone with %d of %d committed entries", rep.From, rep.Log.Seq, n)
	}
}
