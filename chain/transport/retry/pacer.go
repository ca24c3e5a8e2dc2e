package retry

import (
	"sync"
	"time"
)

// Pacer limits a rate by giving its callers turns, one after the other. Unlike a token bucket, it takes turns of any length.
// The zero value is ready to use, and it is safe for concurrent use.
type Pacer struct {
	mu        sync.Mutex
	busyUntil time.Time
}

// Reserve adds a turn of length d, and returns when it ends. The turn begins when the previous one ends, but at most credit ago.
// Without some credit, every late timer lowers the rate.
func (p *Pacer) Reserve(d, credit time.Duration) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if earliest := time.Now().Add(-credit); p.busyUntil.Before(earliest) {
		p.busyUntil = earliest
	}
	p.busyUntil = p.busyUntil.Add(d)
	return p.busyUntil
}

// BusyUntil returns when the last turn ends.
func (p *Pacer) BusyUntil() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.busyUntil
}
