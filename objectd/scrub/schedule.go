package scrub

import (
	"time"

	"catena/objectd/store"
)

const (
	// firstDelay is the age of a store at its first pass. A new store is busy being filled, and all its data is fresh.
	firstDelay = 24 * time.Hour
	// earlySpan is the time that a pass may take after a fault. earlyGap is the least time between the last pass and such a pass.
	earlySpan = 24 * time.Hour
	earlyGap  = time.Hour
	// minRate and maxRate bound the bytes per second of a pass that nobody has requested, while clients use the node.
	minRate = 1 << 20
	maxRate = 64 << 20
	// loadedShare is the part of its time in which a pass ends under constant load. The rest allows for a wrong size.
	loadedShare = 0.9
)

// state is what survives a restart. It is saved as JSON, so a release may only add fields.
type state struct {
	Created time.Time `json:"created"`
	// Pass is zero unless one is running. Last is the last complete one, or zero.
	Pass pass `json:"pass,omitzero"`
	Last pass `json:"last,omitzero"`
	// Requests has the ids of the latest requests. Invariant: each is followed by a whole pass, which has ended unless
	// Pass.Requested or Stopped is set.
	Requests []string `json:"requests,omitempty"`
	// Stopped is set if the latest requested pass was stopped.
	Stopped bool `json:"stopped,omitempty"`
	// Problems has what each check has left damaged or could not verify, by its name.
	Problems map[string][]string `json:"problems,omitempty"`
}

type pass struct {
	Began     time.Time `json:"began"`
	Deadline  time.Time `json:"deadline"`
	Ended     time.Time `json:"ended,omitzero"`
	Requested bool      `json:"requested,omitempty"`
	// Faults is the value when the pass began.
	Faults Faults       `json:"faults"`
	Cursor store.Cursor `json:"cursor"`
	// Verified is set once only the checks are left.
	Verified bool   `json:"verified,omitempty"`
	Bytes    int64  `json:"bytes"`
	Found    uint64 `json:"found"`
	// DamagedReads is the store's counter when the pass ended.
	DamagedReads uint64 `json:"damaged_reads"`
}

func (p *pass) exists() bool { return !p.Began.IsZero() }

// nextPass returns when the next pass is due.
func (st *state) nextPass(now time.Time, interval time.Duration, faults Faults) time.Time {
	due := st.Last.Began.Add(interval)
	if !st.Last.exists() {
		due = st.Created.Add(min(interval, firstDelay))
	}
	if early := st.Last.Ended.Add(earlyGap); faults != st.Last.Faults && early.Before(due) {
		due = early
	}
	if due.Before(now) || due.Sub(now) > interval { // the latter if the clock was set back
		return now
	}
	return due
}

// schedule begins a pass if one is due, and shortens the running one after a fault or a change of the interval.
// neighbour is when another store last began a regular pass. schedule reports whether this one does so now.
func (st *state) schedule(now, neighbour time.Time, interval time.Duration, faults Faults) (isRegular bool) {
	span := interval
	if faults != st.Last.Faults {
		span = min(span, earlySpan)
	}
	switch p := &st.Pass; {
	case p.Requested:
	case interval == 0:
		*p = pass{}
	case p.exists():
		if p.Deadline.Sub(now) > span {
			p.Deadline = now.Add(span)
		}
	case !st.nextPass(now, interval, faults).After(now):
		*p = pass{Began: now, Deadline: now.Add(span), Faults: faults}
		return faults == st.Last.Faults
	case st.joins(now, neighbour, interval):
		*p = pass{Began: now, Deadline: now.Add(span), Faults: faults}
	}
	return false
}

// joins reports whether a pass begins early because a neighbour's has begun. Of any two stores, one is in the second half of
// its interval when the other begins. So they are in step after one interval, at the cost of at most half a pass.
func (st *state) joins(now, neighbour time.Time, interval time.Duration) bool {
	isInSecondHalf := neighbour.After(st.Last.Ended) && neighbour.Sub(st.Last.Began) >= interval/2
	return st.Last.exists() && isInSecondHalf && !neighbour.After(now) // the clock may have been set back
}

// bytesLeft estimates the rest of a pass over size bytes. It is positive even if the size was too low.
func (p *pass) bytesLeft(size int64) int64 { return max(size-p.Bytes, p.Bytes/100, 1) }

// rate returns the bytes per second. It is twice what the deadline needs, so that the pass gains time for pauses.
func (p *pass) rate(now time.Time, size int64) float64 {
	if !p.exists() { // a check that is retried between passes has no deadline
		return minRate
	}
	left := p.Deadline.Sub(now).Seconds()
	if left <= 0 {
		return maxRate
	}
	return min(max(2*float64(p.bytesLeft(size))/left, minRate), maxRate)
}

// isAhead reports whether the pass can pause.
func (p *pass) isAhead(now time.Time, size int64) bool {
	done := float64(p.Bytes) / float64(p.Bytes+p.bytesLeft(size))
	return !now.Before(p.Began) && now.Sub(p.Began).Seconds() < done*loadedShare*p.Deadline.Sub(p.Began).Seconds()
}
