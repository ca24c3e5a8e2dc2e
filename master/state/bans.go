package state

import (
	"slices"

	"catena/chain"
)

// Eviction records that a member or joiner left its chain because of a dispute.
type Eviction struct {
	Chain chain.ChainID
	Store chain.StoreID
	At    chain.Instant
	// RotatedIn is the epoch that ended, if the member only left its place as the tail. That causes no ban.
	RotatedIn chain.Epoch
}

func (e *Eviction) isRotation() bool { return !e.RotatedIn.IsZero() }

// bans keeps a store out of a chain for a while after its host has lost a dispute there.
//
// Invariant: a ban applies to all stores of a host, and to only one chain.
type bans struct {
	// evictions is Observed.Evictions.
	evictions []Eviction
	now       chain.Instant
	limits    *Limits
	hostOf    func(chain.StoreID) hostPath
}

// isBanned reports whether a store may not join a chain yet, because a replica on its host was evicted from it. The
// ban lasts twice Limits.Hold and doubles with each further eviction, up to 64 times Hold. Without new members the chain
// can evict no more, so this also limits the rate of evictions.
func (bn *bans) isBanned(c *Chain, id chain.StoreID) bool { return bn.banLeft(c, id) > 0 }

// banLeft returns how much longer a store is banned from a chain, or 0.
func (bn *bans) banLeft(c *Chain, id chain.StoreID) int64 {
	n, last := bn.evictionsOf(c, id)
	if n == 0 {
		return 0
	}
	return max(0, bn.limits.Hold<<min(n, 6)-int64(bn.now-last))
}

// evictionsOf returns how often a store's host was evicted from a chain, and when that last happened.
func (bn *bans) evictionsOf(c *Chain, id chain.StoreID) (n int, last chain.Instant) {
	for _, e := range bn.evictions {
		if e.Chain == c.Config.Chain && !e.isRotation() && bn.hostOf(e.Store) == bn.hostOf(id) {
			n, last = n+1, max(last, e.At)
		}
	}
	return n, last
}

// awaitsEvicted reports whether a chain waits for an evicted replica to join again. It does so as for an
// absent store, for ReplaceAfter from the first eviction.
func (bn *bans) awaitsEvicted(c *Chain, r chain.ReplicaID) bool {
	i := slices.IndexFunc(bn.evictions, func(e Eviction) bool { return e.Chain == c.Config.Chain && e.Store == r.Store && !e.isRotation() })
	return i >= 0 && !slices.Contains(c.Unfilled, r) && int64(bn.now-bn.evictions[i].At) < bn.limits.ReplaceAfter
}

// mayRejoinEarly reports whether a chain that cannot commit takes a former member back despite its backoff or ban, because it has the
// rows. Its dispute may have been with a member that is down now. A store that keeps failing, or loses another dispute, has no such claim.
func (bn *bans) mayRejoinEarly(c *chainView, s *storeView) bool {
	if !c.wasFilled(c.joiner(s.ID)) || s.health.Flaps > maxAwaitedFlaps {
		return false
	}
	_, evictedAt := bn.evictionsOf(c.Chain, s.ID)
	isLostSince := func(m *storeView) bool { return m.isDown && m.health.Since > evictedAt }
	return !bn.isBanned(c.Chain, s.ID) || slices.ContainsFunc(c.serving(), isLostSince)
}

// hasJustReturned reports whether a store has come back recently, and its host has lost no dispute in a chain since. Otherwise it may be up
// and still unable to reach the tail, and would interrupt the joiner whenever its ban ends.
func (bn *bans) hasJustReturned(c *Chain, s *storeView) bool {
	const maxBackoffFactor = 64
	isRecent := int64(bn.now-s.health.Since) <= 2*bn.limits.ReplaceAfter+maxBackoffFactor*bn.limits.Hold
	return isRecent && !slices.ContainsFunc(bn.evictions, func(e Eviction) bool {
		return e.Chain == c.Config.Chain && e.At >= s.health.Since && bn.hostOf(e.Store) == bn.hostOf(s.ID)
	})
}

// wasJustRotated reports whether a chain's present epoch began with a rotation for a dispute.
func (bn *bans) wasJustRotated(c *Chain) bool {
	return slices.ContainsFunc(bn.evictions, func(e Eviction) bool {
		return e.Chain == c.Config.Chain && e.isRotation() && e.RotatedIn == c.Config.Prev
	})
}
