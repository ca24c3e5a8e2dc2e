package throttle

import (
	"maps"
	"sync"
	"time"
)

// minSweepSize is the number of keys below which a Limiter forgets none.
const minSweepSize = 1024

// Rate is a limit for the writes of one key.
type Rate struct {
	BytesPerSecond int
	// Burst is how far the writes may run ahead of the rate before they wait. MaxWait limits the wait.
	Burst, MaxWait time.Duration
}

// Limiter makes the writes of each key take turns. The zero value is ready to use, and it is safe for concurrent use.
type Limiter[K comparable] struct {
	mu sync.Mutex
	// busyUntil has the time at which the writes of each key so far would end at its rate. A time in the past means the same as no entry.
	busyUntil map[K]time.Time
	// sweepSize is the size of busyUntil at which such entries are removed.
	sweepSize int
}

// Reserve returns how long a write of size bytes must wait. If that exceeds r.MaxWait, it reserves nothing and returns false.
func (l *Limiter[K]) Reserve(key K, size int, r Rate) (wait time.Duration, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.busyUntil == nil {
		l.busyUntil = map[K]time.Time{}
	}
	if len(l.busyUntil) >= l.sweepSize {
		maps.DeleteFunc(l.busyUntil, func(_ K, until time.Time) bool { return !until.After(now) })
		l.sweepSize = max(2*len(l.busyUntil), minSweepSize)
	}
	ahead := max(l.busyUntil[key].Sub(now), 0)
	if wait = max(ahead-r.Burst, 0); wait > r.MaxWait {
		return 0, false
	}
	l.busyUntil[key] = now.Add(ahead + time.Duration(size)*time.Second/time.Duration(r.BytesPerSecond))
	return wait, true
}
