package index

import (
	"bytes"

	"catena/chain"
)

// This file is the tail's side of joining. It chooses the part of the log or the snapshot that
// brings the joiner up to date, and manages the commit path, which the joiner is on before it is
// reported in sync.

// pages is the source's state for sending a snapshot.
type pages struct {
	// reading is the request that the ReadPage in progress will answer; nil if none.
	reading *PageRequest
	id      uint64
	// at is the applied position when the page was requested.
	at Applied
	// pin is the applied position when the first page of this stream was requested. The log above
	// it is kept. It is valid only if pinned is set.
	pin    uint64
	pinned bool
	// omitFrom is ReadPage.OmitFrom. Without it, writes ahead of a slow snapshot could keep it from ending.
	omitFrom uint64
	// installing is the joiner's latest report. unconfirmed is the request for a page that it may not have yet; nil if none.
	installing  bool
	unconfirmed *PageRequest
}

// unsyncedWindows limits the entries in a joiner's memory that wait for its disk, as a multiple of Window.
const unsyncedWindows = 4

// joinerLimit returns the last position that a joiner can take now. It rejects a page that too many entries overtake, so they
// wait for the page in flight, and for their commit.
func (l *downLink) joinerLimit(window int, applied uint64) uint64 {
	limit := l.durable + unsyncedWindows*uint64(window)
	switch {
	case !l.pages.installing:
		return limit
	case l.pages.unconfirmed != nil:
		return min(limit, l.pages.at.Seq)
	}
	return min(limit, applied)
}

// trimLimit returns the last position that the joiner no longer needs.
func (l *downLink) trimLimit() uint64 {
	if l.state == linkOffering && l.pages.pinned {
		return l.pages.pin
	}
	if l.state == linkOffering {
		return ^uint64(0)
	}
	return l.received
}

// welcomeJoiner resumes from the newest position that both logs have, or offers a snapshot.
func (r *Replica) welcomeJoiner(l *downLink, m *Welcome) {
	if m.Holding == HoldsRows && m.Marks[0].Seq > r.log.last().Seq {
		// Its log once served, so this replica had those entries too.
		r.leaveOutdated(l, m.Marks[0])
		return
	}
	if r.lagsSnapshot(m) {
		r.learnCommit(m.Marks)
	}
	if m.Holding == HoldsPartialNoBase || r.lagsSnapshot(m) {
		r.offerSnapshot(l, m.Holding)
		return
	}
	l.backlog = backlog{marks: m.Marks, holding: m.Holding}
	r.search(l)
}

// resume continues a joiner's log after a position that both logs have.
func (l *downLink) resume(out *outbox, at Mark) {
	l.state, l.at, l.backlog = linkResuming, at, backlog{}
	l.received, l.next = at.Seq, at.Seq+1
	out.send(l.to, &Resume{Channel: l.ch, At: at})
}

// offerSnapshot handles a joiner whose log cannot be continued.
func (r *Replica) offerSnapshot(l *downLink, holding Holding) {
	l.backlog = backlog{}
	if holding != HoldsRows {
		l.state = linkOffering
		r.out.send(l.to, &Offer{Channel: l.ch})
		return
	}
	// The joiner's rows may be the last copy of some data, so a snapshot never overwrites them. It
	// goes into a new incarnation.
	l.state = linkStuck
	r.reports.set(chain.ReportTooFarBehind, l.to, "the tail's log does not reach back to its log")
	r.report()
}

// lagsSnapshot reports whether the joiner's partial snapshot has an entry that this tail has
// not applied and, below MinAck, cannot apply. None of this tail's pages would be new enough.
func (r *Replica) lagsSnapshot(m *Welcome) bool {
	return m.Holding == HoldsPartial && m.Marks[len(m.Marks)-1].Seq > r.applied.Seq && !r.state.mayCommit()
}

// learnCommit applies what a joiner has applied: an earlier tail committed it, and its ack was lost. The joiner's later entries
// may be uncommitted, and a list of maxMarks may begin among them.
func (r *Replica) learnCommit(marks []Mark) {
	if own, ok := r.log.mark(marks[0].Seq); ok && own == marks[0] && len(marks) < maxMarks {
		r.commitTo(own.Seq)
	}
}

// onJoinerAck updates the joiner's stream. It ignores acks from before the joiner truncated its log
// on this stream, because they may count entries that the joiner no longer has.
func (l *downLink) onJoinerAck(m *Ack, logEnd uint64) {
	if !m.HasBase {
		return
	}
	l.complete, l.pages.installing, l.backlog.paused = m.Complete, m.Installing, m.Paused
	l.durable = max(l.durable, m.Durable)
	switch l.state {
	case linkResuming, linkOffering:
		l.startStreaming(m.Received, logEnd)
	case linkStreaming:
		l.progress(m)
	}
}

// onPageRequest reads one page at a time. A page must not be older than the joiner's log.
func (l *downLink) onPageRequest(out *outbox, from chain.ReplicaID, m *PageRequest, applied Applied, now chain.Instant) {
	if l == nil || from != l.to || m.Channel != l.ch || l.state == linkHello {
		return
	}
	l.heard = now
	if l.pages.reading != nil || !m.First && applied.Seq < m.AtLeast {
		return
	}
	if m.Poll {
		if u := l.pages.unconfirmed; u != nil && !bytes.Equal(u.From, m.From) {
			l.pages.unconfirmed = nil
		}
		out.send(l.to, &PageReply{Channel: l.ch, From: m.From, First: m.First, Poll: true, Round: m.Round})
		return
	}
	if m.First && !l.pages.pinned {
		l.pages.pin, l.pages.pinned = applied.Seq, true
	}
	if !m.First && l.pages.omitFrom == 0 {
		l.pages.omitFrom = applied.Rev + 1
	}
	l.pages.unconfirmed = m
	l.pages.reading, l.pages.id, l.pages.at = m, out.newRead(), applied
	out.emit(ReadPage{ID: l.pages.id, From: m.From, OmitFrom: l.pages.omitFrom})
}

func (l *downLink) onPageRead(out *outbox, ev *PageRead, applied Applied) {
	if l == nil || l.pages.reading == nil || ev.ID != l.pages.id {
		return
	}
	m := l.pages.reading
	l.pages.reading = nil
	out.send(l.to, &PageReply{
		Channel: l.ch, From: m.From, First: m.First, At: l.pages.at, Upper: applied.Seq, Page: ev.Page,
	})
}

// commitPath is the mode in which the tail commits only what the joiner has on disk. It is
// persisted before the joiner is reported and ends only with a new configuration. A tail that
// restarts between the report and the promotion is therefore still in it.
type commitPath struct {
	token uint64
	// persisted is set once the mode is on disk. target is the end of the tail's log at that moment
	// or at its first lease of the epoch, whichever is later. The joiner must have everything up to
	// it, because any of these entries may have committed before this tail restarted and lost track
	// of them.
	persisted bool
	target    uint64
}

// onDurable records that the mode is on disk.
func (p *commitPath) onDurable(token, logEnd uint64) {
	if p.token != 0 && token >= p.token && !p.persisted {
		p.persisted, p.target = true, logEnd
	}
}

// canPromote reports whether this tail may bring a joiner in sync. Before its first lease, its disk
// may lack acknowledged entries, and a joiner that copied its log would lack them too.
func (r *Replica) canPromote() bool { return r.state.isHead() || r.lease.heldOnce }

// advanceJoin puts a joiner that has almost everything on the commit path.
func (r *Replica) advanceJoin() {
	l := r.join
	if l == nil || l.state != linkStreaming || !r.canPromote() || r.wouldDefer(l) {
		return
	}
	if r.state.CommitPath.IsZero() && l.complete {
		// Clients must not wait for the backlog, whose reads are paced.
		if l.received >= r.log.base.Seq && r.log.last().Seq-min(l.durable, r.log.last().Seq) <= uint64(r.cfg.Window/2) {
			r.state.CommitPath = l.to
			r.path.token = r.persistState()
		}
	}
	if r.joinerInSync() && !r.reports.sent[reportKey{chain.ReportInSync, l.to}] {
		r.report()
	}
}

// joinerInSync reports whether the joiner is persistently on the commit path and has the tail's
// log.
func (r *Replica) joinerInSync() bool {
	l := r.join
	if l == nil || l.state != linkStreaming || !l.complete || !r.canPromote() {
		return false
	}
	return r.path.persisted && r.state.CommitPath == l.to && l.durable >= r.path.target
}
