package edge

import (
	"errors"
	"net/netip"
	"slices"
)

// Many clients can share a network, as behind NAT. If one of them holds the network's slots with requests that are not slow, neither
// slots nor fairness ends any, and its neighbors would be refused. So a request that has waited for preemptAfter verifies its signature
// early, and takes a slot of the credential with the most requests in its own network. It gets that slot directly, because the
// large client also fills the network's queue.
//
// The slot returns to that queue afterwards, so each further request may have to preempt again. The victim is therefore the newest
// request, and the large client's older ones can finish.

// safeNetworkShare is the inverse of the share of all slots up to which the clients of a network do not preempt each other.
const safeNetworkShare = 8

var errNeighbor = errors.New("credential had the most slots of its network while others there needed one")

// networkUsage has the slots of one network at the last search, and the preemptions since.
type networkUsage struct {
	// slots has the slots of each credential. The newest request is the last.
	slots   map[credential][]*claim
	largest credential
}

// usageOf returns the usage of each network that has more than safe of the slots.
func usageOf(slots []*claim, safe int) map[netip.Prefix]*networkUsage {
	byNetwork := map[netip.Prefix][]*claim{}
	for _, slot := range slots {
		byNetwork[slot.from.prefix] = append(byNetwork[slot.from.prefix], slot)
	}
	usage := map[netip.Prefix]*networkUsage{}
	for from, held := range byNetwork {
		if len(held) > safe {
			usage[from] = newNetworkUsage(held)
		}
	}
	return usage
}

func newNetworkUsage(slots []*claim) *networkUsage {
	slices.SortFunc(slots, func(a, b *claim) int { return a.ex.start.Compare(b.ex.start) })
	u := &networkUsage{slots: map[credential][]*claim{}}
	for _, slot := range slots {
		if cred := slot.ex.verified.Load(); cred != nil {
			u.slots[*cred] = append(u.slots[*cred], slot)
		}
	}
	u.findLargest()
	return u
}

func (u *networkUsage) held(cred credential) int64 { return int64(len(u.slots[cred])) }

func (u *networkUsage) findLargest() {
	for cred := range u.slots {
		if u.held(cred) > u.held(u.largest) {
			u.largest = cred
		}
	}
}

// nextVictim removes and returns the next slot that a credential may take, or nil. u may be nil.
func (u *networkUsage) nextVictim(cred credential, f fairness) *claim {
	if u == nil || !f.mayPreempt(u.held(cred), u.held(u.largest)) {
		return nil
	}
	slots := u.slots[u.largest]
	u.slots[u.largest] = slots[:len(slots)-1]
	u.findLargest()
	return slots[len(slots)-1]
}

// preemptNeighbor ends a request of another credential in the network of c, and gives its slot to c. It reports whether it ended one.
func (s *slots) preemptNeighbor(c *claim) bool {
	if !s.isLarge(c.from.prefix) {
		return false
	}
	cred, ok := c.ex.verifyEarly()
	s.mu.Lock()
	defer s.mu.Unlock()
	usage, handOver := s.usage[c.from.prefix], func(slot *claim) { s.queue.handOver(slot, c) }
	for ok && !c.isReady() {
		slot := usage.nextVictim(cred, fairness{total: int64(s.total)})
		if slot == nil {
			break
		}
		if s.interrupt(slot.ex, slowDown().WithCause(errNeighbor), handOver) {
			usage.slots[cred] = append(usage.slots[cred], c)
			return true
		}
	}
	return false
}

// isLarge reports whether the clients of a network may preempt each other.
func (s *slots) isLarge(from netip.Prefix) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.usage[from] != nil
}

// verifyEarly returns the credential of a request that waits for a slot. ok is false if it has no valid signature, or one that
// needs its body, as forms and IAM calls do.
func (ex *exchange) verifyEarly() (cred credential, ok bool) {
	if !ex.triedEarly && ex.verified.Load() == nil {
		ex.triedEarly = true
		route, host, claim, stages := ex.route, ex.host, ex.claim, ex.stages
		res, err := ex.verify()
		mustWait := ex.admitGuess(err) != nil // a slot would reveal that a guess is right
		if err == nil && res != nil && !mustWait {
			ex.noteVerified(res)
		}
		ex.route, ex.host, ex.claim, ex.stages = route, host, claim, stages // a refusal must not depend on this attempt
	}
	if cred := ex.verified.Load(); cred != nil {
		return *cred, !cred.isAnonymous
	}
	return credential{}, false
}

// handOver ends a granted claim and grants a waiting one of the same size and network in its place.
func (b *budget) handOver(granted, c *claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if slices.Contains(c.from.waiting, c) {
		b.stopWaiting(c)
		b.accept(c)
		close(c.ready)
	}
	b.end(granted)
}
