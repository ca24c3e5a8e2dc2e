package web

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

// attempts limits failed sign-ins. The zero value is ready to use.
type attempts struct {
	mu     sync.Mutex
	window *attemptCounts
}

type attemptCounts struct {
	began            time.Time
	seed             maphash.Seed
	byKey, byNetwork [attemptCounters]uint8
}

// take counts an attempt before its result is known, so that concurrent ones cannot exceed the limits.
func (a *attempts) take(from netip.Addr, accessKey string) (refund func(), ok bool) {
	network := netip.PrefixFrom(from, min(64, from.BitLen())).Masked().String()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.window == nil || time.Since(a.window.began) >= attemptWindow {
		a.window = &attemptCounts{began: time.Now(), seed: maphash.MakeSeed()}
	}
	w := a.window
	withKey := &w.byKey[maphash.String(w.seed, network+" "+accessKey)%attemptCounters]
	total := &w.byNetwork[maphash.String(w.seed, network)%attemptCounters]
	if *withKey >= maxKeyAttempts || *total >= maxTotalAttempts {
		return nil, false
	}
	*withKey++
	*total++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		*withKey--
		*total--
	}, true
}
