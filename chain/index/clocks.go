package index

import (
	"fmt"

	"catena/chain"
)

// A replica that is behind the tablet's time reports itself. That alone does not show whose clock is wrong, so
// each replica also reports a successor or joiner whose clock differs from its own.

// lastTime returns the tablet's time at the end of the log.
func (r *Replica) lastTime() int64 {
	if last := r.log.last().Seq; last > r.log.base.Seq {
		return r.log.at(last).e.Time
	}
	return r.applied.Time
}

// tooFarAhead reports whether an entry's time jumps too far ahead of this replica's clock. Such an
// entry is not accepted until the clock is closer; the sender resends it meanwhile. A step of 1 ms
// is always accepted, because a head whose clock is behind the log may need it.
//
// A joiner only reports such an entry. Its source has accepted it, so deferring it would prevent nothing. If the clocks
// were set back since, the joiner could not be filled until they reach that time again.
func (r *Replica) tooFarAhead(e *Entry) bool {
	if e.Time <= r.lastTime()+1 || e.Time <= r.now.WallMs+r.cfg.ClockSlackMs {
		return false
	}
	r.up.deferredTime = e.Time
	return !r.state.isJoiner()
}

// compareClocks records how far the clock of a successor or joiner is ahead. A delayed message makes it look behind
// until the next one arrives.
func (r *Replica) compareClocks(from chain.ReplicaID, wallMs int64) {
	if l := r.linkTo(from); l != nil && wallMs != 0 {
		l.wallMs, l.skewMs = wallMs, wallMs-r.now.WallMs
	}
}

// wouldDefer reports whether a joiner's clock is too far behind both this replica's and the tablet's time. On
// the commit path, it would delay every write. A chain that cannot commit needs it anyway.
func (r *Replica) wouldDefer(l *downLink) bool {
	theirs := r.now.WallMs + l.skewMs
	return l.joiner && r.state.writable() && min(r.now.WallMs, r.lastTime()) > theirs+r.cfg.ClockSlackMs
}

// behindMs returns how far the clock is behind the entry that was deferred last or, on the head, behind the tablet's time.
func (r *Replica) behindMs() int64 {
	if r.state.isHead() {
		return r.lastTime() - r.now.WallMs // new entries repeat that time until the clock has caught up
	}
	return r.up.deferredTime - r.now.WallMs
}

// reportClocks reports the clock faults that hold now.
func (r *Replica) reportClocks() {
	if d := r.behindMs(); d > r.cfg.ClockSlackMs {
		detail := fmt.Sprintf("the tablet's time is %d ms ahead of this clock", d)
		r.reports.emit(&r.out, &r.state.Config, chain.Report{Kind: chain.ReportClockSkew, Replica: r.cfg.Self, BehindMs: d, Detail: detail})
	}
	for _, l := range []*downLink{r.down, r.join} {
		if l != nil && max(l.skewMs, -l.skewMs) > r.cfg.ClockSlackMs {
			detail := fmt.Sprintf("its clock differs by %+d ms", l.skewMs)
			r.reports.emit(&r.out, &r.state.Config, chain.Report{Kind: chain.ReportClockSkew, Replica: l.to, Detail: detail})
		}
	}
}
