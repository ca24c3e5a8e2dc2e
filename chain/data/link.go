package data

import (
	"math"

	"catena/chain"
)

// A link is one side of the ordered, reliable stream to a neighbour. It is valid for one epoch and
// one start of each side, and refuses messages of older epochs and earlier starts. When the
// neighbour restarts, both directions are reset, and everything in flight has failed.
type link struct {
	peer chain.ReplicaID
	// boot is the neighbour's boot number; 0 until it is known. It never decreases.
	boot uint64
	// queue holds the packets from acked+1 to seq, which are not acknowledged.
	queue      []item
	seq, acked uint64
	// sent and released count the frame bytes passed to this link and released by the peer.
	sent, released uint64
	// in is the number of the last packet received in order; taken counts the frame bytes up to it.
	in, taken uint64
	// mark and echo are this side's LinkHeader.Mark and Echo. echoed is the neighbour's highest Echo.
	mark, echo, echoed uint64
	// markSentAt is when the last packet or datagram was transmitted.
	markSentAt chain.Instant
	// responses has the mark of the last response to each request, while that may be in flight.
	responses map[uint64]uint64
	// early holds packets that arrived out of order, until their turn.
	early   map[uint64]Body
	free    int64
	ackDue  bool
	helloAt chain.Instant
	// ackSentAt is when the last Ack was sent, heardAt when the last valid message arrived.
	ackSentAt, heardAt chain.Instant
	// waitingSince is when the neighbour last made progress while a response is due; 0 if none is
	// due.
	waitingSince chain.Instant
}

type item struct {
	seq   uint64
	body  Body
	bytes int
	op    *op
	// sentAt and mark describe the last transmission.
	sentAt chain.Instant
	mark   uint64
}

func (r *Replica) newLink(peer chain.ReplicaID) *link {
	return &link{peer: peer, free: math.MaxInt64, waitingSince: r.now, heardAt: r.now}
}

// outstanding returns the number of frame bytes passed to the link that the peer has not released.
func (l *link) outstanding() int {
	if l == nil {
		return 0
	}
	return int(l.sent - min(l.released, l.sent))
}

func (r *Replica) header(l *link) LinkHeader {
	h := LinkHeader{Epoch: r.current.Epoch, From: r.state.Boot, To: l.boot, Ack: l.in, Released: l.taken, Free: r.free, Mark: l.mark, Echo: l.echo}
	if l == r.up && r.ackNeedsNext() {
		// Bytes that the next replica still holds count against this replica's sender too.
		h.Released -= min(uint64(r.down.outstanding()), h.Released)
		h.Free = min(h.Free, r.down.free)
	} else if l == r.up && r.down != nil && r.down.boot != 0 {
		h.Free = min(h.Free, r.down.free)
	}
	return h
}

func (r *Replica) transmit(to chain.ReplicaID, msg any) {
	r.emit(Send{Env: chain.Envelope{Chain: r.chain, From: r.self, To: to, Msg: msg}})
}

func (r *Replica) sendHello(l *link) {
	l.helloAt = r.now
	r.transmit(l.peer, Hello{LinkHeader: r.header(l), Config: r.current})
}

// send queues a body for the neighbour and transmits it if the link is up.
func (r *Replica) send(l *link, o *op, body Body) {
	if l == nil {
		return
	}
	l.seq++
	it := item{seq: l.seq, body: body, op: o}
	if f, ok := body.(MsgFrame); ok {
		it.bytes = len(f.Bytes)
		l.sent += uint64(it.bytes)
		o.inflight += it.bytes
	}
	l.queue = append(l.queue, it)
	if l.waitingSince == 0 {
		l.waitingSince = r.now
	}
	if l.boot != 0 {
		r.transmitPacket(l, &l.queue[len(l.queue)-1])
		l.ackDue = false
	}
}

func (r *Replica) transmitPacket(l *link, it *item) {
	l.mark, l.markSentAt = l.mark+1, r.now
	it.mark, it.sentAt = l.mark, r.now
	r.transmit(l.peer, Packet{LinkHeader: r.header(l), Seq: it.seq, Body: it.body})
}

func (r *Replica) datagram(l *link, body Body) {
	if l != nil && l.boot != 0 {
		l.mark, l.markSentAt = l.mark+1, r.now
		r.transmit(l.peer, Datagram{LinkHeader: r.header(l), Body: body})
	}
}

// purge removes an operation's bytes from the queue. The packets keep their numbers.
func (l *link) purge(o *op) {
	if l == nil {
		return
	}
	for i := range l.queue {
		if it := &l.queue[i]; it.op == o {
			it.op = nil
			if it.bytes > 0 {
				it.body, it.bytes = MsgSkip{Bytes: uint32(it.bytes)}, 0
			}
		}
	}
	o.inflight = 0
}

// onAck processes the neighbour's acknowledgement of this side's stream.
func (r *Replica) onAck(l *link, h LinkHeader) {
	l.free = h.Free
	l.echoed = max(l.echoed, min(h.Echo, l.mark))
	l.released = max(l.released, min(h.Released, l.sent))
	if h.Ack <= l.acked || h.Ack > l.seq {
		return
	}
	n := int(h.Ack - l.acked)
	for _, it := range l.queue[:n] {
		if it.op != nil {
			it.op.inflight -= it.bytes
			it.op.progressAt = r.now
		}
	}
	clear(l.queue[:n])
	l.queue = l.queue[n:]
	l.acked = h.Ack
	l.waitingSince = 0
	if len(l.queue) > 0 {
		l.waitingSince = r.now
	} else {
		l.queue = nil
	}
}

// deliver checks a message's chain, epoch and starts before it takes effect.
func (r *Replica) deliver(env chain.Envelope) {
	h, ok := headerOf(env.Msg)
	if !ok || env.Chain != r.chain || env.To != r.self {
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
		r.sendConfig(env.From)
		return
	}
	if !r.active {
		return
	}
	l := r.linkTo(env.From)
	if l == nil || !r.checkStarts(l, h) {
		return
	}
	l.heardAt = r.now
	switch m := env.Msg.(type) {
	case Hello:
		if h.To == 0 {
			r.sendHello(l)
		}
	case Packet:
		if h.To == 0 {
			return
		}
		r.onAck(l, h)
		l.echo, l.ackDue = max(l.echo, h.Mark), true
		r.takePacket(l, m)
	case Ack:
		r.onAck(l, h)
	case Datagram:
		r.onAck(l, h)
		l.echo = max(l.echo, h.Mark)
		l.forgetResponses(h.Echo)
		r.handleDatagram(l, m.Body)
	}
	r.wakeFrames()
}

// maxEarly limits how many packets ahead of its turn a packet is kept. It must cover the sender's window, which also
// bounds their bytes. Otherwise the packets after a loss are dropped too, and a busy link stays at the rate of resends.
const maxEarly = 4096

// takePacket handles a packet when its turn comes, and then those that waited for it.
func (r *Replica) takePacket(l *link, m Packet) {
	if m.Seq > l.in+1 && m.Seq <= l.in+maxEarly {
		if l.early == nil {
			l.early = map[uint64]Body{}
		}
		l.early[m.Seq] = m.Body
	}
	body, ok := m.Body, m.Seq == l.in+1
	// A body may reconfigure the replica or reset the link, so check the link each time.
	for ok && r.linkTo(l.peer) == l {
		l.in++
		delete(l.early, l.in)
		r.handle(l, body)
		body, ok = l.early[l.in+1]
	}
}

// checkStarts reports whether the message belongs to the current starts of both sides. It adopts a
// newer start of the neighbour.
func (r *Replica) checkStarts(l *link, h LinkHeader) bool {
	if h.From < l.boot || h.From == 0 {
		return false
	}
	if h.To != 0 && h.To != r.state.Boot {
		if h.To < r.state.Boot {
			r.sendHello(l)
		}
		return false
	}
	if h.From > l.boot {
		r.adoptStart(l, h.From)
	}
	return true
}

// adoptStart adopts the boot number of a neighbour. If the neighbour restarted, it resets the link.
// Otherwise this is the first contact, and it transmits what is queued.
func (r *Replica) adoptStart(l *link, boot uint64) {
	defer r.sourceStarted(l)
	if l.boot != 0 {
		*l = *r.newLink(l.peer)
		l.boot, l.waitingSince = boot, 0
		r.peerRestarted(l)
		return
	}
	l.boot, l.waitingSince = boot, 0
	for i := range l.queue {
		l.waitingSince = r.now
		r.transmitPacket(l, &l.queue[i])
	}
}

// sendConfig sends the current configuration to a replica of an older epoch, with a rate limit.
func (r *Replica) sendConfig(to chain.ReplicaID) {
	if !r.active {
		return
	}
	if at, ok := r.configSentAt[to]; ok && r.now < at.Add(r.cfg.ResendAfter) {
		return
	}
	r.configSentAt[to] = r.now
	r.transmit(to, Hello{LinkHeader: LinkHeader{Epoch: r.current.Epoch, From: r.state.Boot, Free: r.free}, Config: r.current})
}

func (r *Replica) linkTo(peer chain.ReplicaID) *link {
	switch {
	case r.up != nil && r.up.peer == peer:
		return r.up
	case r.down != nil && r.down.peer == peer:
		return r.down
	}
	return nil
}

func headerOf(msg any) (LinkHeader, bool) {
	switch m := msg.(type) {
	case Hello:
		return m.LinkHeader, true
	case Packet:
		return m.LinkHeader, true
	case Ack:
		return m.LinkHeader, true
	case Datagram:
		return m.LinkHeader, true
	}
	return LinkHeader{}, false
}

// flushAcks acknowledges what this step received, unless a packet already did.
func (r *Replica) flushAcks() {
	for _, l := range [...]*link{r.up, r.down} {
		if l != nil && l.ackDue && l.boot != 0 {
			r.sendAck(l)
		}
	}
	// Once the next replica has released bytes, the previous one may send more.
	if r.up != nil && r.up.boot != 0 && r.ackNeedsNext() {
		released := r.header(r.up).Released
		if released >= r.releasedSent+uint64(r.cfg.ReplicaInflight/32) || released > r.releasedSent && r.down.outstanding() == 0 {
			r.sendAck(r.up)
		}
	}
}

func (r *Replica) sendAck(l *link) {
	h := r.header(l)
	r.transmit(l.peer, Ack{LinkHeader: h})
	l.ackDue, l.ackSentAt = false, r.now
	if l == r.up {
		r.releasedSent = h.Released
	}
}

// keepAlive sends an Ack on an idle link. It shows that the link works, and keeps the previous
// replica's view of the free space current.
func (r *Replica) keepAlive(l *link) {
	if l.boot != 0 && r.now >= l.ackSentAt.Add(r.cfg.KeepAliveAfter) {
		r.sendAck(l)
	}
}
