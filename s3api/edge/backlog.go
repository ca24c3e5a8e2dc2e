package edge

import (
	"time"

	"catena/s3api/stage"
)

// If uploads arrive faster than the disks take them, all request slots fill with them. Each then takes many seconds, and
// their bodies no longer fit into memory, so they are written in small, slow pieces. So only some uploads may wait for
// the disks. The others wait for their turn, and are refused before their bodies are read.
//
// An upload that waits for its client does not add to this backlog. It gives up its place when another one needs it, and
// continues without one.

const (
	// maxBacklog is the number of places. That many uploads keep any disks busy.
	maxBacklog = 320
	// maxWithoutPlace is the length of the longest body that needs no place. Such bodies go to tablets, which have limits of
	// their own.
	maxWithoutPlace = 64 << 10
	// pacedByClient is the total wait for its client after which an upload gives up its place.
	pacedByClient = 50 * time.Millisecond
)

// newBacklogBudget returns the budget for uploads that wait for the disks. One network can use 7 of 8 places.
func newBacklogBudget() *budget {
	b := newBudget(maxBacklog, maxBacklog-maxBacklog/8)
	b.inOrder = true
	return b
}

// enterBacklog waits until a long upload may begin. It waits at most for what the wait for a slot has left of QueueWait.
func (ex *exchange) enterBacklog() (leave func(), err error) {
	if n := ex.req.Body.Length(); !ex.isUpload() || n >= 0 && n <= maxWithoutPlace {
		return func() {}, nil
	}
	c := ex.srv.backlog.claim(ex, ex.client(), 1)
	if c.isReady() {
		return c.release, nil
	}
	if c.longestWait() > ex.srv.cfg.QueueWait/4 {
		c.release() // it would wait in vain, and its client would send the body meanwhile
		return nil, slowDown()
	}
	defer ex.stages.Record(stage.Queue, time.Now())
	ex.req.beginQueue()
	defer ex.req.endQueue()
	giveUp := time.After(ex.srv.cfg.QueueWait - ex.stages[stage.Queue])
	for {
		c.of.releasePacedByClient(ex.srv.clock())
		select {
		case <-c.ready:
			return c.release, nil
		case <-time.After(searchInterval):
			continue
		case <-ex.ctx.Done():
		case <-giveUp:
		}
		c.release()
		return nil, slowDown()
	}
}

// longestWait returns how long the oldest claim of the same network has waited, or 0 if none waits.
func (c *claim) longestWait() time.Duration {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	if len(c.from.waiting) == 0 {
		return 0
	}
	return time.Since(c.from.waiting[0].since)
}

// releasePacedByClient releases the claims of requests that wait for their clients. All waiting claims share one search
// per interval.
func (b *budget) releasePacedByClient(now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now < b.searchAt {
		return
	}
	b.searchAt = now + searchInterval
	for c := range b.granted {
		if p := &c.ex.c.pace; !p.queued() && p.hasWaited(pacedByClient, now) {
			b.end(c)
		}
	}
}
