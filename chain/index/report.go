package index

import (
	"fmt"

	"catena/chain"
)

// reports holds the reports for the master and repeats them.
type reports struct {
	// standing is a report that holds until the configuration changes.
	standing chain.Report
	// due is set when reports are to be repeated.
	due  bool
	next chain.Instant
	// sent contains the reports already sent in this epoch. New ones are sent immediately.
	sent map[reportKey]bool
}

type reportKey struct {
	kind    chain.ReportKind
	replica chain.ReplicaID
}

func (s *reports) tick(now chain.Instant, every int64) {
	s.due = now >= s.next
	if s.due {
		s.next = now.Add(every)
	}
}

// set stores a report to be repeated. A divergence takes precedence over all other reports.
func (s *reports) set(kind chain.ReportKind, replica chain.ReplicaID, detail string) {
	if s.standing.Kind == chain.ReportDiverged && kind != chain.ReportDiverged {
		return
	}
	s.standing = chain.Report{Kind: kind, Replica: replica, Detail: detail}
}

// emit emits a report in c's epoch, if it is new or due to be repeated.
func (s *reports) emit(out *outbox, c *chain.Config, report chain.Report) {
	key := reportKey{report.Kind, report.Replica}
	if s.sent[key] && !s.due {
		return
	}
	if s.sent == nil {
		s.sent = map[reportKey]bool{}
	}
	s.sent[key] = true
	report.Chain, report.Epoch, report.From = c.Chain, c.Epoch, out.self
	out.emit(Report{Report: report})
}

// report sends the reports that currently apply to the master.
func (r *Replica) report() {
	if r.phase != phaseActive {
		return
	}
	c := &r.state.Config
	if l := &r.reports.standing; l.Kind != 0 {
		l.Chain, l.Epoch, l.From = c.Chain, c.Epoch, r.cfg.Self
		r.reports.emit(&r.out, c, *l)
	}
	if r.lease.heldOnce && !c.IsSettled(r.cfg.Self) {
		r.reports.emit(&r.out, c, chain.Report{Kind: chain.ReportSettled, Replica: r.cfg.Self})
	}
	r.reportJoining()
	if r.joinerInSync() {
		r.reports.emit(&r.out, c, chain.Report{Kind: chain.ReportInSync, Replica: r.join.to, Boot: bootOf(r.join.ch.Accept)})
	}
	r.reportClocks()
	r.reportLogEnd()
	if l := r.down; l != nil { // a successor always renews its lease or hands it back
		r.reportSilence(l.to, l.heard)
	}
	if l := r.join; l != nil && l.awaitingAcks {
		r.reportSilence(l.to, l.heard)
	}
	if r.state.isServing() && !r.state.isHead() && r.lease.until <= r.now.Mono && !r.lease.drained && !r.lease.isClosed() {
		r.reportSilence(c.Pred(r.cfg.Self), r.lease.heard)
	}
	if r.isSourceSilent() {
		r.reportSilence(r.up.from, r.lease.heard)
	}
}

// isSourceSilent reports whether this joiner has heard nothing for PageWithin during a snapshot. The source cannot
// notice that, because the joiner's polls still arrive. A source sends on each tick, even while it waits for a disk.
func (r *Replica) isSourceSilent() bool {
	return r.state.isJoiner() && r.state.Installing && r.up.ch.Accept != 0 && int64(r.now.Mono-r.lease.heard) >= r.cfg.PageWithin
}

// reportJoining reports to the master which start of a joiner is the current one.
func (r *Replica) reportJoining() {
	if r.state.isJoiner() {
		r.reports.emit(&r.out, &r.state.Config, chain.Report{Kind: chain.ReportJoining, Replica: r.cfg.Self, Boot: r.state.Boot})
	}
}

// reportLogEnd lets the master choose which of two members fills the joiner, in case they cannot reach each other.
func (r *Replica) reportLogEnd() {
	c := &r.state.Config
	if !r.reports.due || !r.state.isServing() || len(c.Serving) != 2 || len(c.Syncing) == 0 {
		return
	}
	last := r.log.last()
	r.out.emit(Report{Report: chain.Report{
		Kind: chain.ReportLogEnd, Chain: c.Chain, Epoch: c.Epoch, From: r.cfg.Self, Replica: r.cfg.Self,
		Log: chain.LogEnd{Epoch: last.Epoch, Seq: last.Seq, HeldLease: r.heldLease},
	}})
}

// hear records that a Serving neighbour has sent a message. Any message counts. A fault further up or down the chain
// also holds back grants and welcomes, and the master must learn which link has failed.
func (r *Replica) hear(from chain.ReplicaID) {
	if l := r.down; l != nil && l.to == from {
		l.heard = r.now.Mono
	} else if from == r.state.Config.Pred(r.cfg.Self) {
		r.lease.heard = r.now.Mono
	}
}

// reportSilence reports a neighbour that has not responded for too long.
func (r *Replica) reportSilence(who chain.ReplicaID, heard chain.Instant) {
	if d := int64(r.now.Mono - heard); d >= r.cfg.UnreachableAfter {
		detail := fmt.Sprintf("silent for %d ms", d/chain.Millisecond)
		r.reports.emit(&r.out, &r.state.Config, chain.Report{Kind: chain.ReportUnreachable, Replica: who, Detail: detail})
	}
}
