package data

import "catena/chain"

// onClone handles a caller's request for a clone, at the head. The head creates the clone first and
// forwards the request only if it has the old chunk.
func (r *Replica) onClone(ev Clone) {
	ref := r.refuseNew(&ev.Epoch)
	switch {
	case ref != nil:
	case ev.Header.validate() != "":
		ref = r.refusal(chain.RefusedInvalid, "%s", ev.Header.validate())
	case uint64(ev.Offset)+uint64(ev.Header.Size) > chain.MaxChunk || ev.Header.ID == ev.Old:
		ref = r.refusal(chain.RefusedInvalid, "clone beyond the largest chunk, or onto itself")
	case r.inUse(ev.Header.ID):
		ref = r.refusal(chain.RefusedInvalid, "chunk %s is being written", ev.Header.ID)
	case r.tooManyRequests():
		ref = r.refusal(chain.RefusedBusy, "%d operations are in flight", r.ops.len())
	case r.links.leastFree() <= -ev.Kept:
		ref = r.refusal(chain.RefusedFull, "a member of the chain has no space for creates")
	}
	if ref != nil {
		r.out.reply(ev.ID, ref)
		return
	}
	o := r.newOp(opClone, 0, ev.Header)
	o.old, o.from = ev.Old, ev.Offset
	o.req = request{id: ev.ID, set: true}
	r.removals.beginClone(o.old)
	r.makeClone(o)
}

func (r *Replica) handleClone(m MsgClone) {
	if m.Op == 0 || r.ops.fromUp(m.Op) != nil {
		return
	}
	if m.Header.validate() != "" || r.inUse(m.Header.ID) {
		r.links.send(r.links.up, nil, MsgFailed{Op: m.Op, Kind: chain.RefusedInvalid, Detail: "the chunk is being written"})
		return
	}
	o := r.newOp(opClone, m.Op, m.Header)
	o.old, o.from = m.Old, m.Offset
	if r.role.isJoiner() && !r.join.isCompared(o.old) {
		// This joiner does not know yet whether its copy of the old chunk equals the source's. The
		// source sends the clone's bytes as part of the backlog instead.
		r.fail(o, chain.RefusedGone, "the old chunk has not been compared with the source's yet", notifyUp)
		return
	}
	r.startDownstream(o, MsgClone{Op: o.n, Header: o.hdr, Old: o.old, Offset: o.from})
	r.makeClone(o)
}

func (r *Replica) makeClone(o *op) {
	o.committed = true
	token := r.disk.newToken(wait{kind: waitOp, op: o.n})
	r.out.emit(MakeClone{Token: token, Header: o.hdr, Old: o.old, Offset: o.from})
	s := sealingChunk{chunk: Chunk{Header: o.hdr}, op: o.n, awaitingCloned: true}
	if o.up == 0 {
		s.old = o.old
	}
	r.sealing[token] = s
}

func (r *Replica) onCloned(ev Cloned) {
	s, ok := r.sealing[ev.Token]
	if !ok {
		r.copier.onCloned(ev)
		return
	}
	if !s.awaitingCloned {
		return
	}
	if s.old != (chain.ChunkID{}) {
		r.removals.endClone(s.old)
	}
	if ev.Err == nil {
		r.cloneAccepted(ev.Token, s)
	} else {
		delete(r.sealing, ev.Token)
		r.disk.cancel(ev.Token)
		if o := r.ops.get(s.op); o != nil {
			r.cloneRefused(o, refusalKind(ev.Err), ev.Err.Error())
		}
	}
	r.startWaitingRemovals()
}

// cloneAccepted continues an operation whose clone the store has created. The clone may already be
// durable.
func (r *Replica) cloneAccepted(token uint64, s sealingChunk) {
	s.awaitingCloned = false
	r.sealing[token] = s
	if o := r.ops.get(s.op); o != nil && o.up == 0 {
		r.startDownstream(o, MsgClone{Op: o.n, Header: o.hdr, Old: o.old, Offset: o.from})
	}
	if s.durable {
		r.opSynced(wait{token: token, op: s.op})
	}
}

// cloneRefused handles a clone that the store refused.
func (r *Replica) cloneRefused(o *op, kind chain.RefusalKind, detail string) {
	o.committed = false
	switch {
	case kind != chain.RefusedGone:
		r.fail(o, kind, detail, notifyBoth)
	case o.up == 0 && r.mayLack(o.old):
		r.fail(o, chain.RefusedNotReady, "the head may lack the old chunk", notifyBoth)
	case o.up == 0:
		// Only the head of the current epoch can tell that a chunk does not exist, so the rest of
		// the chain has to confirm that this is the head.
		r.ops.turnIntoProbe(o)
		o.confirmGone = true
		r.startProbe(o)
	case r.role.isJoiner():
		r.fail(o, kind, detail, notifyUp)
	default:
		// The head has the old chunk, so this replica should have it too. Either its copy was
		// damaged, or the chunk was never acknowledged. Copy it from the predecessor.
		r.copier.repairForClone(o)
	}
}

// onProbe confirms to a caller that this is the head of the current epoch.
func (r *Replica) onProbe(ev Probe) {
	ref := r.refuseNew(&ev.Epoch)
	if ref == nil && r.tooManyRequests() {
		ref = r.refusal(chain.RefusedBusy, "%d operations are in flight", r.ops.len())
	}
	if ref != nil {
		r.out.reply(ev.ID, ref)
		return
	}
	o := r.newOp(opProbe, 0, Header{})
	o.req = request{id: ev.ID, set: true}
	r.startProbe(o)
}

func (r *Replica) handleProbe(m MsgProbe) {
	if m.Op != 0 && r.ops.fromUp(m.Op) == nil {
		r.startProbe(r.newOp(opProbe, m.Op, Header{}))
	}
}

// startProbe asks the Serving replicas after this one to confirm the epoch. It skips joiners.
func (r *Replica) startProbe(o *op) {
	o.synced = true
	if r.role.isTail() {
		r.finish(o)
		return
	}
	r.startDownstream(o, MsgProbe{Op: o.n})
}
