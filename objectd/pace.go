package objectd

import (
	"cmp"
	"slices"
	"time"
)

// InitialPace is the rate, in bytes per second, at which a disk first receives copies while there are clients. A turn reads, sends
// and writes its bytes one after the other. With hard disks and a gigabit link, this rate takes about a twelfth of the time.
const InitialPace = 4 << 20

// DecodeCost converts a number of decoded bytes to the equivalent number of copied bytes. A turn of a rebuild reads from K stores,
// and shards are smaller than chunks, so they need more syncs. At the pace of copies, a rebuild's turns would exceed maxShare.
func DecodeCost(bytes int64) int64 { return 2 * bytes }

// Turns should take a tenth of the time. Their duration varies by a factor of three within a minute, and a rate that followed it
// could not be predicted. So the rate changes only if their share of a whole window is far from that.
const (
	targetShare, minShare, maxShare = 0.1, 0.015, 0.2
	paceWindow                      = 10 * time.Second
	// slowWindows is how many windows in a row must exceed maxShare before the rate drops below InitialPace. A busy machine
	// often recovers sooner. A rate below InitialPace rises again in a window below recoveryShare.
	slowWindows, recoveryShare = 3, targetShare / 2
	// maxCounted limits the duration that one turn adds to a window, so that a single stall does not change the rate.
	maxCounted = maxRest / restFactor
	// minRestFactor protects clients at once: a rest is at least that many times as long as its turn, up to maxRest.
	minRestFactor = 3
	// maxLag is how much lost time later turns make up for.
	maxLag = time.Second
)

// pace schedules the turns of chunks at a steady rate. The zero value has InitialPace.
type pace struct {
	rate float64
	// due is when the next turn should begin.
	due time.Time
	// busy is how long the turns of this window took, and planned the time that the rate allows for their bytes.
	busy, planned time.Duration
	// slowRates holds the ideal rates of consecutive windows above maxShare.
	slowRates []float64
}

// current returns the rate in bytes per second.
func (p *pace) current() float64 { return cmp.Or(p.rate, InitialPace) }

// restAfter records a turn, and returns the rest that must follow it.
func (p *pace) restAfter(bytes int, began, ended time.Time) time.Duration {
	if began.Sub(p.due) > paceWindow { // discard the windows from before an idle period
		p.busy, p.planned, p.slowRates = 0, 0, nil
	}
	if began.Sub(p.due) > maxLag || began.Before(p.due) {
		p.due = began
	}
	took, planned := ended.Sub(began), time.Duration(float64(bytes)/p.current()*float64(time.Second))
	p.due = p.due.Add(planned)
	p.adapt(min(max(took, time.Microsecond), maxCounted), planned)
	return min(max(p.due.Sub(ended), minRestFactor*took), maxRest)
}

// adapt adds a turn to the window. A window ends early once its share is certain to be too high.
func (p *pace) adapt(took, planned time.Duration) {
	p.busy, p.planned = p.busy+took, p.planned+planned
	if p.planned < paceWindow && p.busy.Seconds() <= maxShare*paceWindow.Seconds() {
		return
	}
	p.endWindow(float64(p.busy) / float64(max(p.planned, 1)))
	p.busy, p.planned = 0, 0
}

// endWindow changes the rate if turns took too much or too little of the time.
func (p *pace) endWindow(share float64) {
	switch ideal := p.current() * targetShare / share; {
	case share > maxShare && p.current() > InitialPace:
		p.rate = max(ideal, InitialPace)
	case share > maxShare:
		if p.slowRates = append(p.slowRates, ideal); len(p.slowRates) < slowWindows {
			return
		}
		p.rate = slices.Max(p.slowRates) // the best window has the fewest stalls
	case share < minShare:
		p.rate = ideal
	case share < recoveryShare && p.current() < InitialPace:
		p.rate = min(ideal, InitialPace)
	}
	p.slowRates = nil
}
