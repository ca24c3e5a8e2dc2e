package edge

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"
)

var errPreempted = errors.New("client network had the most slots while others needed one")

// preempt ends a request whose slot c can use, whatever its speed. It is the slowest one of the
// network with the most slots. preempt reports whether it ended one.
func (s *slots) preempt(c *claim) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	release := func(slot *claim) { s.queue.releasePreempted(slot, c.ex.srv.clock()) }
	for i := len(s.ranked) - 1; i >= 0 && !c.isReady(); i-- {
		ex := s.ranked[i].slot.ex
		if slot := s.holders[ex]; slot != nil && !s.queue.mayPreempt(c, slot) {
			return false
		}
		s.ranked = s.ranked[:i]
		if s.interrupt(ex, slowDown().WithCause(errPreempted), release) {
			return true
		}
	}
	return false
}

// rank returns all requests with slots. The slowest of the network with the most slots is the last.
func (s *slots) rank(now time.Duration) (all []slowRequest) {
	held := map[netip.Prefix]int{}
	for ex := range s.holders {
		held[ex.client()]++
	}
	for ex, slot := range s.holders {
		_, behind := ex.c.pace.lag(now)
		all = append(all, slowRequest{slot: slot, crowd: held[ex.client()], behind: behind})
	}
	slices.SortFunc(all, compareSlowRequests)
	return all
}

// mayPreempt reports whether c may take the slot of a granted claim.
func (b *budget) mayPreempt(c, slot *claim) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.fair.mayPreempt(c.from.held, slot.from.held)
}

// releasePreempted releases the slot of a preempted request to networks with few slots.
func (b *budget) releasePreempted(slot *claim, now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fair.preempted(slot.from.held, now)
	b.end(slot)
}

// shrinkReserve releases slots of the reserve that are no longer needed.
func (b *budget) shrinkReserve(now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fair.shrink(now)
	b.grant()
}

// largest returns the networks that hold most of the budget, with their amounts, for the log.
func (b *budget) largest() []any {
	b.mu.Lock()
	defer b.mu.Unlock()
	held := map[netip.Prefix]int64{}
	for _, n := range b.networks {
		held[n.prefix] = n.held
	}
	return largestAttrs(held)
}

// largestAttrs returns log attributes for the three networks with the largest amounts.
func largestAttrs(amounts map[netip.Prefix]int64) (attrs []any) {
	all := slices.SortedFunc(maps.Keys(amounts), func(a, b netip.Prefix) int { return cmp.Compare(amounts[b], amounts[a]) })
	for _, n := range all[:min(len(all), 3)] {
		attrs = append(attrs, slog.Int64(partyName(n), amounts[n]))
	}
	return attrs
}
