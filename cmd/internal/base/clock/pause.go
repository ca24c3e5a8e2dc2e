package clock

import (
	"sync"
	"sync/atomic"

	"catena/chain"
)

// The monotonic clock of a virtual machine can stand still during a pause. If the wall clock is corrected afterwards, it
// jumps forward against the monotonic one. A step by an operator or by NTP looks the same, so the detector only reports
// the jump, and never changes the monotonic reading. See chain/DESIGN.md, rule 31.

const (
	// maxJump is the largest jump that is ignored. It is less than the margin that a lease of one second leaves.
	maxJump = 20 * chain.Millisecond
	// maxReadTime is the time within which both clocks must be read to be compared.
	maxReadTime = maxJump / 4
)

// pauseDetector reads two clocks, in nanoseconds, and notices when one jumps against the other.
type pauseDetector struct {
	mono, wall func() int64
	// mu serializes the changes of last, which is nil before the first reading.
	mu   sync.Mutex
	last atomic.Pointer[jump]
}

// jump is the state after a jump in either direction.
type jump struct {
	// lead is the wall clock minus the monotonic one.
	lead      int64
	resumedAt chain.Instant
}

func (j *jump) explains(mono, wall int64) bool {
	return j != nil && max(wall-mono-j.lead, j.lead-(wall-mono)) <= maxJump
}

func (j *jump) now(mono, wall int64) chain.Now {
	return chain.Now{Mono: chain.Instant(mono), WallMs: wall / chain.Millisecond, ResumedAt: j.resumedAt}
}

func (d *pauseDetector) now() chain.Now {
	last := d.last.Load() // before the clocks, so that resumedAt is not later than mono
	if mono, wall := d.mono(), d.wall(); last.explains(mono, wall) {
		return last.now(mono, wall)
	}
	return d.checkJump()
}

// checkJump reads the clocks again, because the thread may only have been preempted between the readings.
func (d *pauseDetector) checkJump() chain.Now {
	d.mu.Lock()
	defer d.mu.Unlock()
	mono, wall := d.readTogether()
	last := d.last.Load()
	if last.explains(mono, wall) {
		return last.now(mono, wall)
	}
	next := &jump{lead: wall - mono}
	if last != nil {
		next.resumedAt = last.resumedAt
		if next.lead > last.lead {
			next.resumedAt = chain.Instant(mono)
		}
	}
	d.last.Store(next)
	return next.now(mono, wall)
}

func (d *pauseDetector) readTogether() (mono, wall int64) {
	for {
		before := d.mono()
		if wall, mono = d.wall(), d.mono(); mono-before <= maxReadTime {
			return mono, wall
		}
	}
}
