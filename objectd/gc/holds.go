package gc

import (
	"time"

	"catena/chain/tablet"
)

// HoldFor returns how long a read's hold lasts without a renewal, and how long a new tail removes nothing. It is at most
// Grace, so that a short grace frees space quickly.
func (c Config) HoldFor() time.Duration {
	return min(c.withDefaults().Grace, tablet.MaxHoldMs*time.Millisecond)
}

// isHeld reports whether a long read keeps a release row that is due. No read keeps one while space is short.
func (p *pass) isHeld(item tablet.ReleaseItem) bool {
	if u := p.w.cfg.InUse; u != nil {
		// InUse knows all reads, so a new tail need not wait. Lookups do not count, because a hot key always has some.
		return !p.early && u.Reading("", item.Release.Layout.Content())
	}
	return item.Held && !p.isSpaceShort()
}
