package conversion

import (
	"context"
	"sync"
	"time"
)

const defaultRate = 32 << 20

// maxCredit limits the unused time that the rate limit carries over. Without any credit, every late timer would lower the rate.
const maxCredit = 10 * time.Millisecond

// pacer limits a rate of bytes. It is safe for concurrent use.
type pacer struct {
	bytesPerSecond int64

	mu sync.Mutex
	// next is the earliest time at which the rate allows another read.
	next time.Time
}

// wait waits until n more bytes are within the rate.
func (p *pacer) wait(ctx context.Context, n int) error {
	p.mu.Lock()
	if earliest := time.Now().Add(-maxCredit); p.next.Before(earliest) {
		p.next = earliest
	}
	p.next = p.next.Add(time.Duration(n) * time.Second / time.Duration(p.bytesPerSecond))
	pause := time.Until(p.next)
	p.mu.Unlock()
	return sleep(ctx, pause)
}
