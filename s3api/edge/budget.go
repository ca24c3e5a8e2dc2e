package edge

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"catena/s3api/stage"
)

// budget is an amount that requests share: bytes of memory, request slots, or the jobs of a
// Semaphore. Client networks take turns, so none waits for all claims of another. By default, the newest
// claim of a network is granted first. When hundreds of requests arrive at once, later ones need not wait
// for them. But every other grant goes to the oldest claim if that has waited for longer than maxPassed,
// so that none is passed by others until it gives up. Listings of the same keys as the last one come after
// other listings, also of other networks, so a flood of one URL does not bury those.
type budget struct {
	// share is the most that the clients of one network can use.
	share int64
	// inOrder grants the claims of each credential in a network in the order in which they arrive.
	inOrder bool
	// shortFirst alternates between the oldest claim of a network and the one with the shortest announced body. Among
	// equal bodies the oldest request wins, so that some finish and free their memory.
	shortFirst bool
	// protectQueued exempts requests that wait for other requests from being ended.
	protectQueued bool
	// alternateSmallest alternates between the next network and the one with the smallest claim. Only a few large claims
	// fit at once, so hundreds of networks with large ones would otherwise delay a small one for many seconds.
	alternateSmallest bool

	mu       sync.Mutex
	free     int64
	fair     fairness
	networks map[netip.Prefix]*network // those with claims
	granted  map[*claim]struct{}
	turns    []*network // those with waiting claims, in the order of their turns
	// smallestNext is set if the smallest claim has the next turn.
	smallestNext bool
	// lastRange is like network.lastRange, for all networks.
	lastRange keyRange
	// searchAt is the time of the next search for slow clients.
	searchAt time.Duration
}

// maxPassed is how long other claims are preferred to a waiting one.
const maxPassed = time.Second

// network is what the clients of one network use of a budget.
type network struct {
	prefix  netip.Prefix
	claims  int // granted or waiting
	held    int64
	waiting []*claim // in the order in which they arrived, unless endTurnOf has changed it
	overlap int      // only used by endTurnOf
	// isMixed is clear if all waiting claims have the same credential. That saves endTurnOf a scan.
	isMixed bool
	// oldestNext reports whether the last grant went to another claim than the oldest.
	oldestNext bool
	// lastRange is the key range of the last claim that was granted after a wait.
	lastRange keyRange
}

// claim is the amount that a request uses or waits for.
type claim struct {
	of    *budget
	ex    *exchange // nil for TLS handshakes, and in tests of handlers
	from  *network
	size  int64
	since time.Time     // the start of its wait
	ready chan struct{} // closed when the claim is granted or dropped
	// gone reports whether nobody needs the claim any more. It is dropped instead of granted. May be nil.
	gone func() bool
	// listed is zero unless the claim is for a listing.
	listed keyRange
	// credential is only set if the claim has to wait.
	credential credential
	// resumes is set for a job that has yielded, and for the further turns of a request.
	resumes bool
}

// noWait is the ready of claims that need not wait.
var noWait = func() chan struct{} { c := make(chan struct{}); close(c); return c }()

func newBudget(total, share int64) *budget {
	return &budget{share: share, free: total, networks: map[netip.Prefix]*network{}, granted: map[*claim]struct{}{}}
}

// claim requests n for a client network, but at most a share. A claim of 0 is granted immediately.
func (b *budget) claim(ex *exchange, from netip.Prefix, n int64) *claim {
	return b.add(&claim{ex: ex, size: min(n, b.share)}, from)
}

// add is claim for a new claim with its size.
func (b *budget) add(c *claim, from netip.Prefix) *claim {
	c.of, c.ready = b, noWait
	b.mu.Lock()
	defer b.mu.Unlock()
	c.from = b.networks[from]
	if c.from == nil {
		c.from = &network{prefix: from}
		b.networks[from] = c.from
	}
	c.from.claims++
	if c.size == 0 || len(b.turns) == 0 && c.size <= b.free && b.mayHave(c) {
		b.accept(c)
		return c
	}
	c.since, c.ready, c.credential = time.Now(), make(chan struct{}), c.ex.credential()
	if len(c.from.waiting) == 0 {
		b.turns = append(b.turns, c.from)
	}
	c.from.isMixed = len(c.from.waiting) > 0 && (c.from.isMixed || c.from.waiting[0].credential != c.credential)
	c.from.waiting = slices.Insert(c.from.waiting, c.placeInQueue(), c)
	b.grant()
	return c
}

// placeInQueue returns the index for a new claim among the waiting ones of its network.
func (c *claim) placeInQueue() int {
	if c.resumes {
		if i := slices.IndexFunc(c.from.waiting, func(o *claim) bool { return o.credential == c.credential && !o.resumes }); i >= 0 {
			return i
		}
	}
	return len(c.from.waiting)
}

// isReady reports whether the claim has been granted.
func (c *claim) isReady() bool {
	select {
	case <-c.ready:
		return true
	default:
		return false
	}
}

// resize changes the size of a granted claim, even if the budget is exceeded.
func (c *claim) resize(size int64) {
	b := c.of
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.granted[c]; ok {
		b.charge(c, size-c.size)
		c.size = size
		b.grant()
	}
}

// release ends a claim, whether granted or not. It can be called more than once.
func (c *claim) release() {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	c.of.end(c)
}

// end is release for callers that hold mu.
func (b *budget) end(c *claim) {
	if _, ok := b.granted[c]; ok {
		b.charge(c, -c.size)
		delete(b.granted, c)
	} else if slices.Contains(c.from.waiting, c) {
		b.stopWaiting(c)
	} else {
		return // it has ended already
	}
	b.forget(c)
	b.grant()
}

// forget removes a claim that is neither granted nor waiting.
func (b *budget) forget(c *claim) {
	if c.from.claims--; c.from.claims == 0 {
		delete(b.networks, c.from.prefix)
	}
}

func (b *budget) charge(c *claim, n int64) {
	b.free -= n
	c.from.held += n
}

func (b *budget) accept(c *claim) {
	b.charge(c, c.size)
	b.granted[c] = struct{}{}
}

// overShare reports whether c exceeds the share of its network.
func (b *budget) overShare(c *claim) bool { return c.from.held+c.size > b.share }

// mayEnd reports whether the request of a granted claim may be ended for c if its client is slow. Another
// network must hold more than the network of c. Otherwise a few networks could use
// everything with requests that they replace before they are slow, and end the slow ones of all others.
func (b *budget) mayEnd(c, granted *claim) bool {
	return granted.from == c.from || !b.overShare(c) && granted.from.held > c.from.held
}

// mayHave reports whether the network of c may have more of what is free.
func (b *budget) mayHave(c *claim) bool {
	return !b.overShare(c) && !b.fair.isReserved(c.from.held, b.free)
}

// grant grants waiting claims until the next one does not fit. A network that may not have more does not
// block the others. The caller holds mu.
func (b *budget) grant() {
	for b.free > 0 {
		i := b.nextTurn()
		if i < 0 {
			return
		}
		n := b.turns[i]
		c := b.next(n)
		if c.gone != nil && c.gone() {
			b.stopWaiting(c)
			b.forget(c)
			close(c.ready)
			continue
		}
		if c.size > b.free {
			return
		}
		b.smallestNext = b.alternateSmallest && !b.smallestNext
		n.oldestNext, n.lastRange, b.lastRange = c != n.waiting[0], c.listed, c.listed
		b.stopWaiting(c)
		if len(n.waiting) > 0 { // its next turn is after those of the others
			b.turns = append(slices.Delete(b.turns, i, i+1), n)
		}
		b.endTurnOf(c.credential)
		b.accept(c)
		close(c.ready)
	}
}

// nextTurn returns the index of the network whose claim is granted next, or -1.
func (b *budget) nextTurn() int {
	if b.smallestNext {
		return b.smallestTurn()
	}
	repeated := -1
	for i, n := range b.turns {
		switch c := b.next(n); {
		case !b.mayHave(c):
		case !c.repeats(b.lastRange):
			return i
		case repeated < 0:
			repeated = i
		}
	}
	return repeated
}

// smallestTurn returns the index of the network whose next claim is the smallest, or -1.
func (b *budget) smallestTurn() int {
	turn, size := -1, int64(0)
	for i, n := range b.turns {
		if c := b.next(n); b.mayHave(c) && (turn < 0 || c.size < size) {
			turn, size = i, c.size
		}
	}
	return turn
}

// repeats reports whether the claim is for a listing of the range.
func (c *claim) repeats(r keyRange) bool { return c.listed == r && r != keyRange{} }

// next returns the claim of a network that is granted next. One that exceeds the network's share blocks no
// smaller one. Claims in order do, so that large ones get their turn too.
func (b *budget) next(n *network) *claim {
	oldest := n.waiting[0]
	if b.inOrder || n.oldestNext && (b.shortFirst || time.Since(oldest.since) > maxPassed) && !b.overShare(oldest) {
		return oldest
	}
	if b.shortFirst {
		return slices.MinFunc(n.waiting, func(a, b *claim) int {
			return cmp.Or(cmp.Compare(a.ex.bodyLength(), b.ex.bodyLength()), a.ex.start.Compare(b.ex.start))
		})
	}
	var repeated *claim
	for _, c := range slices.Backward(n.waiting) {
		if b.overShare(c) {
			continue
		}
		if !c.repeats(n.lastRange) {
			return c
		}
		repeated = cmp.Or(repeated, c)
	}
	return cmp.Or(repeated, oldest)
}

// stopWaiting removes a waiting claim.
func (b *budget) stopWaiting(c *claim) {
	i := slices.Index(c.from.waiting, c)
	c.from.waiting = slices.Delete(c.from.waiting, i, i+1)
	if len(c.from.waiting) == 0 {
		i := slices.Index(b.turns, c.from)
		b.turns = slices.Delete(b.turns, i, i+1)
	}
}

// wait waits until c is granted, and reports whether it was. While it waits, it ends requests that
// wait for their clients.
func (c *claim) wait(limit time.Duration) bool {
	defer c.ex.stages.Record(stage.Queue, time.Now())
	giveUp := time.After(limit)
	for {
		c.of.endWaiting(c.ex.srv)
		select {
		case <-c.ready:
			return true
		case <-c.ex.ctx.Done():
			return false
		case <-giveUp:
			return false
		case <-time.After(2 * searchInterval):
		}
	}
}
