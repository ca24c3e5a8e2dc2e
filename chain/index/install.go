package index

import (
	"bytes"
	"fmt"
	"math"

	"catena/chain"
)

// This file is the joiner's side of joining. The joiner either truncates its log to match its
// source's, or installs a fuzzy snapshot page by page while it applies new entries.

// install is the state of a snapshot installation. It survives changes of epoch and source. What
// must survive a restart is in the state record.
type install struct {
	// cleared is set once this start has invalidated the rows of earlier attempts.
	cleared bool
	// page is the ID of the latest InstallPage in progress, and earlier that of the one before; 0 if none.
	page, earlier uint64
	// hasLast is set once the last page has arrived.
	hasLast bool
	// round is PageRequest.Round. Replies to polls of the other round are older than the latest request.
	round bool
	// ended is the token of the record that marks the snapshot as complete; 0 once that record is
	// on disk. Until then, a crash leaves a partial snapshot.
	ended uint64
	// truncated is the token of the latest truncation of the log; 0 once it is on disk. Until then, a
	// crash brings back entries that the source does not have.
	truncated uint64
}

// holding returns what this replica has, so that its source knows how to bring it up to date.
func (r *Replica) holding() Holding {
	switch {
	case r.state.Installing && r.state.hasBase():
		return HoldsPartial
	case r.state.Installing:
		return HoldsPartialNoBase
	case r.applied == Applied{} && len(r.log.recs) == 0:
		return HoldsNothing
	case !r.isComplete():
		return HoldsPartial // never promoted, so it may start over
	}
	return HoldsRows
}

// isComplete reports whether this replica has, on disk, rows and log entries that together cover
// everything up to the log's end. Rows of a fuzzy snapshot may be ahead of their position, but only
// by entries up to SnapshotMax. All of these are in the log, and pending ones are also in the
// machine's overlay. A tail serves no reads before its whole log is applied.
func (r *Replica) isComplete() bool {
	if r.state.Installing || r.install.ended != 0 {
		return false
	}
	return r.durable >= r.state.SnapshotMax
}

// waitsForPages reports whether a snapshot keeps this joiner from taking an entry now. Entries replace rows of later pages, so
// they must be committed. Below chain.FeatureRepair, the entries also stay in memory.
func (r *Replica) waitsForPages(e *Entry) bool {
	if !r.state.Installing {
		return false
	}
	isFull := r.applied.Seq < r.durable && (len(r.log.recs) >= r.cfg.JoinEntries || r.log.bytes >= r.cfg.JoinBytes)
	return isFull || e.Seq > r.sourceCommitted
}

// onResume truncates the log to match the source's. Only joiners truncate, and only entries that
// the source does not have. The source has every acknowledged entry.
func (r *Replica) onResume(from chain.ReplicaID, m *Resume) {
	if !r.state.isJoiner() || !r.checkStream(from, m.Channel) {
		return
	}
	r.ackDue = true
	if r.up.resumed {
		return
	}
	at := m.At
	if own, ok := r.log.mark(at.Seq); !ok || own != at || at.Seq < r.applied.Seq {
		return // does not match the marks sent on this stream
	}
	r.truncate(at.Seq)
	r.up.resumed = true
	r.requestPage()
}

// truncate removes the log entries above seq.
func (r *Replica) truncate(seq uint64) {
	if seq >= r.log.last().Seq {
		return
	}
	first := r.log.at(seq + 1).e
	r.log.truncate(seq)
	r.durable = min(r.durable, seq)
	r.writes.ignoreAbove(seq)
	r.install.truncated = r.writes.add(writeOther, 0)
	r.out.emit(PersistTruncate{Token: r.install.truncated, Seq: seq, Rev: first.Rev})
	if !r.state.Installing {
		r.machine.Truncate(seq)
	}
}

// onOffer starts a snapshot, unless this replica has rows.
func (r *Replica) onOffer(from chain.ReplicaID, m *Offer) {
	if !r.state.isJoiner() || !r.checkStream(from, m.Channel) {
		return
	}
	if r.up.resumed {
		r.ackDue = true // the source does not know yet that this replica has a base
		return
	}
	if r.holding() == HoldsRows {
		// The snapshot was completed in the meantime, so the source must compare logs again.
		r.out.send(from, &Reset{Channel: m.Channel})
		return
	}
	if r.state.hasBase() || !r.install.cleared {
		r.beginInstall()
		r.requestPage() // only once, although the offer is repeated; see tickInstall
	}
}

// beginInstall invalidates this incarnation's rows and log. It writes the state record first, so
// that a crash cannot leave a partial snapshot that looks complete.
func (r *Replica) beginInstall() {
	if !r.state.Installing && len(r.log.recs) > 0 {
		r.machine.Truncate(0)
	}
	r.state.Installing = true
	r.state.SnapshotFrom, r.state.SnapshotAt, r.state.SnapshotMax = nil, Applied{}, 0
	r.persistState()
	r.writes.ignoreAbove(0)
	r.log.reset(Mark{})
	r.applied, r.durable, r.sourceCommitted = Applied{}, 0, 0
	r.install = install{cleared: true}
	r.out.emit(BeginInstall{Token: r.writes.add(writeOther, 0)})
}

// requestPage requests the next page, so that it is read and sent while the previous one is written. If two are being written,
// it only polls, which confirms them to the source.
func (r *Replica) requestPage() {
	r.install.round = r.state.Installing && !r.install.round
	r.sendPageRequest(r.install.earlier != 0)
}

func (r *Replica) sendPageRequest(poll bool) {
	if !r.state.Installing || r.install.hasLast || r.up.ch.Accept == 0 || r.state.hasBase() && !r.up.resumed {
		return
	}
	r.out.send(r.up.from, &PageRequest{
		Channel: r.up.ch, From: r.state.SnapshotFrom, First: !r.state.hasBase(), AtLeast: r.log.last().Seq,
		Poll: poll, Round: r.install.round,
	})
}

// tickInstall polls for a page that did not arrive. It may only be slow, and a second copy would delay the next one.
func (r *Replica) tickInstall() {
	if r.state.isJoiner() && r.install.cleared || r.up.resumed {
		r.sendPageRequest(true)
	}
}

// onPageReply accepts the next page, if the entries that have overtaken it are still in memory.
func (r *Replica) onPageReply(from chain.ReplicaID, m *PageReply) {
	if !r.state.isJoiner() || !r.checkStream(from, m.Channel) || !r.state.Installing || r.install.earlier != 0 || r.install.hasLast {
		return
	}
	if m.First == r.state.hasBase() || !bytes.Equal(m.From, r.state.SnapshotFrom) {
		return
	}
	switch {
	case m.Poll && m.Round != r.install.round:
		return
	case m.Poll: // the page is lost
	case m.At.Seq >= r.log.base.Seq:
		r.installPage(m)
	}
	r.requestPage()
}

// installPage writes a page. The first one sets the position where the log continues, which is on
// disk before any entry above it.
func (r *Replica) installPage(m *PageReply) {
	r.state.SnapshotMax = max(r.state.SnapshotMax, m.Upper)
	if m.First {
		r.state.SnapshotAt = m.At
		r.applied = m.At
		r.log.reset(markOf(m.At))
		r.durable = m.At.Seq
		r.up.resumed = true
		r.ackDue = true
	}
	r.persistState()
	in := &r.install
	in.earlier, in.page, in.hasLast = in.page, r.writes.newToken(), m.Page.Next == nil
	newer := r.log.batch(m.At.Seq+1, r.log.last().Seq, math.MaxInt)
	r.out.emit(InstallPage{ID: in.page, Page: m.Page, Newer: newer})
	if !in.hasLast {
		r.state.SnapshotFrom = m.Page.Next // every state record from now on follows the page
	}
}

// onPageInstalled requests a page that had to wait, or completes the snapshot.
func (r *Replica) onPageInstalled(id uint64) {
	in := &r.install
	if id != in.page && id != in.earlier || !r.state.Installing {
		return
	}
	hasWaited := in.earlier != 0
	in.earlier = 0
	if id == in.page {
		in.page = 0
	}
	switch {
	case in.hasLast && in.page == 0:
		r.endInstall()
	case hasWaited && r.phase == phaseActive:
		r.requestPage()
	}
}

// positionRows sets the position of the rows to the snapshot's start, unless entries have moved it. A later position must not be
// recorded: a crash may keep that record, and lose the rows of the entries before it.
func (r *Replica) positionRows() {
	if r.state.Installing && r.applied == r.state.SnapshotAt {
		r.out.emit(EndInstall{Applied: r.applied})
	}
}

// endInstall completes the snapshot. Entries that pages already reflect are applied again. That is
// harmless because entries are physical. The rows are consistent once SnapshotMax has been applied.
func (r *Replica) endInstall() {
	r.positionRows()
	r.state.Installing, r.state.SnapshotFrom = false, nil
	r.install = install{ended: r.persistState()}
	r.machine.Reload(r.applied)
	for seq := r.applied.Seq + 1; seq <= r.log.last().Seq; seq++ {
		if err := r.machine.Append(r.log.at(seq).e); err != nil {
			r.stop(fmt.Sprintf("entry %d: %v", seq, err))
			return
		}
	}
	r.ackDue = true
}
