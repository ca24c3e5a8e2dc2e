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
	r.proposed = append(r.proposed, proposal{id: p.ID, seq: e.Seq, answer: v.Answer})
	r.appendEntry(e)
}

// nextPosition returns the position of an entry that is created now. It uses the successor's reading and not the skew at that
// time, because this replica's clock may have jumped since.
func (r *Replica) nextPosition() Position {
	at := Position{Epoch: r.state.Config.Epoch, Seq: r.log.last().Seq + 1, WallMs: r.now.WallMs, IsFull: r.leastFree() <= 0}
	at.Spare = SpareOf(r.leastFree(), r.headroom)
	switch {
	case r.isTail():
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
	case !r.hasConfig():
		return chain.RefusedNotReady, false
	case !r.isHead():
		return chain.RefusedNotHead, false
	case r.phase != phaseActive || !r.agreed:
		return chain.RefusedNotReady, false
	case !r.writable():
		return chain.RefusedBelowMinAck, false
	case r.windowFull():
		return chain.RefusedBusy, false
	}
	return 0, true
}

func (r *Replica) windowFull() bool {
	pending := r.log.last().Seq - r.applied.Seq
	return pending >= uint64(r.cfg.Window) || len(r.waiters) >= 4*r.cfg.Window ||
		pending > 0 && r.log.bytes > r.cfg.WindowBytes && r.log.size(r.applied.Seq+1) >= r.cfg.WindowBytes
}

// awaitConfirmation queues an answer that orders no entry until the tail has confirmed the head.
func (r *Replica) awaitConfirmation(id uint64, answer Answer, dependsOn uint64) {
	if kind, ok := r.mayOrder(); !ok {
		r.refuse(id, kind, "")
		return
	}
	if r.probeSent >= r.probe {
		r.probes++
		r.probe = packNumber(r.state.Boot, r.probes)
	}
	if r.isTail() {
		r.confirmed = r.probe // the only member confirms itself
	}
	r.waiters = append(r.waiters, waiter{id: id, answer: answer, dependsOn: dependsOn, probe: r.probe})
	r.releaseWaiters()
}

// releaseWaiters sends the answers that are committed and confirmed.
func (r *Replica) releaseWaiters() {
	if len(r.waiters) == 0 {
		return
	}
	rest := r.waiters[:0]
	for _, w := range r.waiters {
		if w.probe <= r.confirmed && w.dependsOn <= r.applied.Seq {
			r.emit(Reply{ID: w.id, Answer: w.answer})
		} else {
			rest = append(rest, w)
		}
	}
	clear(r.waiters[len(rest):])
	r.waiters = rest
}

// answerProposals answers the proposals whose entries are applied.
func (r *Replica) answerProposals() {
	n := 0
	for n < len(r.proposed) && r.proposed[n].seq <= r.applied.Seq {
		r.emit(Reply{ID: r.proposed[n].id, Answer: r.proposed[n].answer})
		n++
	}
	if n > 0 {
		rest := copy(r.proposed, r.proposed[n:])
		clear(r.proposed[rest:])
		r.proposed = r.proposed[:rest]
	}
}

// failProposals fails all requests. The outcome of ordered ones is unknown, because another head
// may still commit their entries.
func (r *Replica) failProposals(kind chain.RefusalKind, detail string) {
	for _, p := range r.proposed {
		r.refuse(p.id, chain.RefusedUnknown, detail)
	}
	r.proposed = nil
	r.failWaiters(kind)
}

// failWaiters fails the requests that ordered no entry and therefore had no effect.
func (r *Replica) failWaiters(kind chain.RefusalKind) {
	for _, w := range r.waiters {
		r.refuse(w.id, kind, "")
	}
	r.waiters = nil
}

func (r *Replica) refuse(id uint64, kind chain.RefusalKind, detail string) {
	r.emit(Reply{ID: id, Err: &chain.Refusal{
		Kind: kind, Chain: r.cfg.Chain, Newest: r.state.Config.Clone(), Detail: detail,
	}})
}
