package edge

import (
	"errors"
	"net/netip"
	"slices"
)

// Many clients can share a network, as behind NAT. If one of them holds the network's slots with requests that are fast enough, neither
// slots nor fairness ends any, and its neighbors would be refused. So a request that has waited for preemptAfter takes the slot of the
// signer with the most requests in its own network. It gets that slot directly, because the same signer also fills the network's queue.
//
// The signer of a waiting request is not verified yet. So an anonymous neighbor can end requests too, but only of a signer with more
// than an eighth of all slots, and only while no slot is free.

// signerShare is the inverse of the share of all slots that a signer never loses to its neighbors.
const signerShare = 8

var errNeighbor = errors.New("access key or presigned URLs had the most slots of their network while others there needed one")

// neighbors has the slots of each signer at the last search.
type neighbors struct {
	slots   map[signer][]*claim // the slowest request is the last
	largest map[netip.Prefix]signer
}

// groupBySigner groups the result of slots.rank.
func groupBySigner(ranked []slowRequest) neighbors {
	n := neighbors{slots: map[signer][]*claim{}, largest: map[netip.Prefix]signer{}}
	for _, r := range ranked {
		by := r.slot.signer
		n.slots[by] = append(n.slots[by], r.slot)
		if largest, ok := n.largest[by.from]; !ok || len(n.slots[by]) > len(n.slots[largest]) {
			n.largest[by.from] = by
		}
	}
	return n
}

// nextVictim removes and returns the next slot that a signer may take from a neighbor, or nil. safe is the number of slots that the
// neighbor keeps.
func (n neighbors) nextVictim(of signer, safe int) *claim {
	largest := n.largest[of.from]
	slots := n.slots[largest]
	if len(slots) <= safe || !clearlyFewer(int64(len(n.slots[of])), int64(len(slots))) {
		return nil
	}
	n.slots[largest] = slots[:len(slots)-1]
	return slots[len(slots)-1]
}

// preemptNeighbor ends a request of another signer in the network of c, and gives its slot to c. It reports whether it ended one.
func (s *slots) preemptNeighbor(c *claim) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	handOver := func(slot *claim) { s.queue.handOver(slot, c) }
	for !c.isReady() {
		slot := s.neighbors.nextVictim(c.signer, max(s.total/signerShare, 1))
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
