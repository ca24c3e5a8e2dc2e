package data

import (
	"math"

	"catena/chain"
)

// A link is one side of the ordered, reliable connection to a neighbour. It is valid for one epoch and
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

// links has a replica's links to its neighbours in the current epoch. It numbers, resends and acknowledges their packets, and
// knows nothing of the bodies except their size. loss.go has its timers.
//
// Invariant: both links are nil while the role is not active, so nothing is sent under a configuration that is not durable.
type links struct {
	cfg  *Config
	out  *outbox
	role *role
	// state is read only, for Boot and CommitPath.
	state *State

	// up leads to the predecessor, and down to the successor or the joiner. Either may be nil.
	up, down *link
	// releasedSent is Released in the last Ack sent to the previous replica.
	releasedSent uint64
	// configSentAt limits how often a replica of an older epoch is sent the configuration.
	configSentAt map[chain.ReplicaID]chain.Instant
	// free is the store's free space, as last reported by the driver.
	free int64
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

// open greets the neighbours of a configuration that has just become active.
func (ls *links) open() {
	ls.releasedSent = 0
	up, down := ls.role.neighbours()
	if !up.IsZero() {
		ls.up = ls.newLink(up)
	}
	if !down.IsZero() {
		ls.down = ls.newLink(down)
	}
	for _, l := range [...]*link{ls.up, ls.down} {
		if l != nil {
			ls.sendHello(l)
		}
	}
}

// close drops the links of an epoch that ends.
func (ls *links) close() {
	ls.up, ls.down = nil, nil
	clear(ls.configSentAt)
}

// boot returns the number of this start of the replica.
func (ls *links) boot() uint64 { return ls.state.Boot }

func (ls *links) newLink(peer chain.ReplicaID) *link {
	return &link{peer: peer, free: math.MaxInt64, waitingSince: ls.out.now, heardAt: ls.out.now}
}

// outstanding returns the number of frame bytes passed to the link that the peer has not released.
func (l *link) outstanding() int {
	if l == nil {
		return 0
	}
	return int(l.sent - min(l.released, l.sent))
}

func (ls *links) header(l *link) LinkHeader {
	h := LinkHeader{Epoch: ls.role.config.Epoch, From: ls.boot(), To: l.boot, Ack: l.in, Released: l.taken, Free: ls.free, Mark: l.mark, Echo: l.echo}
	if l == ls.up && ls.ackNeedsNext() {
		// Bytes that the next replica still holds count against this replica's sender too.
		h.Released -= min(uint64(ls.down.outstanding()), h.Released)
		h.Free = min(h.Free, ls.down.free)
	} else if l == ls.up && ls.down != nil && ls.down.boot != 0 {
		h.Free = min(h.Free, ls.down.free)
	}
	return h
}

func (ls *links) transmit(to chain.ReplicaID, msg any) {
	ls.out.emit(Send{Env: chain.Envelope{Chain: ls.role.chain, From: ls.role.self, To: to, Msg: msg}})
}

func (ls *links) sendHello(l *link) {
	l.helloAt = ls.out.now
	ls.transmit(l.peer, Hello{LinkHeader: ls.header(l), Config: ls.role.config})
}

// send queues a body for the neighbour and transmits it if the link is up.
func (ls *links) send(l *link, o *op, body Body) {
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
		l.waitingSince = ls.out.now
	}
	if l.boot != 0 {
		ls.transmitPacket(l, &l.queue[len(l.queue)-1])
		l.ackDue = false
	}
}

func (ls *links) transmitPacket(l *link, it *item) {
	l.mark, l.markSentAt = l.mark+1, ls.out.now
	it.mark, it.sentAt = l.mark, ls.out.now
	ls.transmit(l.peer, Packet{LinkHeader: ls.header(l), Seq: it.seq, Body: it.body})
}

func (ls *links) datagram(l *link, body Body) {
	if l != nil && l.boot != 0 {
		l.mark, l.markSentAt = l.mark+1, ls.out.now
		ls.transmit(l.peer, Datagram{LinkHeader: ls.header(l), Body: body})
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

// onAck processes the neighbour's acknowledgement of this side's packets.
func (ls *links) onAck(l *link, h LinkHeader) {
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
			it.op.progressAt = ls.out.now
		}
	}
	clear(l.queue[:n])
	l.queue = l.queue[n:]
	l.acked = h.Ack
	l.waitingSince = 0
	if len(l.queue) > 0 {
		l.waitingSince = ls.out.now
	} else {
		l.queue = nil
	}
}

// receive applies the header of a message that has passed checkStarts. It reports false if the message must be ignored.
func (ls *links) receive(l *link, h LinkHeader, msg any) bool {
	l.heardAt = ls.out.now
	switch m := msg.(type) {
	case Hello:
		if h.To == 0 {
			ls.sendHello(l)
		}
	case Packet:
		if h.To == 0 {
			return false
		}
		ls.onAck(l, h)
		l.echo, l.ackDue = max(l.echo, h.Mark), true
	case Ack:
		ls.onAck(l, h)
	case Datagram:
		ls.onAck(l, h)
		_, isPoll := m.Body.(MsgPoll)
		l.echo, l.ackDue = max(l.echo, h.Mark), l.ackDue || isPoll
		l.forgetResponses(h.Echo)
	}
	return true
}

// maxEarly limits how many packets ahead of its turn a packet is kept. It must cover the sender's window, which also
// bounds their bytes. Otherwise the packets after a loss are dropped too, and a busy link stays at the rate of resends.
const maxEarly = 4096

// accept reports whether a packet is the next one in order. It keeps a packet that has arrived before its turn.
func (l *link) accept(m Packet) (isNext bool) {
	if m.Seq > l.in+1 && m.Seq <= l.in+maxEarly {
		if l.early == nil {
			l.early = map[uint64]Body{}
		}
		l.early[m.Seq] = m.Body
	}
	return m.Seq == l.in+1
}

// advance counts the next packet as received.
func (l *link) advance() {
	l.in++
	delete(l.early, l.in)
}

// nextEarly returns the body of the next packet, if that has already arrived.
func (l *link) nextEarly() (Body, bool) {
	body, ok := l.early[l.in+1]
	return body, ok
}

// checkStarts reports whether a message belongs to this start of the replica, and to the latest known start of the neighbour or
// a later one.
func (ls *links) checkStarts(l *link, h LinkHeader) bool {
	if h.From < l.boot || h.From == 0 {
		return false
	}
	if h.To != 0 && h.To < ls.boot() {
		ls.sendHello(l)
	}
	return h.To == 0 || h.To == ls.boot()
}

// adoptStart adopts the boot number of a neighbour. If the neighbour has restarted, it resets the link.
// Otherwise this is the first contact, and it transmits what is queued.
func (ls *links) adoptStart(l *link, boot uint64) (hasRestarted bool) {
	hasRestarted = l.boot != 0
	if hasRestarted {
		*l = *ls.newLink(l.peer)
	}
	if hasRestarted && l == ls.up {
		ls.releasedSent = 0
	}
	l.boot, l.waitingSince = boot, 0
	for i := range l.queue {
		l.waitingSince = ls.out.now
		ls.transmitPacket(l, &l.queue[i])
	}
	return hasRestarted
}

// sendConfig sends the current configuration to a replica of an older epoch, with a rate limit.
func (ls *links) sendConfig(to chain.ReplicaID) {
	if !ls.role.isActive {
		return
	}
	if at, ok := ls.configSentAt[to]; ok && ls.out.now < at.Add(ls.cfg.ResendAfter) {
		return
	}
	ls.configSentAt[to] = ls.out.now
	ls.transmit(to, Hello{LinkHeader: LinkHeader{Epoch: ls.role.config.Epoch, From: ls.boot(), Free: ls.free}, Config: ls.role.config})
}

func (ls *links) to(peer chain.ReplicaID) *link {
	switch {
	case ls.up != nil && ls.up.peer == peer:
		return ls.up
	case ls.down != nil && ls.down.peer == peer:
		return ls.down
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
func (ls *links) flushAcks() {
	for _, l := range [...]*link{ls.up, ls.down} {
		if l != nil && l.ackDue && l.boot != 0 {
			ls.sendAck(l)
		}
	}
	// Once the next replica has released bytes, the previous one may send more.
	if ls.up != nil && ls.up.boot != 0 && ls.ackNeedsNext() {
		released := ls.header(ls.up).Released
		if released >= ls.releasedSent+uint64(ls.cfg.ReplicaInflight/32) || released > ls.releasedSent && ls.down.outstanding() == 0 {
			ls.sendAck(ls.up)
		}
	}
}

func (ls *links) sendAck(l *link) {
	h := ls.header(l)
	ls.transmit(l.peer, Ack{LinkHeader: h})
	l.ackDue, l.ackSentAt = false, ls.out.now
	if l == ls.up {
		ls.releasedSent = h.Released
	}
}

// keepAlive sends an Ack on an idle link. It shows that the link works, and keeps the previous
// replica's view of the free space current.
func (ls *links) keepAlive(l *link) {
	if l.boot != 0 && ls.out.now >= l.ackSentAt.Add(ls.cfg.KeepAliveAfter) {
		ls.sendAck(l)
	}
}

// ackNeedsNext reports whether this replica may acknowledge only after the next one did. That is
// always the case in the middle of the chain, and at the tail if a joiner is on the commit path.
func (ls *links) ackNeedsNext() bool {
	if !ls.role.isActive || ls.down == nil {
		return false
	}
	return !ls.role.isTail() || ls.state.CommitPath == ls.down.peer
}

// leastFree returns the least free space among this replica and those after it, including a joiner.
func (ls *links) leastFree() int64 {
	if ls.down != nil && ls.down.boot != 0 {
		return min(ls.free, ls.down.free)
	}
	return ls.free
}

// copySource returns the neighbour from which this replica copies missing chunks. It returns nil for a single
// member, which asks itself: its driver may find a copy that belongs to no member.
func (ls *links) copySource() *link {
	if ls.up != nil {
		return ls.up
	}
	if ls.role.isTail() {
		return nil
	}
	return ls.down
}
