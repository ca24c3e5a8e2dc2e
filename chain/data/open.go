package data

import "catena/chain"

// validate returns what is wrong with a header, or "" if it is valid.
func (h *Header) validate() string {
	switch {
	case h.ID == chain.ChunkID{}:
		return "no chunk id"
	case h.Size == 0 || h.Size > chain.MaxChunk:
		return "size is not between 1 byte and 8 MiB"
	case len(h.Key) > MaxKey:
		return "key is longer than 1024 bytes"
	case h.Stamp < 0:
		return "negative stamp"
	}
	return ""
}

// onOpen handles a caller's request for a new chunk, at the head.
func (r *Replica) onOpen(ev Open) {
	ref := r.refuseNew(&ev.Epoch)
	switch {
	case ref != nil:
	case ev.Header.validate() != "":
		ref = r.refusal(chain.RefusedInvalid, "%s", ev.Header.validate())
	case r.inUse(ev.Header.ID):
		ref = r.refusal(chain.RefusedInvalid, "chunk %s is being written", ev.Header.ID)
	case r.ops.countCreating() >= r.cfg.MaxOpen:
		ref = r.refusal(chain.RefusedBusy, "%d chunks are open", r.ops.countCreating())
	case r.links.leastFree() < int64(ev.Header.Size)-ev.Kept:
		ref = r.refusal(chain.RefusedFull, "a member of the chain has no space for creates")
	}
	if ref != nil {
		r.out.reply(ev.ID, ref)
		return
	}
	o := r.newOp(opChunk, 0, ev.Header)
	o.open = request{id: ev.ID, set: true}
	r.startOpen(o)
}

// inUse reports whether a chunk with this id is being created, or was until recently.
func (r *Replica) inUse(id chain.ChunkID) bool {
	return r.ops.creating(id) != nil || r.copier.get(id) != nil || r.ops.failureOf(id) != nil || r.late.has(id)
}

func (r *Replica) handleOpen(m MsgOpen) {
	refuse := func(kind chain.RefusalKind, detail string) {
		r.links.send(r.links.up, nil, MsgFailed{Op: m.Op, Kind: kind, Detail: detail})
	}
	switch bad := m.Header.validate(); {
	case m.Op == 0 || r.ops.fromUp(m.Op) != nil:
		return
	case bad != "":
		refuse(chain.RefusedInvalid, bad)
	case r.inUse(m.Header.ID):
		refuse(chain.RefusedInvalid, "the chunk is being written")
	case r.ops.countCreating() >= 2*r.cfg.MaxOpen:
		refuse(chain.RefusedBusy, "too many chunks are open")
	default:
		r.startOpen(r.newOp(opChunk, m.Op, m.Header))
	}
}

func (r *Replica) startOpen(o *op) {
	r.startDownstream(o, MsgOpen{Op: o.n, Header: o.hdr})
	r.out.emit(Reserve{Header: o.hdr})
}

func (r *Replica) onReserved(ev Reserved) {
	if r.late.drop(ev.Chunk) {
		return
	}
	if c := r.copier.get(ev.Chunk); c != nil {
		r.copier.onReserved(c, ev)
		return
	}
	o := r.ops.creating(ev.Chunk)
	if o == nil || o.kind != opChunk || o.reserved {
		return
	}
	if ev.Err != nil {
		o.reserved = true // no further response is expected
		r.fail(o, refusalKind(ev.Err), "no space for the chunk: "+ev.Err.Error(), notifyBoth)
		return
	}
	o.reserved = true
	for _, p := range o.held {
		r.out.emit(WriteFrame{Chunk: o.hdr.ID, Offset: p.offset, Bytes: p.bytes})
	}
	o.held, o.heldBytes = nil, 0
	r.checkOpened(o)
	r.wakeFrames()
}

// checkOpened reports the chunk as open once it is open here and, if required, downstream.
func (r *Replica) checkOpened(o *op) {
	if o.openedSent || !o.reserved || r.links.ackNeedsNext() && o.forwarded && !o.downOpened {
		return
	}
	o.openedSent = true
	o.progressAt = r.out.now
	if o.up != 0 {
		r.links.send(r.links.up, nil, MsgOpened{Op: o.up})
		return
	}
	r.out.reply(o.open.id, nil)
	o.open.set = false
}

// refusalKind returns the refusal kind for an error from the driver.
func refusalKind(err error) chain.RefusalKind {
	if ref, ok := err.(*chain.Refusal); ok {
		return ref.Kind
	}
	return chain.RefusedFailed
}
