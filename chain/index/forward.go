package index

import (
	"fmt"

	"catena/chain"
)

// unknownFree is the free space of a replica that has not reported it yet.
const unknownFree = int64(1) << 62

// upLink is the stream on which this replica receives entries.
type upLink struct {
	from chain.ReplicaID
	ch   Channel
	// durable is the position up to which every replica upstream has the log on disk. It is reset
	// with each stream.
	durable uint64
	// resumed is set on a joiner once its whole log matches the source's.
	resumed bool
	// acked is the end of the log as last acknowledged.
	acked uint64
	// gapReported is set after a gap was reported, until the next tick or entry. Each further
	// report would cause all entries to be resent.
	gapReported bool
	// deferredTime is the time of the latest entry that was too far ahead of the clock.
	deferredTime int64
}

type linkState uint8

const (
	linkHello     linkState = iota // a hello was sent; no welcome yet
	linkFetching                   // the successor has entries that this replica lost
	linkSearching                  // the joiner's log is compared with entries on the disk
	linkResuming                   // the joiner was told where the logs match
	linkOffering                   // the joiner was offered a snapshot
	linkStuck                      // the receiver cannot continue and was reported
	linkStreaming                  // entries flow
)

// downLink is a stream on which this replica sends: to its successor, or to a joiner.
type downLink struct {
	to     chain.ReplicaID
	joiner bool
	ch     Channel
	state  linkState
	// received, durable and complete are the receiver's latest report on this stream. durable and
	// complete are set only for a joiner whose log matches this one. Invariant, once entries flow:
	// received < next.
	received, durable uint64
	complete          bool
	// committed is the position up to which the receiver has reported entries as committed.
	committed uint64
	// endAtOpen is the end of this log when the stream was opened. Entries that were committed
	// without the receiver's knowledge are at or before it.
	endAtOpen uint64
	// free is the least free space from the receiver to the tail in bytes, as last reported.
	free int64
	// wallMs is the receiver's wall clock in its latest message, or 0. skewMs is how far it was ahead then.
	wallMs, skewMs int64
	// next is the first unsent entry. Entries between received and next are in flight.
	next uint64
	// The values in the latest Append, to detect changes.
	sentDurable, sentProbe, sentCommitted uint64
	// at is where the logs match (linkResuming), or the end of the entries to fetch (linkFetching).
	at Mark
	// receivedAtTick is the value of received at the last tick. If there was no progress since,
	// entries are lost or slow, and stalled is set: only one batch is sent at a time until there is
	// progress.
	receivedAtTick uint64
	stalled        bool
	// resent is set if entries were resent for a gap since the last tick or progress.
	resent bool
	// pages is the source's state for sending a snapshot.
	pages   pages
	backlog backlog
	// heard is when the receiver was last heard from or, for a joiner, when awaitingAcks was set.
	heard        chain.Instant
	awaitingAcks bool
}

// appendEntry adds the next entry to the log and persists it.
func (r *Replica) appendEntry(e *Entry) bool {
	if !r.state.Installing {
		if err := r.machine.Append(e); err != nil {
			r.stop(fmt.Sprintf("entry %s/%d: %v", e.Epoch, e.Seq, err))
			return false
		}
	}
	r.log.append(e)
	r.up.gapReported = false
	r.out.emit(PersistEntry{Token: r.writes.add(writeEntry, e.Seq), Entry: e})
	return true
}

// onAppend accepts entries of the current stream, in order and without gaps.
func (r *Replica) onAppend(from chain.ReplicaID, m *Append) {
	if !r.checkStream(from, m.Channel) {
		return
	}
	if r.state.isJoiner() && !r.up.resumed {
		return
	}
	if r.state.isJoiner() {
		r.sourceCommitted = max(r.sourceCommitted, m.Committed)
	}
	for _, e := range m.Entries {
		if !r.accept(e) {
			break
		}
	}
	if r.stopped != "" {
		return
	}
	r.up.durable = max(r.up.durable, m.Durable)
	if !r.state.isHead() {
		r.probe = max(r.probe, m.Probe)
	}
	if r.log.last().Seq < m.Sent {
		r.reportGap()
	}
	if m.Poll || r.log.last().Seq >= r.up.acked+uint64(r.cfg.Window/4)+1 {
		r.ackDue = true
	}
}

// accept appends an entry if it is the next one. It returns false to end the batch.
func (r *Replica) accept(e *Entry) bool {
	last := r.log.last()
	switch {
	case e.Seq <= last.Seq:
		return true // sent again
	case !r.log.follows(e):
		r.reportGap()
		return false
	case e.Digest != last.Digest:
		r.onDigestMismatch(Mark{Epoch: last.Epoch, Seq: last.Seq, Digest: e.Digest})
		return false
	case r.tooFarAhead(e):
		return false
	case r.waitsForPages(e):
		return false
	}
	return r.appendEntry(e)
}

// reportGap asks the sender to resend the entries after the end of this log.
func (r *Replica) reportGap() {
	if !r.up.gapReported {
		r.up.gapReported, r.ackDue, r.ackGap = true, true, true
	}
}

// durablePrefix returns the position up to which this replica and all before it have the log on
// disk.
func (r *Replica) durablePrefix() uint64 {
	if r.state.isHead() {
		return r.durable
	}
	return min(r.durable, r.up.durable)
}

// pump sends new entries as far as the window allows, together with the durable prefix and the
// probe. Without new entries, it sends those alone if they have changed.
func (r *Replica) pump(l *downLink) {
	if l == nil || l.state != linkStreaming {
		return
	}
	if l.next <= r.log.base.Seq && !r.skipTrimmed(l) {
		return
	}
	window := uint64(r.cfg.Window)
	if l.stalled && l.next > l.received+1 {
		window = 0 // the one batch is on its way
	}
	for last := r.sendable(l); l.next <= last && l.next-l.received <= window; {
		batch := l.nextBatch(&r.out, &r.log, min(last, l.received+window), r.cfg.BatchBytes)
		if batch == nil {
			break
		}
		l.next += uint64(len(batch))
		r.sendAppend(l, batch, false)
		if l.stalled {
			break
		}
	}
	if r.hasUpdate(l) {
		r.sendAppend(l, nil, false)
	}
}

// sendable returns the last position that may be sent on a link. A successor receives entries while
// they are still being synced here. A joiner receives only what is on this disk. Otherwise this
// replica could lose in a crash what the joiner has, and the joiner could be promoted before it
// truncates its log. Two Serving logs would then differ permanently.
func (r *Replica) sendable(l *downLink) uint64 {
	if l.joiner {
		return min(r.durable, l.joinerLimit(r.cfg.Window, r.applied.Seq))
	}
	return r.log.last().Seq
}

// skipTrimmed handles a receiver whose next entry is no longer in memory. A successor already has
// it, since it is committed; only its ack was lost. A joiner gets it from the disk, or else
// gets a new stream and, on it, a snapshot.
func (r *Replica) skipTrimmed(l *downLink) bool {
	if l.joiner {
		if !r.cfg.ReadsEntries {
			r.openStream(l)
		}
		return r.cfg.ReadsEntries
	}
	l.received = max(l.received, r.log.base.Seq)
	l.next = r.log.base.Seq + 1
	return true
}

// hasUpdate reports whether an empty Append is worth sending. While the head waits for one probe,
// further ones are batched.
func (r *Replica) hasUpdate(l *downLink) bool {
	if l.joiner {
		return r.applied.Seq > l.sentCommitted
	}
	if r.durablePrefix() > l.sentDurable {
		return true
	}
	return r.probe > l.sentProbe && (!r.state.isHead() || l.sentProbe <= r.confirmed)
}

func (r *Replica) sendAppend(l *downLink, batch []*Entry, poll bool) {
	l.sentDurable, l.sentProbe, l.sentCommitted = r.durablePrefix(), r.probe, r.applied.Seq
	r.probeSent = max(r.probeSent, l.sentProbe)
	m := &Append{
		Channel: l.ch, Entries: batch, Durable: l.sentDurable,
		Committed: l.sentCommitted, Probe: l.sentProbe, Poll: poll,
	}
	if poll && l.stalled {
		m.Sent = l.next - 1
	}
	r.out.send(l.to, m)
}

// tickLink resends lost messages. Entries are resent only when the receiver reports a gap, which the poll
// makes it do. On a slow link, copies would queue behind their originals and make it slower.
func (r *Replica) tickLink(l *downLink) {
	if l == nil {
		return
	}
	awaitingAcks := r.awaitingAcks(l)
	if l.joiner && awaitingAcks && !l.awaitingAcks {
		l.heard = r.now.Mono // the joiner's silence counts from here
	}
	l.awaitingAcks = awaitingAcks
	switch l.state {
	case linkHello:
		r.out.send(l.to, &Hello{Config: r.state.Config, Stream: l.ch.Stream})
	case linkFetching:
		r.out.send(l.to, &FetchRequest{Channel: l.ch, From: r.log.last().Seq + 1})
	case linkResuming:
		r.out.send(l.to, &Resume{Channel: l.ch, At: l.at})
	case linkOffering:
		r.out.send(l.to, &Offer{Channel: l.ch})
	case linkStreaming:
		if l.received == l.receivedAtTick && l.next > l.received+1 {
			l.stalled = true
		}
		l.receivedAtTick, l.resent = l.received, false
		if awaitingAcks || r.lease.isWithheld(r.now.Mono, r.cfg.UnreachableAfter/4) { // or the successor would report this replica as silent
			r.sendAppend(l, nil, awaitingAcks)
		}
	}
}

// awaitingAcks reports whether the receiver still has to acknowledge something.
func (r *Replica) awaitingAcks(l *downLink) bool {
	switch {
	case l.state == linkStuck || l.state == linkSearching:
		return false
	case l.state != linkStreaming:
		return true
	case l.free <= 0:
		// Creates are refused while the receiver is full, so it is polled until it has space. On a
		// quiet chain, nothing else would trigger an update.
		return true
	case l.joiner:
		return l.durable < r.durable || !l.complete || r.wouldDefer(l)
	}
	// A restarted receiver must commit again what is committed here. For that it needs the durable
	// prefix on its new stream, and the message that carries it may be lost.
	return l.received < r.log.last().Seq || r.applied.Seq < r.log.last().Seq || l.committed < r.applied.Seq || r.confirmed < r.probe
}
