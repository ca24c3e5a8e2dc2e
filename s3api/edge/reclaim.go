package edge

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// maxEnded is the number of requests that one search ends at most.
const maxEnded = 64

// endWaiting ends requests that wait for their clients and use memory which others wait for. It
// chooses those that use the most, so that ordinary listings over slow links are ended last. All
// waiting claims share one search per interval: hundreds of them used to keep the processors busy.
func (b *budget) endWaiting(srv *Server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := srv.clock()
	if now < b.searchAt {
		return
	}
	b.searchAt = now + searchInterval
	ending, ended := b.endable(now), 0
	for _, w := range b.nextWaiters() {
		// A large claim may need the memory of several small ones.
		for freed := int64(0); freed < w.size && ended < maxEnded; ended++ {
			i := slices.IndexFunc(ending, func(c *claim) bool { return b.mayEnd(w, c) })
			if i < 0 || isBusyReader(w.ex, ending[i].ex, now) {
				break
			}
			freed += ending[i].size
			if srv.slots.end(ending[i].ex) {
				srv.overload.note(SlowRequestEnded, nil)
			}
			ending = slices.Delete(ending, i, i+1)
		}
	}
}

// isBusyReader reports whether a client needs the memory of its own listing for another listing, and has paused for less
// than slowAfter. One that reads a hundred at once pauses for each of them, and gains nothing if they fail.
func isBusyReader(waiter, holder *exchange, now time.Duration) bool {
	if behind, _ := holder.c.pace.lag(now); behind >= slowAfter || waiter.listed == (keyRange{}) {
		return false
	}
	a, ok := waiter.signer()
	b, _ := holder.signer()
	return ok && a == b
}

// nextWaiters returns the next claim of every network, and then a few of the others.
func (b *budget) nextWaiters() []*claim {
	var first, others []*claim
	for _, n := range b.turns {
		next := b.next(n)
		first = append(first, next)
		for _, c := range n.waiting[:min(len(n.waiting), maxEnded/4-len(others))] {
			if c != next {
				others = append(others, c)
			}
		}
	}
	return append(first, others...)
}

// endable returns the claims of requests that may be ended, the largest first. Their clients are slow, or
// have used the memory for long: a few that send large documents just fast enough could hold all of it.
func (b *budget) endable(now time.Duration) (claims []*claim) {
	for c := range b.granted {
		if c.size == 0 || b.protectQueued && c.ex.c.pace.queued() {
			continue
		}
		if c.ex.c.pace.isSlow(now) || c.ex.c.pace.isLong(now) {
			claims = append(claims, c)
		}
	}
	slices.SortFunc(claims, func(a, b *claim) int { return cmp.Compare(b.size, a.size) })
	return claims
}

var errHeldMemory = errors.New("long request held memory for documents while other clients needed it")

// blocksDocuments reports whether the request holds memory for its response, and another credential waits for one of its budgets. ex may be nil.
func (ex *exchange) blocksDocuments() bool {
	if ex == nil || ex.memory == nil {
		return false
	}
	bodies, unread := ex.srv.documentBudgets(ex.route.Op)
	return bodies.hasWaiterBesides(ex.credential()) || unread.hasWaiterBesides(ex.credential())
}

func (b *budget) hasWaiterBesides(own credential) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.turns, func(n *network) bool {
		return slices.ContainsFunc(n.waiting, func(c *claim) bool { return c.credential != own })
	})
}
