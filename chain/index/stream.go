package index

import (
	"fmt"

	"catena/chain"
)

// This file opens streams: hello, welcome, the comparison of the two logs, and the entries that a
// predecessor fetches back after losing them in a crash.

// counter numbers the streams or the probes of a start. It never returns a number twice.
type counter uint32

func (c *counter) next(boot uint64) uint64 {
	*c++
	return packNumber(boot, uint32(*c))
}

// packNumber returns the nth number of a start. It is greater than all numbers of earlier starts,
// and bootOf returns the start that it belongs to. Rule 3 depends on this.
func packNumber(boot uint64, n uint32) uint64 { return boot<<32 | uint64(n) }

// bootOf returns the boot number of the start that assigned the number.
func bootOf(number uint64) uint64 { return number >> 32 }

// openStream sends a hello on a new stream, which invalidates earlier ones.
func (r *Replica) openStream(l *downLink) {
	*l = downLink{to: l.to, joiner: l.joiner, heard: l.heard, awaitingAcks: l.awaitingAcks, free: unknownFree}
	l.ch = Channel{Epoch: r.state.Config.Epoch, Stream: r.streams.next(r.state.Boot)}
	r.out.send(l.to, &Hello{Config: r.state.Config, Stream: l.ch.Stream})
}

// onHello accepts the stream. If this replica has not agreed with its own successor yet, it defers
// the hello: it may have lost entries in a crash that its successor still has.
func (r *Replica) onHello(from chain.ReplicaID, m *Hello) {
	if from != r.state.Config.Pred(r.cfg.Self) {
		return
	}
	if m.Stream < r.up.ch.Stream {
		// The hello was delayed, or the sender has forgotten the newer stream.
		r.out.send(from, &Reset{Channel{Epoch: r.state.Config.Epoch, Stream: r.up.ch.Stream}})
		return
	}
	if !r.agreed {
		r.holdHello(from, m)
		return
	}
	isFirstStream := r.up.ch.Stream == 0
	if m.Stream != r.up.ch.Stream {
		r.up = upLink{from: from, ch: Channel{Epoch: r.state.Config.Epoch, Stream: m.Stream, Accept: r.streams.next(r.state.Boot)}}
		r.mismatch = nil
		r.hear(from) // a hello that was held has not passed through dispatch
	}
	r.out.send(from, &Welcome{Channel: r.up.ch, Marks: r.log.marks(r.applied.Seq), Holding: r.holding(), Free: r.leastFree()})
	// The predecessor dropped the first request if it was still in the previous epoch. Reads must
	// not wait for the next tick.
	if isFirstStream && r.lease.askedAt != 0 {
		r.askLease()
	}
}

func (r *Replica) holdHello(from chain.ReplicaID, m *Hello) {
	if from == r.state.Config.Pred(r.cfg.Self) && (r.heldHello == nil || r.heldHello.Stream < m.Stream) {
		r.heldHello = m
	}
}

// maxMarks limits a Welcome. Serving replicas always have fewer marks, because the head's window is
// smaller. Of a joiner's marks, the newest matter most.
const maxMarks = 2 * maxWindow

// marks returns the marks from a position to the end of the log, but only the newest maxMarks.
func (l *log) marks(first uint64) []Mark {
	if n := l.last().Seq - first; n >= maxMarks {
		first = l.last().Seq - maxMarks + 1
	}
	var ms []Mark
	for seq := first; seq <= l.last().Seq; seq++ {
		m, _ := l.mark(seq)
		ms = append(ms, m)
	}
	return ms
}

// onWelcome compares the logs at both ends of a link.
func (r *Replica) onWelcome(from chain.ReplicaID, m *Welcome) {
	l := r.linkTo(from)
	if l == nil || l.state != linkHello || m.Stream != l.ch.Stream || len(m.Marks) == 0 {
		return
	}
	l.heard = r.now.Mono
	l.ch.Accept = m.Accept
	l.free = m.Free
	if l.joiner {
		r.welcomeJoiner(l, m)
		return
	}
	applied, end, last := m.Marks[0], m.Marks[len(m.Marks)-1], r.log.last()
	l.committed = applied.Seq
	if applied.Seq > last.Seq {
		r.leaveOutdated(l, applied)
		return
	}
	if end.Seq > last.Seq {
		r.fetchMissing(l, m.Marks, end)
		return
	}
	own, ok := r.log.mark(end.Seq)
	if !ok {
		r.reportDiverged(l, fmt.Sprintf("its log ends at %s/%d, but its predecessor's starts after %d: it lacks applied entries",
			end.Epoch, end.Seq, r.log.base.Seq))
		return
	}
	if own.Epoch != end.Epoch {
		r.onFork(l, own, end)
		return
	}
	l.startStreaming(end.Seq, last.Seq)
	r.markAgreed()
	switch {
	case own.Digest == end.Digest:
	case r.state.isHead():
		r.out.send(l.to, &DigestQuery{Channel: l.ch, At: own})
	default:
		r.reportDiverged(l, fmt.Sprintf("its log up to %s/%d has digest %x, want %x", end.Epoch, end.Seq, end.Digest, own.Digest))
	}
}

// fetchMissing fetches the entries that this replica lost in a crash.
func (r *Replica) fetchMissing(l *downLink, marks []Mark, end Mark) {
	last := r.log.last()
	for _, m := range marks {
		switch {
		case m == last:
			l.state, l.at = linkFetching, end
			r.out.send(l.to, &FetchRequest{Channel: l.ch, From: last.Seq + 1})
			return
		case m.Seq == last.Seq && m.Epoch != last.Epoch:
			r.onFork(l, last, m)
			return
		}
	}
	r.reportDiverged(l, fmt.Sprintf("its log does not contain its predecessor's last entry %s/%d", last.Epoch, last.Seq))
}

// leaveOutdated makes this replica leave because another member has applied an entry that is not in
// this log. An applied entry was on the disk of every Serving member, so this disk has lost it and
// must have been restored from an older image.
func (r *Replica) leaveOutdated(l *downLink, applied Mark) {
	last := r.log.last()
	r.leave(fmt.Sprintf("%s has applied %s/%d, but this log ends at %s/%d: this disk was restored from an older image",
		l.to, applied.Epoch, applied.Seq, last.Epoch, last.Seq))
}

// onFork handles two logs with entries of different epochs at the same position. Only joiners
// truncate their logs, and the truncated entries are older than those that replace them. The log
// with the lower epoch is therefore on a disk that has lost the truncation.
func (r *Replica) onFork(l *downLink, own, theirs Mark) {
	if own.Epoch.Less(theirs.Epoch) {
		r.leave(fmt.Sprintf("this log has %s/%d where that of %s has %s/%d: this disk was restored from an older image",
			own.Epoch, own.Seq, l.to, theirs.Epoch, theirs.Seq))
		return
	}
	r.reportDiverged(l, fmt.Sprintf("its log has %s/%d where its predecessor's has %s/%d", theirs.Epoch, theirs.Seq, own.Epoch, own.Seq))
}

// reportDiverged reports a Serving successor if neither log is a prefix of the other. The protocol
// does not allow this, so the successor's disk has lost or altered data. It rejoins as a new
// incarnation.
func (r *Replica) reportDiverged(l *downLink, detail string) {
	l.state = linkStuck
	r.reports.set(chain.ReportDiverged, l.to, detail)
	r.report()
}

func (l *downLink) startStreaming(received, logEnd uint64) {
	l.state, l.endAtOpen = linkStreaming, logEnd
	l.received, l.receivedAtTick, l.next = received, received, received+1
}

// markAgreed records that this replica has everything that its successor has. It can now answer its
// predecessor's hello or, as head, order commands.
func (r *Replica) markAgreed() {
	r.agreed = true
	if h := r.heldHello; h != nil {
		r.heldHello = nil
		r.onHello(r.state.Config.Pred(r.cfg.Self), h)
	}
}

// onFetchRequest answers with entries from memory. What a predecessor lacks is not committed and
// therefore still in memory, unless the predecessor's disk was restored from an older image.
func (r *Replica) onFetchRequest(from chain.ReplicaID, m *FetchRequest) {
	if !r.checkStream(from, m.Channel) || m.From > r.log.last().Seq {
		return
	}
	if m.From <= r.log.base.Seq {
		r.out.send(from, &Reset{Channel: m.Channel}) // applied meanwhile: the predecessor has lost more than it knows
		return
	}
	r.out.send(from, &FetchReply{Channel: r.up.ch, Entries: r.log.batch(m.From, r.log.last().Seq, r.cfg.BatchBytes)})
}

func (r *Replica) onFetchReply(from chain.ReplicaID, m *FetchReply) {
	l := r.down
	if l == nil || from != l.to || l.state != linkFetching || m.Channel != l.ch {
		return
	}
	l.heard = r.now.Mono
	for _, e := range m.Entries {
		if r.log.last().Seq < l.at.Seq && r.log.follows(e) && e.Digest == r.log.last().Digest {
			if !r.appendEntry(e) {
				return
			}
		}
	}
	if r.log.last().Seq < l.at.Seq {
		r.out.send(l.to, &FetchRequest{Channel: l.ch, From: r.log.last().Seq + 1})
		return
	}
	if r.log.last() != l.at {
		r.reportDiverged(l, fmt.Sprintf("entries fetched up to %s/%d have a different digest", l.at.Epoch, l.at.Seq))
		return
	}
	l.startStreaming(l.at.Seq, r.log.last().Seq)
	r.markAgreed()
}

// onReset opens a new stream. The receiver has restarted or never knew the current one.
func (r *Replica) onReset(from chain.ReplicaID, m *Reset) {
	l := r.linkTo(from)
	if l == nil {
		return
	}
	if m.Accept == 0 && m.Stream > packNumber(r.state.Boot, uint32(r.streams)) {
		r.leave(fmt.Sprintf("%s knows stream %x of this replica, but this disk does not: it was restored from an older image",
			from, m.Stream))
		return
	}
	if l.state == linkHello {
		return
	}
	if m.Channel == l.ch || m.Stream == 0 && bootOf(l.ch.Accept) != bootOf(m.Accept) {
		r.openStream(l)
	}
}

// tickUp allows a gap to be reported again. While there is no stream, it asks the predecessor for a
// hello. After this replica restarts, the predecessor may have nothing to send and so would not
// notice.
func (r *Replica) tickUp() {
	r.up.gapReported = false
	if pred := r.state.Config.Pred(r.cfg.Self); r.up.ch.Accept == 0 && !pred.IsZero() {
		r.out.send(pred, &Reset{Channel{Epoch: r.state.Config.Epoch, Accept: packNumber(r.state.Boot, 0)}})
	}
}

// checkStream reports whether a message belongs to the stream opened by the latest hello. If not,
// it asks the sender for a new hello, because one of the two may have restarted.
func (r *Replica) checkStream(from chain.ReplicaID, ch Channel) bool {
	if from == r.up.from && ch == r.up.ch {
		return true
	}
	if from == r.state.Config.Pred(r.cfg.Self) {
		r.out.send(from, &Reset{Channel: ch})
	}
	return false
}

func (r *Replica) linkTo(id chain.ReplicaID) *downLink {
	switch {
	case r.down != nil && r.down.to == id:
		return r.down
	case r.join != nil && r.join.to == id:
		return r.join
	}
	return nil
}
