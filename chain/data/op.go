package data

import (
	"slices"

	"catena/chain"
)

type opKind uint8

const (
	opChunk opKind = iota + 1
	opClone
	opRemove
	opProbe
)

// op is one operation at one replica, in one epoch.
type op struct {
	// n is this replica's number for the operation, up the predecessor's; 0 at the head.
	n, up uint64
	kind  opKind
	epoch chain.Epoch
	hdr   Header          // of the new chunk or clone
	old   chain.ChunkID   // a clone refers to its bytes,
	from  uint32          // starting here
	ids   []chain.ChunkID // to remove

	// open and req are the caller's requests at the head, until they are answered.
	open, req request

	// reserved is set once the store has allocated space. held are the frames that arrived earlier.
	reserved   bool
	held       []piece
	heldBytes  int
	got        uint32
	computed   Sums
	sums       Sums
	openedSent bool

	// committed is set once something durable was started here or sent on. If the operation fails
	// after that, its outcome is unknown.
	committed bool
	synced    bool
	// removed is set if a removal of the new chunk has started since it was committed.
	removed bool
	// forwarded is set if the next replica was told of the operation and of everything since.
	// downOpened and downDone are its responses; downDone is also set when the joiner confirms the
	// change as part of its backlog.
	forwarded, downOpened, downDone bool
	// confirmGone marks a probe whose success confirms to the caller that the chunk does not exist.
	confirmGone bool
	// inflight is the number of bytes that the next replica has not acknowledged.
	inflight int
	// progressAt is when the operation last made progress.
	progressAt chain.Instant
}

type request struct {
	id  uint64
	set bool
}

type piece struct {
	offset uint32
	bytes  []byte
}

type parkedFrame struct {
	op *op
	id uint64
}

type sealingChunk struct {
	chunk Chunk
	op    uint64
	// awaitingCloned marks a clone that the store has not accepted or refused yet. old is its
	// source chunk, if this is the head. durable is set if Durable arrived before Cloned.
	awaitingCloned, durable bool
	old                     chain.ChunkID
}

// notify selects the neighbours that are told of a failure.
type notify uint8

const (
	notifyNone notify = 0
	notifyUp   notify = 1
	notifyDown notify = 2
	notifyBoth notify = 3
)

func (r *Replica) newOp(kind opKind, up uint64, hdr Header) *op {
	return r.ops.add(&op{up: up, kind: kind, epoch: r.role.config.Epoch, hdr: hdr, progressAt: r.out.now})
}

// refuseNew returns the reason why a head accepts no new operation, or nil if it does.
func (r *Replica) refuseNew(epoch *chain.Epoch) *chain.Refusal {
	switch {
	case epoch != nil && *epoch != r.newest().Epoch:
		return r.refusal(chain.RefusedEpoch, "the request names epoch %s", *epoch)
	case !r.role.isActive:
		return r.refusal(chain.RefusedNotReady, "a new configuration is being installed")
	case !r.role.isHead():
		return r.refusal(chain.RefusedNotHead, "the head is %s", r.role.config.Head())
	case !r.role.config.Writable():
		return r.refusal(chain.RefusedBelowMinAck, "%d replicas serve, want at least %d", len(r.role.config.Serving), r.role.config.MinAck)
	case r.links.down != nil && r.links.down.boot == 0 && r.links.ackNeedsNext():
		return r.refusal(chain.RefusedNotReady, "%s has not responded yet", r.links.down.peer)
	case r.links.ackNeedsNext() && r.links.isStuck(r.links.down):
		return r.refusal(chain.RefusedNotReady, "%s does not respond", r.links.down.peer)
	}
	return nil
}

// tooManyRequests reports whether a head accepts no further clones, removals and probes. Open
// chunks leave room for MaxRequests of them.
func (r *Replica) tooManyRequests() bool { return r.ops.len() >= r.cfg.MaxOpen+r.cfg.MaxRequests }

// fail aborts an operation. It notifies the caller or the predecessor, and the next replica
// releases its resources. A chunk that is already sealed stays. It was not acknowledged and nothing
// refers to it, so the orphan scan removes it.
func (r *Replica) fail(o *op, kind chain.RefusalKind, detail string, who notify) {
	if !r.ops.has(o) {
		return
	}
	r.drop(o, who&notifyDown != 0)
	if o.up != 0 {
		if who&notifyUp != 0 {
			r.links.send(r.links.up, nil, MsgFailed{Op: o.up, Kind: kind, Detail: detail})
		}
		return
	}
	ref := r.refusal(kind, "%s", detail)
	if o.open.set {
		r.out.reply(o.open.id, ref)
	}
	r.parked = slices.DeleteFunc(r.parked, func(p parkedFrame) bool {
		if p.op == o {
			r.out.reply(p.id, ref)
		}
		return p.op == o
	})
	if o.req.set {
		if o.committed {
			r.out.reply(o.req.id, r.refusal(chain.RefusedUnknown, "%s", detail))
		} else {
			r.out.reply(o.req.id, ref)
		}
	} else if o.kind == opChunk {
		r.ops.recordFailure(o.hdr.ID, failedChunk{refusal: ref, at: r.out.now}, 2*r.cfg.MaxOpen)
	}
}

// drop removes an operation and releases its resources here and, if notifyNext is set, downstream.
func (r *Replica) drop(o *op, notifyNext bool) {
	r.ops.forget(o)
	if o.kind == opChunk && !o.committed {
		r.out.emit(Release{Chunk: o.hdr.ID})
		if !o.reserved || (o.got == o.hdr.Size && o.computed == nil) {
			r.late.expect(o.hdr.ID, r.out.now)
		}
	}
	r.removals.dequeue(o)
	r.links.down.purge(o)
	if notifyNext && o.forwarded {
		r.links.send(r.links.down, nil, MsgAbort{Op: o.n})
		r.streamer.replaceWithBacklog(o.n)
	}
	o.held = nil
}

// finish answers an operation that is complete here and downstream.
func (r *Replica) finish(o *op) {
	r.ops.forget(o)
	switch {
	case o.up != 0:
		r.links.send(r.links.up, nil, MsgDone{Op: o.up})
	case o.confirmGone:
		r.out.reply(o.req.id, r.refusal(chain.RefusedGone, "chunk %s does not exist", o.old))
	case o.req.set:
		r.out.reply(o.req.id, nil)
	}
	r.streamer.reportInSync()
}

// checkDone finishes an operation that is durable here and, if required, downstream.
func (r *Replica) checkDone(o *op) {
	if !r.ops.has(o) || !o.synced {
		return
	}
	if r.links.ackNeedsNext() && !o.downDone {
		return
	}
	r.finish(o)
}

// opSynced records that an operation's own record is durable.
func (r *Replica) opSynced(w wait) {
	s, isChunk := r.sealing[w.token]
	if isChunk && s.awaitingCloned {
		s.durable = true
		r.sealing[w.token] = s
		return
	}
	delete(r.sealing, w.token)
	o := r.ops.get(w.op)
	if o == nil || o.synced {
		if isChunk {
			r.streamer.addChunk(s.chunk, w.op)
		}
		return
	}
	o.synced = true
	o.progressAt = r.out.now
	if isChunk && !o.downDone {
		r.streamer.addChunk(s.chunk, o.n)
	}
	r.checkDone(o)
}

// expire fails operations that have waited for too long and drops records that are no longer
// needed.
func (r *Replica) expire() {
	for _, o := range r.ops.inOrder() {
		if r.out.now < o.progressAt.Add(r.timeout(o)) {
			continue
		}
		switch {
		case o.up == 0 && !o.waiting() && !r.hasParked(o):
			r.fail(o, chain.RefusedGone, "the chunk was abandoned: its caller stopped sending", notifyBoth)
		default:
			r.fail(o, chain.RefusedUnknown, "the chain did not respond in time", notifyBoth)
		}
	}
	r.ops.expireFailures(r.out.now, r.cfg.AbandonAfter)
	r.late.expire(r.out.now, r.cfg.AbandonAfter)
}

// chunks returns the ids of the chunks that an operation creates or removes.
func (o *op) chunks() []chain.ChunkID {
	switch o.kind {
	case opRemove:
		return o.ids
	case opChunk, opClone:
		return []chain.ChunkID{o.hdr.ID}
	}
	return nil
}

// waiting reports whether a caller at the head is waiting for this operation.
func (o *op) waiting() bool { return o.open.set || o.req.set }

func (r *Replica) hasParked(o *op) bool {
	return slices.ContainsFunc(r.parked, func(p parkedFrame) bool { return p.op == o })
}

// timeout returns how long an operation may go without progress. The other replicas wait twice as
// long as the head, which decides; they only clean up.
func (r *Replica) timeout(o *op) int64 {
	d := r.cfg.FinishWithin
	if o.kind == opChunk && o.sums == nil && (o.up != 0 || !o.waiting() && !r.hasParked(o)) {
		d = r.cfg.AbandonAfter
	}
	if o.up != 0 {
		d *= 2
	}
	return d
}
