package data

import "maps"

// This file distinguishes lost messages from slow ones. A timeout cannot: all chains between two hosts share one queue, and
// a copy that is sent too early waits behind its original and makes the queue longer. A message counts as lost only
// if the neighbour has echoed its mark or a later one.

// tick sends what is due on both links.
func (ls *links) tick() {
	for _, l := range [...]*link{ls.up, ls.down} {
		if l != nil {
			ls.resend(l)
			ls.poll(l)
			ls.keepAlive(l)
		}
	}
}

// resend retransmits a limited number of lost packets.
func (ls *links) resend(l *link) {
	if l.boot == 0 {
		if ls.out.now >= l.helloAt.Add(ls.cfg.ResendAfter) {
			ls.sendHello(l)
		}
		return
	}
	bytes := 0
	for i := range l.queue {
		it := &l.queue[i]
		if it.mark > l.echoed || ls.out.now < it.sentAt.Add(ls.cfg.ResendAfter) || bytes > 1<<20 || i >= 256 {
			return
		}
		bytes += it.bytes
		ls.transmitPacket(l, it)
	}
}

// poll asks for an echo if the last messages have none. Nothing else would show that they were lost.
func (ls *links) poll(l *link) {
	if l.echoed < l.mark && ls.out.now >= l.markSentAt.Add(ls.cfg.ResendAfter) {
		l.markSentAt = ls.out.now
		ls.transmit(l.peer, Datagram{LinkHeader: ls.header(l), Body: MsgPoll{}})
	}
}

// respond sends a response to a request, or a part of it.
func (ls *links) respond(l *link, req uint64, body Body) {
	ls.datagram(l, body)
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
func (ls *links) isStuck(l *link) bool {
	if l == nil || l.waitingSince == 0 || ls.out.now < l.waitingSince.Add(ls.cfg.UnreachableAfter) {
		return false
	}
	return ls.isSilent(l) || ls.out.now >= l.waitingSince.Add(ls.cfg.FinishWithin)
}

// isSilent reports whether nothing has arrived from the neighbour for too long. A chain that is
// stuck at one link uses no other, but the master must learn of every link that has failed.
func (ls *links) isSilent(l *link) bool {
	return l != nil && ls.out.now >= l.heardAt.Add(max(ls.cfg.UnreachableAfter, 2*ls.cfg.ReportEvery))
}

// isQuiet reports whether the neighbour has confirmed everything, and has not missed a test of the link.
func (ls *links) isQuiet(l *link) bool {
	return l == nil || l.boot != 0 && len(l.queue) == 0 && l.echoed == l.mark && ls.out.now < l.heardAt.Add(ls.cfg.ReportEvery*3/2)
}
