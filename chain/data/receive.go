package data

import "catena/chain"

// This file passes the messages of neighbours to the operation or the part that they concern.

// deliver checks a message's chain, epoch and starts before it takes effect.
func (r *Replica) deliver(env chain.Envelope) {
	h, ok := headerOf(env.Msg)
	if !ok || env.Chain != r.role.chain || env.To != r.role.self {
		return
	}
	newest := r.newest()
	switch c := h.Epoch.Compare(newest.Epoch); {
	case c > 0:
		if m, ok := env.Msg.(Hello); ok && m.Config.Epoch == h.Epoch {
			r.configure(m.Config)
		}
		return
	case c < 0:
		r.links.sendConfig(env.From)
		return
	}
	if !r.role.isActive {
		return
	}
	l := r.links.to(env.From)
	if l == nil || !r.links.checkStarts(l, h) {
		return
	}
	if h.From > l.boot {
		r.peerStarted(l, h.From)
	}
	if !r.links.receive(l, h, env.Msg) {
		return
	}
	switch m := env.Msg.(type) {
	case Packet:
		r.takePacket(l, m)
	case Datagram:
		r.handleDatagram(l, m.Body)
	}
	r.wakeFrames()
}

// takePacket handles a packet when its turn comes, and then those that waited for it.
func (r *Replica) takePacket(l *link, m Packet) {
	body, ok := m.Body, l.accept(m)
	// A body may reconfigure the replica or reset the link, so check the link each time.
	for ok && r.links.to(l.peer) == l {
		l.advance()
		r.handle(l, body)
		body, ok = l.nextEarly()
	}
}

// handle handles one body in a link's order.
func (r *Replica) handle(l *link, body Body) {
	if l == r.links.up {
		r.handleFromUpstream(body)
		return
	}
	switch m := body.(type) {
	case MsgOpened:
		if o := r.ops.get(m.Op); o != nil && o.forwarded {
			o.downOpened, o.progressAt = true, r.out.now
			r.checkOpened(o)
		}
	case MsgDone:
		r.handleDone(m.Op)
	case MsgFailed:
		r.handleFailed(m)
	case MsgJoin:
		r.streamer.handleJoin(m)
	case MsgScanned:
		r.streamer.handleScanned(m)
	case MsgBacklogDone:
		r.handleBacklogDone(m)
	}
}

func (r *Replica) handleFromUpstream(body Body) {
	if n := startedOp(body); n != 0 && r.links.ackNeedsNext() && r.links.isStuck(r.links.down) {
		r.links.send(r.links.up, nil, MsgFailed{Op: n, Kind: chain.RefusedNotReady, Detail: r.links.down.peer.String() + " does not respond"})
		return
	}
	switch m := body.(type) {
	case MsgOpen:
		r.handleOpen(m)
	case MsgFrame:
		r.links.up.taken += uint64(len(m.Bytes))
		r.handleFrame(m)
	case MsgSkip:
		r.links.up.taken += uint64(m.Bytes)
	case MsgSeal:
		r.handleSeal(m)
	case MsgAbort:
		if o := r.ops.fromUp(m.Op); o != nil {
			r.fail(o, chain.RefusedGone, "aborted by the predecessor", notifyDown)
		}
	case MsgClone:
		r.handleClone(m)
	case MsgRemove:
		r.handleRemove(m)
	case MsgProbe:
		r.handleProbe(m)
	case MsgFeed:
		r.handleStreamStart(m)
	case MsgBacklog:
		r.handleBacklog(m)
	}
}

// startedOp returns the number of the operation that a body starts; 0 for other bodies.
func startedOp(body Body) uint64 {
	switch m := body.(type) {
	case MsgOpen:
		return m.Op
	case MsgClone:
		return m.Op
	case MsgRemove:
		return m.Op
	case MsgProbe:
		return m.Op
	}
	return 0
}

func (r *Replica) handleDatagram(l *link, body Body) {
	switch m := body.(type) {
	case MsgList:
		r.source.listFor(l, m)
	case MsgFetch:
		r.source.readFor(l, m)
	case MsgPage:
		switch {
		case l == r.links.up && r.role.isJoiner():
			r.join.handlePage(m)
		case l == r.links.copySource():
			r.review.handlePage(m)
		}
	case MsgPiece:
		r.copier.handlePiece(l, m)
	}
}
