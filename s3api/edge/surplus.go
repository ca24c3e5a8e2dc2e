package edge

import (
	"maps"
	"net/netip"
	"sync"
	"time"
)

// A client may keep sending after its request was refused. The server reads some of that, so that the client gets the
// response. But if it read everything as fast as it arrives, hundreds of such connections would keep the processors busy:
// an upload of 1 MiB took 17 s beside them. So these bytes are read at a limited rate. The networks that send them get
// equal shares of it, so that none waits for the bytes of another.

// surplusRate is the number of bytes a second that are read although nobody needs them. At this rate, that takes a few
// percent of a processor.
const surplusRate = 128 << 20

const (
	// maxSurplusWait limits the debt of a network. Connections that are evicted do not wait for theirs.
	maxSurplusWait = 2 * time.Second
	// surplusSweep is the time between two searches for networks without debt.
	surplusSweep = 10 * time.Millisecond
)

// surplus paces the reading of bytes that nobody needs.
type surplus struct {
	mu sync.Mutex
	// paidAt has the time at which the bytes that a network has sent would have arrived at its share of surplusRate.
	paidAt  map[netip.Prefix]time.Duration
	sweepAt time.Duration
}

// read returns how long to wait after n bytes were read from a network, before the next ones.
func (s *surplus) read(from netip.Prefix, n int, now time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.paidAt == nil {
		s.paidAt = map[netip.Prefix]time.Duration{}
	}
	if now >= s.sweepAt {
		s.sweepAt = now + surplusSweep
		maps.DeleteFunc(s.paidAt, func(_ netip.Prefix, paidAt time.Duration) bool { return paidAt <= now })
	}
	s.paidAt[from] = max(s.paidAt[from], now)
	cost := time.Duration(n) * time.Second / surplusRate * time.Duration(len(s.paidAt))
	s.paidAt[from] = min(s.paidAt[from]+cost, now+maxSurplusWait)
	if wait := s.paidAt[from] - now; wait >= time.Millisecond { // timers are not more exact
		return wait
	}
	return 0
}

// readSurplus waits after a read of n bytes that nobody needs. Eviction ends the wait, because the listener may wait for
// this connection to end.
func (c *conn) readSurplus(n int) {
	from := clientNetwork(addrOf(c.remote))
	if c.exchange != nil {
		from = c.exchange.client()
	}
	if wait := c.srv.surplus.read(from, n, c.srv.clock()); wait > 0 {
		select {
		case <-time.After(wait):
		case <-c.evicted:
		}
	}
}
