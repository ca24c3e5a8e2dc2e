package index

import "catena/chain"

// proposal is a command that was ordered as an entry. It is answered once the entry commits.
type proposal struct {
	id     uint64
	seq    uint64
	answer Answer
}

// waiter is an answer that orders no entry. The head has no lease and may have been replaced
// without noticing. The answer therefore waits until the tail has acknowledged, in this epoch, a
// probe that was sent after the evaluation, and until the entry that it depends on is committed.
type waiter struct {
	id        uint64
	answer    Answer
	dependsOn uint64
	probe     uint64
}

// requests holds the commands and barriers that the head has accepted and not yet answered.
//
// Invariant: each gets exactly one reply, and leaves with it. proposed is in the order of the log.
type requests struct {
	proposed []proposal
	waiters  []waiter
}

// refuseFunc replies to a request with a refusal.
type refuseFunc func(id uint64, kind chain.RefusalKind, detail string)

// propose evaluates a command against the head's latest state.
func (r *Replica) propose(p *Propose) {
	if kind, ok := r.mayOrder(); !ok {
		r.refuse(p.ID, kind, "")
		return
	}
	last := r.log.last()
	v := r.machine.Evaluate(p.Command, p.ReadSet, r.nextPosition())
	if v.NotReady {
		r.refuse(p.ID, chain.RefusedNotReady, "the clock of the successor is not known yet")
		return
	}
	if v.Entry == nil {
		r.awaitConfirmation(p.ID, v.Answer, v.DependsOn)
		return
	}
	// An answer without an entry needs no space, like that to a repeated command whose entry was ordered before.
	if c, ok := p.Command.(interface{ Creates() bool }); ok && r.leastFree() <= 0 && c.Creates() {
		r.refuse(p.ID, chain.RefusedFull, "")
		return
	}
	e := v.Entry
	e.Epoch, e.Seq = r.state.Config.Epoch, last.Seq+1
	e.PrevEpoch, e.PrevSeq, e.Digest = last.Epoch, last.Seq, last.Digest
	r.requests.proposed = append(r.requests.proposed, proposal{id: p.ID, seq: e.Seq, answer: v.Answer})
	r.appendEntry(e)
}

// nextPosition returns the position of an entry that is created now. It uses the successor's reading and not the skew at that
// time, because this replica's clock may have jumped since.
func (r *Replica) nextPosition() Position {
	at := Position{Epoch: r.state.Config.Epoch, Seq: r.log.last().Seq + 1, WallMs: r.now.WallMs, IsFull: r.leastFree() <= 0}
	at.Spare = SpareOf(r.leastFree(), r.headroom)
	switch {
	case r.state.isTail():
	case r.down == nil || r.down.wallMs == 0:
		at.SkewUnknown = true
	default:
		at.SkewMs = r.down.wallMs - at.WallMs
	}
	return at
}

// mayOrder reports whether this replica accepts commands now, and if not, why.
func (r *Replica) mayOrder() (chain.RefusalKind, bool) {
	switch {
	case !r.state.hasConfig():
		return chain.RefusedNotReady, false
	case !r.state.isHead():
		return chain.RefusedNotHead, false
	case r.phase != phaseActive || !r.agreed:
		return chain.RefusedNotReady, false
	case !r.state.writable():
		return chain.RefusedBelowMinAck, false
	case r.windowFull():
		return chain.RefusedBusy, false
	}
	return 0, true
}

func (r *Replica) windowFull() bool {
	pending := r.log.last().Seq - r.applied.Seq
	return pending >= uint64(r.cfg.Window) || len(r.requests.waiters) >= 4*r.cfg.Window ||
		pending > 0 && r.log.bytes > r.cfg.WindowBytes && r.log.size(r.applied.Seq+1) >= r.cfg.WindowBytes
}

// awaitConfirmation queues an answer that orders no entry until the tail has confirmed the head.
func (r *Replica) awaitConfirmation(id uint64, answer Answer, dependsOn uint64) {
	if kind, ok := r.mayOrder(); !ok {
		r.refuse(id, kind, "")
		return
	}
	if r.probeSent >= r.probe {
		r.probe = r.probes.next(r.state.Boot)
	}
	if r.state.isTail() {
		r.confirmed = r.probe // the only member confirms itself
	}
	r.requests.waiters = append(r.requests.waiters, waiter{id: id, answer: answer, dependsOn: dependsOn, probe: r.probe})
	r.requests.releaseWaiters(&r.out, r.confirmed, r.applied.Seq)
}

// releaseWaiters sends the answers that are committed and confirmed.
func (q *requests) releaseWaiters(out *outbox, confirmed, applied uint64) {
	if len(q.waiters) == 0 {
		return
	}
	rest := q.waiters[:0]
	for _, w := range q.waiters {
		if w.probe <= confirmed && w.dependsOn <= applied {
			out.emit(Reply{ID: w.id, Answer: w.answer})
		} else {
			rest = append(rest, w)
		}
	}
	clear(q.waiters[len(rest):])
	q.waiters = rest
}

// answerProposals answers the proposals whose entries are applied.
func (q *requests) answerProposals(out *outbox, applied uint64) {
	n := 0
	for n < len(q.proposed) && q.proposed[n].seq <= applied {
		out.emit(Reply{ID: q.proposed[n].id, Answer: q.proposed[n].answer})
		n++
	}
	if n > 0 {
		rest := copy(q.proposed, q.proposed[n:])
		clear(q.proposed[rest:])
		q.proposed = q.proposed[:rest]
	}
}

// failProposals fails all requests. The outcome of ordered ones is unknown, because another head
// may still commit their entries.
func (q *requests) failProposals(refuse refuseFunc, kind chain.RefusalKind, detail string) {
	for _, p := range q.proposed {
		refuse(p.id, chain.RefusedUnknown, detail)
	}
	q.proposed = nil
	q.failWaiters(refuse, kind)
}

// failWaiters fails the requests that ordered no entry and therefore had no effect.
func (q *requests) failWaiters(refuse refuseFunc, kind chain.RefusalKind) {
	for _, w := range q.waiters {
		refuse(w.id, kind, "")
	}
	q.waiters = nil
}

func (r *Replica) refuse(id uint64, kind chain.RefusalKind, detail string) {
	r.out.emit(Reply{ID: id, Err: &chain.Refusal{
		Kind: kind, Chain: r.cfg.Chain, Newest: r.state.Config.Clone(), Detail: detail,
	}})
}
