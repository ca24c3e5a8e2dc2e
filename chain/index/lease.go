package index

import (
	"math"

	"catena/chain"
)

// lease is the state of the read lease in the current epoch.
type lease struct {
	// until is when the lease ends, on this replica's clock, already shortened by a tenth.
	// Invariant: no lease granted downstream outlives it. The head is exempt, because it needs no
	// lease.
	until chain.Instant
	// awaitingLease is the successor's request that waits for this replica's own lease.
	awaitingLease *LeaseRequest
	// awaitingLog is the successor's request that waits until the successor has this replica's log.
	awaitingLog *LeaseRequest
	// askedAt is when the latest request was sent, heard when the predecessor was last heard from.
	askedAt, heard chain.Instant
	// heldOnce is set once a lease was held in this epoch. This member is then settled.
	heldOnce bool
	// drained is set if this tail serves no more reads in this epoch, until it restarts.
	drained bool
	// handedBack is the boot number with which the tail handed back its lease, tailBoot the latest
	// one with which it wants a lease. While the lease is closed, no lease is granted or accepted,
	// because the records of earlier grants were dropped.
	handedBack, tailBoot uint64
	// reopenedAt is when a restarted tail reopened the lease.
	reopenedAt chain.Instant
	// published is the end of the lease as last published to the driver.
	published chain.Instant
}

// noExpiry is the lease end of a replica that is both head and tail. It needs no lease, because
// nothing commits in a later epoch without its participation.
const noExpiry = chain.Instant(math.MaxInt64)

// isClosed reports whether the tail has handed back its lease and not restarted since.
func (l *lease) isClosed() bool { return l.handedBack != 0 && l.tailBoot <= l.handedBack }

// isWithheld reports whether the successor waits for a lease because this replica has had none for the given duration.
func (l *lease) isWithheld(now chain.Instant, duration int64) bool {
	return l.awaitingLease != nil && int64(now-l.until) >= duration
}

// askLease requests a lease from the predecessor, counted from now.
func (r *Replica) askLease() {
	if r.state.isHead() || !r.state.isServing() || r.lease.drained || r.lease.isClosed() {
		return
	}
	if r.state.isTail() {
		r.lease.tailBoot = r.state.Boot
	}
	if r.lease.askedAt == 0 {
		r.lease.heard = r.now.Mono // the predecessor's silence counts from here
	}
	r.lease.askedAt = r.now.Mono
	r.out.send(r.state.Config.Pred(r.cfg.Self), &LeaseRequest{
		Epoch: r.state.Config.Epoch, Boot: r.state.Boot, Sent: r.now.Mono, TailBoot: r.lease.tailBoot, WallMs: r.now.WallMs,
	})
}

// tickLease renews the lease after a quarter of its duration. Without a lease, it sends a request
// on every tick.
func (r *Replica) tickLease() {
	if r.lease.until <= r.now.Mono || r.now.Mono >= r.lease.askedAt.Add(r.cfg.Lease/4) {
		r.askLease()
	}
	if r.lease.drained || r.lease.isClosed() {
		r.sendHandBack()
	}
}

// sendHandBack notifies the predecessor. It is repeated on every tick of the epoch, because it must
// reach every replica that might wait for the lease.
func (r *Replica) sendHandBack() {
	if pred := r.state.Config.Pred(r.cfg.Self); !pred.IsZero() {
		r.out.send(pred, &HandBack{Epoch: r.state.Config.Epoch, Boot: r.lease.handedBack})
	}
}

// onLeaseRequest grants the successor the rest of this replica's own lease. If that lease is not
// fresh, it is renewed first and the successor gets a second grant. Otherwise each link of a long
// chain would lose part of the duration.
func (r *Replica) onLeaseRequest(from chain.ReplicaID, m *LeaseRequest) {
	if from != r.state.Config.Succ(r.cfg.Self) {
		return
	}
	wasClosed := r.lease.isClosed()
	r.lease.tailBoot = max(r.lease.tailBoot, m.TailBoot)
	if r.lease.isClosed() {
		return
	}
	if wasClosed {
		r.lease.reopenedAt = r.now.Mono
	}
	if !r.down.caughtUp(m.Boot) {
		r.lease.awaitingLog = m
		r.reopen(m.Boot)
		return
	}
	left := r.cfg.Lease
	if !r.state.isHead() {
		left = min(left, int64(r.lease.until)-int64(r.now.Mono))
	}
	r.lease.awaitingLease = nil
	if !r.state.isHead() && r.now.Mono >= r.lease.askedAt.Add(r.cfg.Lease/8) {
		r.lease.awaitingLease = m
		r.askLease()
	}
	if left < r.cfg.Lease/3*2 {
		r.lease.awaitingLease = m // so short a lease may not last down the chain: pass on the renewal too
	}
	if left <= 0 {
		return
	}
	r.grants.record(&r.state.Config, r.now.Mono.Add(left))
	r.out.send(from, &LeaseGrant{Epoch: m.Epoch, Boot: m.Boot, Sent: m.Sent, Duration: left})
}

// caughtUp reports whether the successor's current start has everything that this log contained
// when the stream to it was opened. Usually the successor has had all of it before. But if its disk
// was restored from an older image, the missing entries may have been read or acknowledged.
func (l *downLink) caughtUp(boot uint64) bool {
	return l != nil && l.state == linkStreaming && bootOf(l.ch.Accept) == boot && l.received >= l.endAtOpen
}

// reopen sends a hello to a successor whose request comes from a newer start than the one that
// accepted the stream. The successor may have accepted a delayed hello after its restart. It then
// waits on a stream that this replica does not use, and would not request a new one.
func (r *Replica) reopen(boot uint64) {
	if l := r.down; l != nil && l.state != linkHello && bootOf(l.ch.Accept) < boot {
		r.openStream(l)
	}
}

// grantWhenCaughtUp answers a deferred request once the successor has this replica's log.
func (r *Replica) grantWhenCaughtUp() {
	if m := r.lease.awaitingLog; m != nil && r.down.caughtUp(m.Boot) {
		r.lease.awaitingLog = nil
		r.onLeaseRequest(r.state.Config.Succ(r.cfg.Self), m)
	}
}

// onLeaseGrant accepts a lease, counted from the time of the request.
func (r *Replica) onLeaseGrant(from chain.ReplicaID, m *LeaseGrant) {
	if from != r.state.Config.Pred(r.cfg.Self) || m.Boot != r.state.Boot || m.Sent > r.now.Mono {
		return
	}
	if r.lease.isClosed() || m.Sent < r.lease.reopenedAt || r.lease.drained {
		return
	}
	if m.Sent < r.now.ResumedAt {
		return // the time since the request is unknown
	}
	r.lease.until = max(r.lease.until, m.Sent.Add(m.Duration/10*9))
	if r.lease.until <= r.now.Mono {
		return
	}
	if !r.lease.heldOnce {
		r.lease.heldOnce, r.heldLease = true, true
		// Until now, this log may have lacked entries that the disk has lost.
		r.barrier = max(r.barrier, r.log.last().Seq)
		r.path.target = max(r.path.target, r.log.last().Seq)
		r.report()
	}
	if held := r.lease.awaitingLease; held != nil {
		r.onLeaseRequest(r.state.Config.Succ(r.cfg.Self), held)
	}
}

// readsUntil returns until when this replica may serve reads; 0 if it may not now.
func (r *Replica) readsUntil() chain.Instant {
	switch {
	case !r.state.isTail() || r.lease.drained:
		return 0
	case !r.state.Config.Readable():
		// Another replica may restart the chain; see DESIGN.md, rule 16.
		return 0
	case r.applied.Seq < r.barrier:
		// A new tail first commits everything that is in its log; see DESIGN.md, rule 9.
		return 0
	case r.state.isHead():
		return noExpiry
	case r.lease.until <= r.now.Mono:
		return 0
	}
	return r.lease.until
}

// AwaitsLease reports whether the lease of this epoch has yet to reach this tail, or to pass this member. The tail must commit the
// entries that arrive meanwhile before it serves reads; see DESIGN.md, rule 25.
func (r *Replica) AwaitsLease() bool {
	switch {
	case !r.state.isServing() || r.lease.isClosed():
		return false
	case r.state.isTail():
		return !r.state.isHead() && !r.lease.heldOnce
	}
	return r.grants.ofEpoch(r.state.Config.Epoch) == nil
}

// publish informs the driver if the lease has changed.
func (l *lease) publish(out *outbox, epoch chain.Epoch, until chain.Instant, now chain.Now) {
	if until == l.published || (until == 0 && l.published <= now.Mono) {
		return
	}
	l.published = until
	out.emit(Serve{Epoch: epoch, Until: until, ResumedAt: now.ResumedAt})
}

// IsValid reports whether rows may be served now.
func (s *Serve) IsValid(now chain.Now) bool {
	return now.Mono < s.Until && (now.ResumedAt <= s.ResumedAt || s.Until == noExpiry)
}

// revoke revokes the published lease when the epoch or the replica ends.
func (l *lease) revoke(out *outbox, epoch chain.Epoch) {
	if l.published != 0 {
		l.published = 0
		out.emit(Serve{Epoch: epoch})
	}
}

// drain hands back the lease. This is final for the epoch: later grants are refused.
func (r *Replica) drain() {
	if r.phase != phaseActive || !r.state.isTail() || r.state.isHead() {
		return
	}
	r.lease.drained = true
	r.lease.handedBack = r.state.Boot
	r.lease.until = 0
	r.sendHandBack()
}

// onHandBack handles a hand-back. The tail of this epoch serves no more reads, so leases granted in
// the epoch need not be waited for.
func (r *Replica) onHandBack(from chain.ReplicaID, m *HandBack) {
	if from != r.state.Config.Succ(r.cfg.Self) || m.Boot <= r.lease.handedBack {
		return
	}
	r.lease.handedBack = m.Boot
	if !r.lease.isClosed() {
		return // the tail has restarted since and holds a newer lease
	}
	r.lease.until = 0
	r.lease.awaitingLease = nil
	r.grants.handBack(r.state.Config.Tail())
	r.sendHandBack()
}
