package data

import (
	"slices"

	"catena/chain"
)

// onFrame handles a caller's bytes at the head. They go to the next replica and to this replica's
// store in the same step.
func (r *Replica) onFrame(ev Frame) {
	o, ref := r.openChunk(ev.Chunk)
	if ref != nil {
		r.out.reply(ev.ID, ref)
		return
	}
	end := uint64(ev.Offset) + uint64(len(ev.Bytes))
	switch {
	case len(ev.Bytes) == 0 || len(ev.Bytes) > chain.MaxFrame:
		ref = r.refusal(chain.RefusedInvalid, "frame of %d bytes, want 1 to %d", len(ev.Bytes), chain.MaxFrame)
	case o.inflight+o.heldBytes > 2*r.cfg.ChunkInflight || len(r.parked) >= 64*r.cfg.MaxOpen:
		ref = r.refusal(chain.RefusedBusy, "%d bytes are in flight; wait for the replies", o.inflight+o.heldBytes)
	case ev.Offset != o.got:
		ref = r.refusal(chain.RefusedInvalid, "frame at offset %d, want %d", ev.Offset, o.got)
	case end > uint64(o.hdr.Size):
		ref = r.refusal(chain.RefusedInvalid, "frame ends at %d, but the chunk has %d bytes", end, o.hdr.Size)
	}
	if ref != nil {
		r.out.reply(ev.ID, ref)
		return
	}
	r.takeFrame(o, ev.Offset, ev.Bytes)
	if r.hasRoom(o) {
		r.out.reply(ev.ID, nil)
		return
	}
	r.parked = append(r.parked, parkedFrame{op: o, id: ev.ID})
}

// openChunk returns a chunk that a caller may write to and seal.
func (r *Replica) openChunk(id chain.ChunkID) (*op, *chain.Refusal) {
	if o := r.ops.creating(id); o != nil && o.kind == opChunk && o.up == 0 {
		if o.sums != nil {
			return nil, r.refusal(chain.RefusedInvalid, "chunk %s is being sealed", id)
		}
		return o, nil
	}
	if ref := r.ops.failureOf(id); ref != nil {
		return nil, ref
	}
	return nil, r.refusal(chain.RefusedGone, "chunk %s is not open here", id)
}

func (r *Replica) handleFrame(m MsgFrame) {
	o := r.ops.fromUp(m.Op)
	if o == nil || o.kind != opChunk || o.sums != nil {
		return
	}
	if m.Offset != o.got || uint64(m.Offset)+uint64(len(m.Bytes)) > uint64(o.hdr.Size) || len(m.Bytes) == 0 {
		r.fail(o, chain.RefusedInvalid, "frame at an unexpected offset", notifyBoth)
		return
	}
	r.takeFrame(o, m.Offset, m.Bytes)
}

// takeFrame forwards bytes and writes them. It forwards first, because the write may block the
// driver while the next replica could already work.
func (r *Replica) takeFrame(o *op, offset uint32, bytes []byte) {
	next := MsgFrame{Op: o.n, Offset: offset, Bytes: bytes}
	if o.forwarded && r.role.isTail() {
		// The caller reuses the bytes after the seal, which need not wait for a joiner.
		next.Bytes = slices.Clone(bytes)
	}
	r.forward(o, next)
	o.got += uint32(len(bytes))
	o.progressAt = r.out.now
	if o.reserved {
		r.out.emit(WriteFrame{Chunk: o.hdr.ID, Offset: offset, Bytes: bytes})
		return
	}
	o.held = append(o.held, piece{offset: offset, bytes: bytes})
	o.heldBytes += len(bytes)
}

// hasRoom reports whether the caller may send more of this chunk.
func (r *Replica) hasRoom(o *op) bool {
	if o.heldBytes >= r.cfg.ChunkInflight {
		return false
	}
	if !r.links.ackNeedsNext() {
		return true
	}
	return o.inflight < r.cfg.ChunkInflight && r.links.down.outstanding() < r.cfg.ReplicaInflight
}

// Outstanding returns the number of bytes that this replica has forwarded, and that have not reached the end of the commit path.
func (r *Replica) Outstanding() int {
	if !r.links.ackNeedsNext() {
		return 0
	}
	return r.links.down.outstanding()
}

// wakeFrames answers the parked frames for which there is room now, oldest first.
func (r *Replica) wakeFrames() {
	if len(r.parked) == 0 {
		return
	}
	keep := r.parked[:0]
	for _, p := range r.parked {
		if r.hasRoom(p.op) {
			r.out.reply(p.id, nil)
			p.op.progressAt = r.out.now
		} else {
			keep = append(keep, p)
		}
	}
	clear(r.parked[len(keep):])
	r.parked = keep
}
