package edge

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"catena/s3api/s3err"
	"catena/s3api/space"
	"catena/s3api/stage"
)

// A request is slow if it waits for its client, or in a queue. These rules apply only when another
// request needs the slot. So they can demand more than a bad mobile connection delivers: such a
// client is served as long as there is room.
const (
	// slowAfter is how far a request must be behind slowRate to lose its slot.
	slowAfter = 2 * time.Second
	// crowdedAfter is how far it must be behind crowdedRate, if its client or access key holds
	// more than half of all slots with requests that are that far behind. Otherwise one client
	// could occupy every slot with requests that are just fast enough, or that it replaces before
	// slowAfter. A queued request can lose its slot after this time, except to a write of its own
	// kind (writeKind).
	crowdedAfter = 250 * time.Millisecond
	// searchInterval is the time between two searches for slow requests.
	searchInterval = 50 * time.Millisecond
	// A request that has longQueue others ahead of it may search only every longSearchInterval. Those ahead search often enough.
	longQueue          = 64
	longSearchInterval = 250 * time.Millisecond
)

// slots limits the number of requests in progress. When no slot is free, requests wait for one, and
// client networks take turns. Meanwhile the slowest requests lose theirs. So slow requests may hold
// every slot while no other request needs one. If no request is slow, a network with many slots loses
// some to others (fairness), and so does a credential with many slots within its network (preemptNeighbor).
type slots struct {
	total int
	queue *budget

	mu      sync.Mutex
	holders map[*exchange]*claim
	// slow, ranked and usage have the remaining results of the last search. searchAt is the time of the
	// next one.
	slow, ranked []slowRequest
	usage        map[netip.Prefix]*networkUsage
	searchAt     time.Duration
	// noVictim caches the kinds of writes that may end no request in slow, until the next search.
	noVictim map[writeKind]bool
	// full has the stores that have refused requests because they were full, or on which uploads have failed.
	full map[space.Store]fullStore
	// backlog has the uploads that waited for data chains at the last count.
	backlog backlog
}

// newSlots returns n slots. The clients of one network can use 7 of 8, so that others do not depend
// on how long its requests take.
func newSlots(n int) *slots {
	s := &slots{total: n, queue: newBudget(int64(n), int64(n-n/8)), holders: map[*exchange]*claim{}, full: map[space.Store]fullStore{},
		noVictim: map[writeKind]bool{}}
	s.queue.inOrder, s.queue.fair.total = true, int64(n)
	return s
}

// take gets a slot for ex. It reports whether it got one within wait.
func (s *slots) take(ex *exchange, wait time.Duration) bool {
	c := s.queue.claim(ex, ex.client(), 1)
	if !c.isReady() && !s.wait(c, wait) {
		c.release()
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holders[ex] = c
	return true
}

// wait waits until c is granted, and reports whether it was. While it waits, it ends other requests.
func (s *slots) wait(c *claim, limit time.Duration) bool {
	ex := c.ex
	defer ex.stages.Record(stage.Queue, time.Now())
	// While ex waits, its connection can be evicted.
	ex.srv.conns.allowEviction(ex.c, func() { ex.cancel(nil) })
	began := ex.srv.clock()
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for waited := time.Duration(0); waited < limit; waited = ex.srv.clock() - began {
		if s.endSlowest(c) {
			ex.srv.overload.note(SlowRequestEnded, nil)
		} else if waited >= preemptAfter && (s.preempt(c) || s.preemptNeighbor(c)) {
			ex.srv.overload.note(RequestPreempted, nil)
		}
		timer.Reset(min(s.searchDelay(c), limit-waited))
		select {
		case <-c.ready:
			return !ex.cancelIfDisconnected()
		case <-ex.ctx.Done():
			return false
		case <-timer.C:
		}
	}
	ex.srv.overload.noteHolders("most_slots", s.queue.largest)
	return false
}

// searchDelay returns how long a waiting request sleeps before it looks for one to end. With hundreds of waiters,
// searchInterval costs a tenth of the processor time, even if there is nothing to end.
func (s *slots) searchDelay(c *claim) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.slow) == 0 && s.queue.isFarBack(c) {
		return longSearchInterval
	}
	return searchInterval
}

// isFarBack reports whether a claim waits behind longQueue others, and no other network has claims.
func (b *budget) isFarBack(c *claim) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	waiting := c.from.waiting
	return len(b.networks) == 1 && len(waiting) > longQueue && !slices.Contains(waiting[:longQueue], c)
}

// has reports whether ex has a slot.
func (s *slots) has(ex *exchange) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holders[ex] != nil
}

// release frees the slot of ex, if it still has one.
func (s *slots) release(ex *exchange) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c, ok := s.holders[ex]; ok {
		delete(s.holders, ex)
		c.release()
	}
}

// end ends a request that has a slot and is waiting, and frees the slot. It reports whether it did.
func (s *slots) end(ex *exchange) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.interrupt(ex, nil, (*claim).release)
}

// interrupt is end for callers that hold mu, so that the connection's next request cannot be ended
// instead. cause is as in conn.interrupt. The request may take a while to end, so its connection can be evicted from now
// on. Otherwise such requests could hold all connections.
func (s *slots) interrupt(ex *exchange, cause *s3err.Error, release func(*claim)) bool {
	c, ok := s.holders[ex]
	if !ok || !ex.c.interrupt(ex.cancel, cause) {
		return false
	}
	delete(s.holders, ex)
	ex.srv.conns.unprotect(ex.c)
	release(c)
	return true
}

// endSlowest ends the slowest request that may be ended for c. The slot goes to the next claim in the
// queue. It reports whether it ended one.
func (s *slots) endSlowest(c *claim) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := c.ex.srv.clock()
	if now >= s.searchAt {
		s.slow, s.ranked, s.searchAt = s.search(now), s.rank(now), now+searchInterval
		s.usage = usageOf(slices.Collect(maps.Values(s.holders)), s.total/safeNetworkShare)
		s.queue.shrinkReserve(now)
		clear(s.noVictim)
	}
	for !c.isReady() {
		i := s.slowestFor(c)
		if i < 0 {
			break
		}
		ex := s.slow[i].slot.ex
		s.slow = slices.Delete(s.slow, i, i+1)
		// It may have recovered or ended since the search.
		if ex.c.pace.isSlow(now) && s.interrupt(ex, nil, (*claim).release) {
			return true
		}
	}
	return false
}

// slowestFor returns the index of the slowest request that may be ended for c, or -1. It locks the queue only
// once, because thousands of claims can wait.
func (s *slots) slowestFor(c *claim) int {
	kind := c.ex.writeKind()
	if s.noVictim[kind] {
		return -1
	}
	hasKind := kind != writeKind{}
	s.queue.mu.Lock()
	defer s.queue.mu.Unlock()
	for i, slow := range slices.Backward(s.slow) {
		if s.queue.mayEnd(c, slow.slot) && !(hasKind && slow.queuedAs == kind) {
			return i
		}
	}
	if hasKind {
		s.noVictim[kind] = true
	}
	return -1
}

// slowRequest is a request that can lose its slot.
type slowRequest struct {
	slot   *claim
	crowd  int // how many such requests its client network or access key has
	behind time.Duration
	// queuedAs is the kind of a write that has waited in a queue for less than slowAfter, or zero.
	queuedAs writeKind
}

// search returns the slow requests. The last one loses its slot first. It is the one that is
// furthest behind, of the client and access key with the most slow requests. Sessions count for the
// key that obtained them.
func (s *slots) search(now time.Duration) (slow []slowRequest) {
	behind := map[*claim]time.Duration{}
	clients, keys := map[netip.Prefix]int{}, map[string]int{}
	for ex, slot := range s.holders {
		if d, crowded := ex.c.pace.lag(now); crowded >= crowdedAfter {
			behind[slot] = d
			clients[ex.client()]++
			keys[ex.keyOrigin()]++
		}
	}
	for slot, d := range behind {
		ex := slot.ex
		client, key := clients[ex.client()], keys[ex.keyOrigin()]
		r := slowRequest{slot: slot, crowd: client + key, behind: d}
		queued := ex.c.pace.queued()
		if d < slowAfter && !queued && 2*max(client, key) <= s.total {
			continue
		}
		if d < slowAfter && queued {
			r.queuedAs = ex.writeKind()
		}
		slow = append(slow, r)
	}
	slices.SortFunc(slow, compareSlowRequests)
	return slow
}

func compareSlowRequests(a, b slowRequest) int {
	return cmp.Or(cmp.Compare(a.crowd, b.crowd), cmp.Compare(a.behind, b.behind))
}
