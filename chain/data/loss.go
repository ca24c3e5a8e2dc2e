package data

import "maps"

// This file distinguishes lost messages from slow ones. A timeout cannot: all chains between two hosts share one queue, and
// a copy that is sent too early waits behind its original and makes the queue longer. A message counts as lost only
// if the neighbour has echoed its mark or a later one.

// resend retransmits a limited number of lost packets.
func (r *Replica) resend(l *link) {
	if l.boot == 0 {
		if r.now >= l.helloAt.Add(r.cfg.ResendAfter) {
			r.sendHello(l)
		}
		return
	}
	bytes := 0
	for i := range l.queue {
		it := &l.queue[i]
		if it.mark > l.echoed || r.now < it.sentAt.Add(r.cfg.ResendAfter) || bytes > 1<<20 || i >= 256 {
			return
		}
		bytes += it.bytes
		r.transmitPacket(l, it)
	}
}

// poll asks for an echo if the last messages have none. Nothing else would show that they were lost.
func (r *Replica) poll(l *link) {
	if l.echoed < l.mark && r.now >= l.markSentAt.Add(r.cfg.ResendAfter) {
		l.markSentAt = r.now
		r.transmit(l.peer, Datagram{LinkHeader: r.header(l), Body: MsgPoll{}})
	}
}

// respond sends a response to a request, or a part of it.
func (r *Replica) respond(l *link, req uint64, body Body) {
	r.datagram(l, body)
	if l.responses == nil {
		l.responses = map[uint64]uint64{}
	}
	l.responses[req] = l.mark
}

// isResponding reports whether a response was still in flight when the neighbour sent its latest datagram. If that
// datagram repeats the request, it needs no second response. l may be nil.
func (l *link) isResponding(req uint64) bool { return l != nil && l.responses[req] != 0 }

// forgetResponses forgets the responses that have arrived or are lost, given the Echo of a datagram. An Ack must not
// have this effect, because it may have overtaken a repeated request.
func (l *link) forgetResponses(echo uint64) {
	maps.DeleteFunc(l.responses, func(_, mark uint64) bool { return mark <= echo })
}

// isStuck reports whether the neighbour has not acknowledged anything for too long. No new operations are then started,
// because its queue would grow until the master reconfigures the chain. While the neighbour is heard, the packets
// may only be queued behind those of other chains, and they get as much time as an operation.
func (r *Replica) isStuck(l *link) bool {
	if l == nil || l.waitingSince == 0 || r.now < l.waitingSince.Add(r.cfg.UnreachableAfter) {
		return false
	}
	return r.isSilent(l) || r.now >= l.waitingSince.Add(r.cfg.FinishWithin)
}

// isSilent reports whether nothing has arrived from the neighbour for too long. A chain that is
// stuck at one link uses no other, but the master must learn of every link that has failed.
func (r *Replica) isSilent(l *link) bool {
	return l != nil && r.now >= l.heardAt.Add(max(r.cfg.UnreachableAfter, 2*r.cfg.ReportEvery))
}

// IsIdle reports whether the replica has no deadline within ReportEvery, apart from testing its links.
func (r *Replica) IsIdle() bool {
	hasWork := len(r.ops) > 0 || len(r.copies) > 0 || len(r.lost) > 0 || r.lostChanged || r.feed != nil
	return r.active && r.review.done && !r.isJoiner() && !hasWork && r.isQuiet(r.up) && r.isQuiet(r.down)
}

// isQuiet reports whether the neighbour has confirmed everything, and has not missed a test of the link.
func (r *Replica) isQuiet(l *link) bool {
	return l == nil || l.boot != 0 && len(l.queue) == 0 && l.echoed == l.mark && r.now < l.heardAt.Add(r.cfg.ReportEvery*3/2)
}
