package data

import (
	"slices"

	"catena/chain"
)

// Blocks returns the number of checksums for a chunk of this size.
func Blocks(size uint32) int { return int((uint64(size) + BlockSize - 1) / BlockSize) }

// onSeal handles a caller's request to seal a chunk, at the head.
func (r *Replica) onSeal(ev Seal) {
	o, ref := r.openChunk(ev.Chunk)
	switch {
	case ref != nil:
	case o.got != o.hdr.Size:
		ref = r.refusal(chain.RefusedInvalid, "only %d of %d bytes were sent", o.got, o.hdr.Size)
	case len(ev.Sums) != Blocks(o.hdr.Size):
		ref = r.refusal(chain.RefusedInvalid, "%d checksums for %d blocks", len(ev.Sums), Blocks(o.hdr.Size))
	}
	if ref != nil {
		r.out.reply(ev.ID, ref)
		return
	}
	o.sums = ev.Sums
	o.req = request{id: ev.ID, set: true}
	o.progressAt = r.out.now
	r.trySeal(o)
}

func (r *Replica) handleSeal(m MsgSeal) {
	o := r.ops.fromUp(m.Op)
	if o == nil || o.kind != opChunk || o.sums != nil {
		return
	}
	if o.got != o.hdr.Size || len(m.Sums) != Blocks(o.hdr.Size) {
		r.fail(o, chain.RefusedInvalid, "seal before all bytes were sent", notifyBoth)
		return
	}
	o.sums = m.Sums
	o.progressAt = r.out.now
	// The rest of the chain can work while this replica finishes its last write.
	r.forward(o, MsgSeal{Op: o.n, Sums: m.Sums})
	r.trySeal(o)
}

func (r *Replica) onComputed(id chain.ChunkID, sums Sums) {
	if r.late.drop(id) {
		return
	}
	if c := r.copier.get(id); c != nil {
		r.copier.onComputed(c, sums)
		return
	}
	o := r.ops.creating(id)
	if o == nil || o.kind != opChunk || o.computed != nil || o.got != o.hdr.Size {
		return
	}
	o.computed = append(Sums{}, sums...)
	r.trySeal(o)
}

// trySeal seals a chunk on this replica once the caller's checksums and its own are known and
// equal, in the epoch in which the chunk was opened. The head compares before it forwards the seal,
// so that wrong checksums have no effect on the others.
func (r *Replica) trySeal(o *op) {
	if o.sums == nil || o.computed == nil || o.committed {
		return
	}
	if o.epoch != r.newest().Epoch {
		r.fail(o, chain.RefusedEpoch, "the chunk was opened in another epoch", notifyBoth)
		return
	}
	if !slices.Equal(o.sums, o.computed) {
		r.fail(o, chain.RefusedInvalid, "checksum mismatch between the written bytes and the seal", notifyBoth)
		return
	}
	o.committed = true
	if o.up == 0 {
		r.forward(o, MsgSeal{Op: o.n, Sums: o.sums})
	}
	token := r.disk.newToken(wait{kind: waitOp, op: o.n})
	r.out.emit(PersistSeal{Token: token, Header: o.hdr, Sums: o.sums})
	r.sealing[token] = sealingChunk{chunk: Chunk{Header: o.hdr, Sums: o.sums}, op: o.n}
}

// onAbort releases an open chunk that its caller has abandoned.
func (r *Replica) onAbort(id chain.ChunkID) {
	if o := r.ops.creating(id); o != nil && o.kind == opChunk && o.up == 0 && o.sums == nil {
		r.fail(o, chain.RefusedGone, "aborted by the caller", notifyBoth)
	}
	r.ops.forgetFailure(id)
}
