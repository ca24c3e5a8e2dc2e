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

// report sends the reports that currently apply to the master.
func (r *Replica) report() {
	if r.phase != phaseActive {
		return
	}
	c := &r.state.Config
	if l := &r.reports.standing; l.Kind != 0 {
		l.Chain, l.Epoch, l.From = c.Chain, c.Epoch, r.cfg.Self
		r.emitReport(l.Kind, l.Replica, l.Detail)
	}
	if r.lease.heldOnce && !c.IsSettled(r.cfg.Self) {
		r.emitReport(chain.ReportSettled, r.cfg.Self, "")
	}
	r.reportJoining()
	if r.joinerInSync() {
		r.emitReport(chain.ReportInSync, r.join.to, "")
	}
	r.reportClocks()
	r.reportLogEnd()
	if l := r.down; l != nil { // a successor always renews its lease or hands it back
		r.reportSilence(l.to, l.heard)
	}
	if l := r.join; l != nil && l.awaitingAcks {
		r.reportSilence(l.to, l.heard)
	}
	if r.isServing() && !r.isHead() && r.lease.until <= r.now.Mono && !r.lease.drained && !r.lease.isClosed() {
		r.reportSilence(c.Pred(r.cfg.Self), r.lease.heard)
	}
	if r.isSourceSilent() {
		r.reportSilence(r.up.from, r.lease.heard)
	}
}

// isSourceSilent reports whether this joiner has heard nothing for PageWithin during a snapshot. The source cannot
// notice that, because the joiner's polls still arrive. A source sends on each tick, even while it waits for a disk.
func (r *Replica) isSourceSilent() bool {
	return r.isJoiner() && r.state.Installing && r.up.ch.Accept != 0 && int64(r.now.Mono-r.lease.heard) >= r.cfg.PageWithin
}

// reportJoining reports to the master which start of a joiner is the current one.
func (r *Replica) reportJoining() {
	if r.isJoiner() {
		r.emitReport(chain.ReportJoining, r.cfg.Self, "")
	}
}

// reportLogEnd lets the master choose which of two members fills the joiner, in case they cannot reach each other.
func (r *Replica) reportLogEnd() {
	c := &r.state.Config
	if !r.reports.due || !r.isServing() || len(c.Serving) != 2 || len(c.Syncing) == 0 {
		return
	}
	last := r.log.last()
	r.emit(Report{Report: chain.Report{
		Kind: chain.ReportLogEnd, Chain: c.Chain, Epoch: c.Epoch, From: r.cfg.Self, Replica: r.cfg.Self,
		Log: chain.LogEnd{Epoch: last.Epoch, Seq: last.Seq, HeldLease: r.heldLease},
	}})
}

// joinerBoot returns chain.Report.Boot for a kind of report.
func (r *Replica) joinerBoot(kind chain.ReportKind) uint64 {
	switch kind {
	case chain.ReportJoining:
		return r.state.Boot
	case chain.ReportInSync:
		return bootOf(r.join.ch.Accept)
	}
	return 0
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

// withholdsLease reports whether the successor waits for a lease because this replica has had none for a while.
func (r *Replica) withholdsLease() bool {
	return r.lease.awaitingLease != nil && int64(r.now.Mono-r.lease.until) >= r.cfg.UnreachableAfter/4
}

// reportSilence reports a neighbour that has not responded for too long.
func (r *Replica) reportSilence(who chain.ReplicaID, heard chain.Instant) {
	if d := int64(r.now.Mono - heard); d >= r.cfg.UnreachableAfter {
		r.emitReport(chain.ReportUnreachable, who, fmt.Sprintf("silent for %d ms", d/chain.Millisecond))
	}
}

// emitReport emits a report if it is new or due to be repeated.
func (r *Replica) emitReport(kind chain.ReportKind, replica chain.ReplicaID, detail string) {
	key := reportKey{kind, replica}
	if r.reports.sent[key] && !r.reports.due {
		return
	}
	if r.reports.sent == nil {
		r.reports.sent = map[reportKey]bool{}
	}
	r.reports.sent[key] = true
	c := &r.state.Config
	report := chain.Report{
		Kind: kind, Chain: c.Chain, Epoch: c.Epoch, From: r.cfg.Self, Replica: replica, Boot: r.joinerBoot(kind), Detail: detail,
	}
	if kind == chain.ReportClockSkew && replica == r.cfg.Self {
		report.BehindMs = r.behindMs()
	}
	r.emit(Report{Report: report})
}
