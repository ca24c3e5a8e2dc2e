package edge

import (
	"errors"
	"net/netip"
	"slices"
)

// Many clients can share a network, as behind NAT. If one of them holds the network's slots with requests that are not slow, neither
// slots nor fairness ends any, and its neighbors would be refused. So a request that has waited for preemptAfter takes a slot of the
// credential with the most requests in its own network. It gets that slot directly, because the same client also fills the network's queue.
//
// A waiting request is not authenticated yet. So an anonymous neighbor can end requests too, but only while no slot is free and the
// network has more than an eighth of them.

// safeNetworkShare is the inverse of the share of all slots up to which the clients of a network do not preempt each other.
const safeNetworkShare = 8

var errNeighbor = errors.New("credential had the most slots of its network while others there needed one")

// neighbors describes who had the slots of one network at the last search.
type neighbors struct {
	total int
	// slots has the slots of each credential. The slowest request is the last.
	slots   map[credential][]*claim
	largest credential
	// byKey has the credential that a waiting request probably has, by signer.key. If several match, it is the one with the most slots.
	byKey map[string]credential
}

// groupNeighbors groups the result of slots.rank by network. It omits requests that are not authenticated yet.
func groupNeighbors(ranked []slowRequest) map[netip.Prefix]*neighbors {
	all := map[netip.Prefix]*neighbors{}
	for _, r := range ranked {
		if !r.slot.ex.isAuthenticated.Load() {
			continue
		}
		from := r.slot.from.prefix
		if all[from] == nil {
			all[from] = &neighbors{slots: map[credential][]*claim{}, byKey: map[string]credential{}}
		}
		all[from].add(r.slot)
	}
	return all
}

func (n *neighbors) add(slot *claim) {
	cred, key := slot.ex.credential(), slot.ex.req.Principal.AccessKey
	if cred.isDelegated {
		key = ""
	}
	n.total++
	n.slots[cred] = append(n.slots[cred], slot)
	if n.held(cred) > n.held(n.largest) {
		n.largest = cred
	}
	if n.held(cred) > n.held(n.byKey[key]) {
		n.byKey[key] = cred
	}
}

func (n *neighbors) held(cred credential) int64 { return int64(len(n.slots[cred])) }

// nextVictim removes and returns the next slot that a request with this signer.key may take, or nil. n may be nil.
func (n *neighbors) nextVictim(key string, f fairness) *claim {
	if n == nil || int64(n.total) <= f.total/safeNetworkShare || !f.mayPreempt(n.held(n.byKey[key]), n.held(n.largest)) {
		return nil
	}
	slots := n.slots[n.largest]
	n.slots[n.largest], n.total = slots[:len(slots)-1], n.total-1
	return slots[len(slots)-1]
}

// preemptNeighbor ends a request of another credential in the network of c, and gives its slot to c. It reports whether it ended one.
func (s *slots) preemptNeighbor(c *claim) bool {
	by := c.ex.signer()
	s.mu.Lock()
	defer s.mu.Unlock()
	handOver := func(slot *claim) { s.queue.handOver(slot, c) }
	for !c.isReady() {
		slot := s.neighbors[by.from].nextVictim(by.key, fairness{total: int64(s.total)})
		if slot == nil {
			break
		}
		if s.interrupt(slot.ex, slowDown().WithCause(errNeighbor), handOver) {
			return true
		}
	}
	return false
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
