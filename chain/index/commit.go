package index

import (
	"fmt"

	"catena/chain"
)

// tailCommit commits entries at the tail. An entry is committed once it is on the tail's own disk,
// on every disk upstream (as reported on the current stream) and on the disk of a joiner on the
// commit path. Below MinAck, only a sole copy commits.
func (r *Replica) tailCommit() {
	if !r.state.isTail() {
		return
	}
	if r.probe > r.confirmed {
		r.confirmed = r.probe
		r.ackDue = true
		r.requests.releaseWaiters(&r.out, r.confirmed, r.applied.Seq)
	}
	if !r.state.mayCommit() {
		return
	}
	n := r.durablePrefix()
	if !r.state.CommitPath.IsZero() {
		if r.join == nil || r.join.to != r.state.CommitPath {
			return
		}
		n = min(n, r.join.durable)
	}
	r.commitTo(n)
}

// commitTo applies all entries up to n, which are known to be committed, and answers the requests
// that waited for them. The rows never get ahead of the log on this disk. On a Serving replica,
// this follows from the durable prefix; a joiner has to wait.
func (r *Replica) commitTo(n uint64) {
	n = min(n, r.durable)
	if n <= r.applied.Seq || r.state.Installing && r.feature < chain.FeatureRepair {
		return
	}
	r.positionRows()
	for r.applied.Seq < n {
		rec := r.log.at(r.applied.Seq + 1)
		r.applied = rec.applied()
		r.out.emit(Apply{Entry: rec.e, After: r.applied})
	}
	if !r.state.Installing {
		r.machine.Commit(n)
	}
	r.requests.answerProposals(&r.out, r.applied.Seq)
	r.requests.releaseWaiters(&r.out, r.confirmed, r.applied.Seq)
	r.trim()
	r.ackDue = true
}

// trim drops applied entries that are unlikely to be requested.
func (r *Replica) trim() {
	entries, bytes := r.cfg.RetainEntries, r.cfg.RetainBytes
	keep := r.applied.Seq
	if l := r.join; l != nil && (l.state == linkStreaming || l.state == linkOffering || l.state == linkResuming) {
		if have := int(r.log.last().Seq - r.log.base.Seq); have <= r.cfg.JoinEntries && r.log.bytes <= r.cfg.JoinBytes {
			keep = min(keep, l.trimLimit())
		}
	}
	for keep > r.log.base.Seq {
		n := len(r.log.recs)
		if n <= entries && r.log.bytes <= bytes {
			return
		}
		over := max(n-entries, 1)
		r.log.trim(min(keep, r.log.base.Seq+uint64(over)))
	}
}

// sendAck reports this replica's progress to its predecessor or, from a joiner, to its source.
func (r *Replica) sendAck() {
	gap := r.ackGap
	r.ackDue, r.ackGap = false, false
	if r.up.ch.Accept == 0 {
		return
	}
	r.up.acked = r.log.last().Seq
	a := &Ack{
		Channel: r.up.ch, Received: r.log.last().Seq, Durable: r.durable,
		Committed: r.applied.Seq, Confirmed: r.confirmed, Free: r.leastFree(), Gap: gap,
	}
	if r.state.isJoiner() {
		a.WallMs = r.now.WallMs
		a.HasBase, a.Installing, a.Paused = r.up.resumed, r.state.Installing, r.paused
		a.Complete = r.isComplete() && r.install.truncated == 0
	}
	r.out.send(r.up.from, a)
}

// onAck learns from downstream what is committed and confirmed.
func (r *Replica) onAck(from chain.ReplicaID, m *Ack) {
	l := r.linkTo(from)
	if l == nil || m.Channel != l.ch || l.state == linkHello {
		return
	}
	l.heard = r.now.Mono
	l.free = m.Free
	if l.joiner {
		l.onJoinerAck(m, r.log.last().Seq)
		return
	}
	if l.state != linkStreaming {
		return
	}
	l.progress(m)
	l.committed = max(l.committed, m.Committed)
	if m.Committed > r.log.last().Seq {
		// The tail never commits entries that were not in this log, so one of the two replicas is
		// wrong and nothing is applied. Entries that this disk lost and that were fetched again are
		// not reported: they are in the log, and are applied later.
		r.reportDiverged(l, fmt.Sprintf("acknowledged %d as committed, but its predecessor's log ends at %d", m.Committed, r.log.last().Seq))
		return
	}
	r.commitTo(m.Committed)
	if m.Confirmed > r.confirmed {
		r.confirmed = m.Confirmed
		r.ackDue = true
		r.requests.releaseWaiters(&r.out, r.confirmed, r.applied.Seq)
	}
}

// progress updates what is in flight. Entries are resent only once for a gap. Every entry in flight
// behind the gap reports it again, and each report would cause all of them to be resent.
func (l *downLink) progress(m *Ack) {
	if m.Received > l.received {
		l.received = m.Received
		l.stalled, l.resent = false, false
	}
	if m.Gap && m.Received == l.received && !l.resent {
		l.next, l.resent = l.received+1, true
	}
	l.next = max(l.next, l.received+1)
}

// leastFree returns the least free space from this replica to the tail, including a joiner.
func (r *Replica) leastFree() int64 {
	free := r.free
	for _, l := range []*downLink{r.down, r.join} {
		if l != nil {
			free = min(free, l.free)
		}
	}
	return free
}
