package gc

import (
	"context"
	"sync/atomic"
	"time"

	"catena/chain/tablet"
)

// HoldFor returns how long a read's hold lasts without a renewal, and how long a new tail removes nothing. It is at most
// Grace, so that a short grace frees space quickly.
func (c Config) HoldFor() time.Duration {
	return min(c.withDefaults().Grace, tablet.MaxHoldMs*time.Millisecond)
}

// isHeld reports whether a long read keeps a release row that is due.
func (p *pass) isHeld(ctx context.Context, item tablet.ReleaseItem) bool {
	held := item.Held
	if u := p.w.cfg.InUse; u != nil {
		// InUse knows all reads, so a new tail need not wait. Lookups do not count, because a hot key always has some.
		held = u.Reading("", item.Release.Content())
	}
	return held && !p.needsSpaceOf(ctx, &item)
}

// needsSpaceOf reports whether a release may have chunks on a nearly full disk.
func (p *pass) needsSpaceOf(ctx context.Context, item *tablet.ReleaseItem) bool {
	if len(p.fullChains()) == 0 {
		return p.early // an early pass needs space, but does not know where
	}
	size, err := p.w.sizeOf(ctx, item)
	if err != nil {
		return false // the next pass asks again
	}
	for id := range size.all {
		if p.fullChains()[id] {
			return true
		}
	}
	return size.isPartial
}

// onceValue is like sync.OnceValue, for a function that waits for the network. A wait for a mutex would stop the simulator's clock.
func onceValue[T any](f func() T) func() T {
	var value T
	var hasBegun atomic.Bool
	done := make(chan struct{})
	return func() T {
		if !hasBegun.Swap(true) {
			value = f()
			close(done)
		}
		<-done
		return value
	}
}
