package data

import "catena/chain"

// This file sends operations down the chain and handles the responses.

// startDownstream sends the first message of an operation to the next replica. A tail sends it to a
// joiner only after MsgFeed and, if the joiner is not on the commit path, only while it keeps up.
// What the joiner misses goes to the backlog.
func (r *Replica) startDownstream(o *op, body Body) {
	if r.links.down == nil {
		return
	}
	if r.role.isTail() {
		isAdmitted := r.streamer.admit(o)
		if !isAdmitted {
			return
		}
	}
	o.forwarded = true
	r.links.send(r.links.down, o, body)
}

// forward sends a subsequent message of an operation that the next replica knows.
func (r *Replica) forward(o *op, body Body) {
	if o.forwarded && r.role.isTail() && !r.links.ackNeedsNext() && r.links.down.outstanding() > r.cfg.ReplicaInflight {
		r.streamer.withdraw(o)
	}
	if o.forwarded {
		r.links.send(r.links.down, o, body)
	}
}

func (r *Replica) handleDone(n uint64) {
	if r.role.isTail() {
		r.streamer.confirmOp(n)
	}
	if o := r.ops.get(n); o != nil && o.forwarded {
		o.downDone, o.progressAt = true, r.out.now
		r.checkDone(o)
	}
}

func (r *Replica) handleFailed(m MsgFailed) {
	o := r.ops.get(m.Op)
	if r.role.isTail() {
		r.joinerFailed(m, o)
		return
	}
	if o != nil {
		r.fail(o, m.Kind, m.Detail, notifyBoth)
	}
}

// handleStreamStart ends a joiner's operations, because its source starts or resumes a stream.
func (r *Replica) handleStreamStart(m MsgFeed) {
	if !r.role.isJoiner() {
		return
	}
	// Everything before the stream is in its backlog or invalid.
	for _, o := range r.ops.inOrder() {
		r.fail(o, chain.RefusedUnknown, "the source started a new feed", notifyNone)
	}
	r.join.enterStream(m)
}

// handleBacklog handles chunks that were not sent as operations, and removals that did not reach
// this replica.
func (r *Replica) handleBacklog(m MsgBacklog) {
	if !r.role.isJoiner() {
		return
	}
	if len(m.Removed) > 0 {
		for _, id := range m.Removed {
			r.stopWriting(id)
		}
		r.persistRemove(wait{kind: waitBacklog, ids: m.Removed})
	}
	for _, c := range m.Copy {
		r.copier.add(c).backlog = true
	}
	r.copier.start()
}

// joinerFailed handles an operation that the joiner gave up. Its chunk goes to the backlog, unless
// the operation itself can still fail without effect.
func (r *Replica) joinerFailed(m MsgFailed, o *op) {
	if !r.streamer.hasStream() {
		return
	}
	if o != nil {
		o.forwarded = false
		r.links.down.purge(o)
		if r.links.ackNeedsNext() && o.kind == opChunk && !o.committed {
			r.streamer.forgetOp(m.Op)
			r.fail(o, m.Kind, "the joiner: "+m.Detail, notifyUp)
			return
		}
		r.checkOpened(o)
	}
	r.streamer.replaceWithBacklog(m.Op)
}

// handleBacklogDone finishes the operations whose changes the joiner has confirmed as part of its backlog.
func (r *Replica) handleBacklogDone(m MsgBacklogDone) {
	isStreaming := r.streamer.confirmBacklog(m)
	if !isStreaming {
		return
	}
	for _, o := range r.ops.inOrder() {
		if !o.forwarded && !o.downDone && r.streamer.doneByBacklog(o) {
			o.downDone = true
			r.checkDone(o)
		}
	}
	r.streamer.reportInSync()
}
