package cluster

import (
	"maps"
	"sync"
	"time"
)

// minSweepSize is the number of keys below which a limiter forgets none.
const minSweepSize = 1024

// limiter makes the writes of each key take turns. The zero value is ready to use.
type limiter[K comparable] struct {
	mu sync.Mutex
	// next has the earliest time of the next write of each key. A time in the past means the same as no entry.
	next map[K]time.Time
	// sweepSize is the size of next at which such entries are removed.
	sweepSize int
}

// rate is a limit for the writes of one key.
type rate struct {
	bytesPerSecond int
	// burst is how far the writes may run ahead of the rate before they wait. maxWait limits the wait.
	burst, maxWait time.Duration
}

// reserve returns how long a write of size bytes must wait. If that exceeds r.maxWait, it reserves nothing and returns false.
func (l *limiter[K]) reserve(key K, size int, r rate) (wait time.Duration, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.next == nil {
		l.next = map[K]time.Time{}
	}
	if len(l.next) >= l.sweepSize {
		maps.DeleteFunc(l.next, func(_ K, next time.Time) bool { return !next.After(now) })
		l.sweepSize = max(2*len(l.next), minSweepSize)
	}
	ahead := max(l.next[key].Sub(now), 0)
	if wait = max(ahead-r.burst, 0); wait > r.maxWait {
		return 0, false
	}
	l.next[key] = now.Add(ahead + time.Duration(size)*time.Second/time.Duration(r.bytesPerSecond))
	return wait, true
}
