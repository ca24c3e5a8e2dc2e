package data

import (
	"slices"

	"catena/chain"
)

// onRemove handles a request to delete chunks, at the head.
func (r *Replica) onRemove(ev Remove) {
	ref := r.refuseNew(nil)
	switch {
	case ref != nil:
	case len(ev.Chunks) == 0 || len(ev.Chunks) > r.cfg.MaxRemove:
		ref = r.refusal(chain.RefusedInvalid, "removal of %d chunks, want 1 to %d", len(ev.Chunks), r.cfg.MaxRemove)
	case r.tooManyRequests():
		ref = r.refusal(chain.RefusedBusy, "%d operations are in flight", r.ops.len())
	}
	if ref != nil {
		r.out.reply(ev.ID, ref)
		return
	}
	o := r.newOp(opRemove, 0, Header{})
	o.ids = slices.Clone(ev.Chunks)
	o.req = request{id: ev.ID, set: true}
	r.removals.enqueue(o)
	r.startWaitingRemovals()
}

// startWaitingRemovals starts the removals that do not wait for a clone at this head.
func (r *Replica) startWaitingRemovals() {
	for _, o := range r.removals.takeReady() {
		r.startRemove(o)
	}
}

func (r *Replica) handleRemove(m MsgRemove) {
	if m.Op == 0 || r.ops.fromUp(m.Op) != nil || len(m.Chunks) > maxIDs {
		return
	}
	o := r.newOp(opRemove, m.Op, Header{})
	o.ids = m.Chunks
	r.startRemove(o)
}

// startRemove removes chunks here and downstream. It first stops everything that could still create
// one of them. A seal already in progress is undone by the removal record that follows it.
func (r *Replica) startRemove(o *op) {
	o.committed = true
	for _, id := range o.ids {
		r.stopWriting(id)
	}
	r.persistRemove(wait{kind: waitRemove, op: o.n, ids: o.ids})
	r.startDownstream(o, MsgRemove{Op: o.n, Chunks: o.ids})
	r.streamer.addRemoval(o)
}

// stopWriting stops a write or copy of a chunk that is being removed, so that the chunk is not
// sealed afterwards. A joiner that is not on the commit path may still be writing a chunk whose seal
// was already acknowledged.
func (r *Replica) stopWriting(id chain.ChunkID) {
	if o := r.ops.creating(id); o != nil && !o.committed {
		r.fail(o, chain.RefusedGone, "the chunk was removed", notifyBoth)
	} else if o != nil {
		o.removed = true
	}
	r.copier.stop(id)
}

func (r *Replica) persistRemove(w wait) {
	// Once the removal is durable, nobody repeats it. So the chunks must not count as lost after a crash.
	r.disk.saveLost()
	token := r.disk.newToken(w)
	r.out.emit(PersistRemove{Token: token, Chunks: w.ids})
	r.removals.beginWrite(w.ids)
}

// removeOpSynced continues the operation that requested the removal.
func (r *Replica) removeOpSynced(w wait) {
	if o := r.ops.get(w.op); o != nil {
		o.synced = true
		o.progressAt = r.out.now
		r.checkDone(o)
	}
}
