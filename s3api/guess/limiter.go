package guess

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"
)

// Limits of failed sign-ins in each attemptWindow. There is none for a key alone, because a stranger could lock out its owner.
const (
	attemptWindow    = time.Minute
	maxKeyAttempts   = 5  // from one network with one key
	maxTotalAttempts = 50 // from one network, which may be the proxy of many users
	// attemptCounters bounds memory. Those who share a counter do so for one window.
	attemptCounters = 1 << 15
)

// Limiter limits failed sign-ins. The zero value is ready to use.
type Limiter struct {
	mu     sync.Mutex
	window *attemptCounts
}

type attemptCounts struct {
	began            time.Time
	seed             maphash.Seed
	byKey, byNetwork [attemptCounters]uint8
}

// Take counts an attempt before its result is known, so that concurrent ones cannot exceed the limits. It reports whether the
// attempt may go on. The caller calls refund once, unless the attempt was wrong.
func (l *Limiter) Take(from netip.Addr, name string) (refund func(), ok bool) {
	network := networkOf(from).String()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.window == nil || time.Since(l.window.began) >= attemptWindow {
		l.window = &attemptCounts{began: time.Now(), seed: maphash.MakeSeed()}
	}
	w := l.window
	withKey := &w.byKey[maphash.String(w.seed, network+" "+name)%attemptCounters]
	total := &w.byNetwork[maphash.String(w.seed, network)%attemptCounters]
	if *withKey >= maxKeyAttempts || *total >= maxTotalAttempts {
		return nil, false
	}
	*withKey++
	*total++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		*withKey--
		*total--
	}, true
}
