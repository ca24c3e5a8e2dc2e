package index

import (
	"fmt"

	"catena/chain"
)

// This file decides which replica leaves if a digest cannot be reproduced. The first follower
// receives entries from the head itself, so either may be wrong. It asks all followers downstream.
// If none agrees with the head, the head leaves. A later follower receives entries that its
// predecessor has reproduced, so another follower already agrees with the head, and this replica
// leaves.

// mismatch is a digest of the head that a follower could not reproduce.
type mismatch struct {
	at Mark
	// own is set if this replica found the mismatch. Otherwise it only forwards the query.
	own bool
}

// onDigestMismatch handles a digest that does not match this replica's log.
func (r *Replica) onDigestMismatch(at Mark) {
	if r.state.isJoiner() || r.state.Config.Position(r.cfg.Self) != 1 {
		r.leaveDiverged(at)
		return
	}
	if r.mismatch != nil && r.mismatch.own {
		return
	}
	r.mismatch = &mismatch{at: at, own: true}
	if r.state.isTail() {
		r.resolveMismatch(at, false)
		return
	}
	r.queryDownstream()
}

func (r *Replica) leaveDiverged(at Mark) {
	r.leave(fmt.Sprintf("cannot reproduce digest %x of the log up to %s/%d", at.Digest, at.Epoch, at.Seq))
}

// leave reports this replica as diverged and stops it. It rejoins as a new incarnation.
func (r *Replica) leave(detail string) {
	r.reports.set(chain.ReportDiverged, r.cfg.Self, detail)
	r.report()
	r.stop(detail)
}

// resolveMismatch decides who leaves, once it is known whether any other follower agrees with the
// head.
func (r *Replica) resolveMismatch(at Mark, agrees bool) {
	if agrees {
		r.leaveDiverged(at)
		return
	}
	detail := fmt.Sprintf("no follower reproduces its digest %x of the log up to %s/%d", at.Digest, at.Epoch, at.Seq)
	r.reports.set(chain.ReportDiverged, r.state.Config.Head(), detail)
	r.report()
}

func (r *Replica) queryDownstream() {
	if l := r.down; l != nil && l.state == linkStreaming && r.mismatch != nil {
		r.out.send(l.to, &DigestQuery{Channel: l.ch, At: r.mismatch.at})
	}
}

// tickMismatch repeats the question to the followers downstream.
func (r *Replica) tickMismatch() {
	if r.reports.standing.Kind == 0 {
		r.queryDownstream()
	}
}

// onDigestQuery answers once this log reaches the position in question. Entries in the log carried
// the head's digest, which was compared when they were appended.
func (r *Replica) onDigestQuery(from chain.ReplicaID, m *DigestQuery) {
	if !r.checkStream(from, m.Channel) {
		return
	}
	own, ok := r.log.mark(m.At.Seq)
	if !ok {
		return
	}
	switch {
	case r.state.Config.Position(r.cfg.Self) == 1:
		if own.Digest != m.At.Digest {
			r.onDigestMismatch(m.At)
		}
	case own.Digest == m.At.Digest:
		r.sendDigestReply(m.At, true)
	case r.state.isTail():
		r.sendDigestReply(m.At, false)
	default:
		r.mismatch = &mismatch{at: m.At}
		r.queryDownstream()
	}
}

func (r *Replica) sendDigestReply(at Mark, agrees bool) {
	r.mismatch = nil
	r.out.send(r.up.from, &DigestReply{Channel: r.up.ch, At: at, Agrees: agrees})
}

func (r *Replica) onDigestReply(from chain.ReplicaID, m *DigestReply) {
	l := r.down
	if l == nil || from != l.to || m.Channel != l.ch || r.mismatch == nil || r.mismatch.at != m.At {
		return
	}
	if r.mismatch.own {
		r.resolveMismatch(m.At, m.Agrees)
		return
	}
	r.sendDigestReply(m.At, m.Agrees)
}
