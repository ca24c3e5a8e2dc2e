package state

import (
	"slices"

	"catena/chain"
)

// Beside hard disks, SSDs serve the index. Tablets move to them for their class, and rotate until one is the tail, which serves the reads.
//
// Invariant: only a fault or a new member takes the tail from an SSD, so these rotations end.

// ssdUse returns State.SSDs if both SSDs and other stores stay. Otherwise all stores are alike.
func (st *State) ssdUse() chain.SSDUse {
	has := func(isSSD bool) bool {
		return slices.ContainsFunc(st.Stores, func(s *Store) bool { return s.Stays() && s.isSSD() == isSSD })
	}
	if st.SSDs == chain.SSDsLikeOthers || !has(true) || !has(false) {
		return chain.SSDsLikeOthers
	}
	return st.SSDs
}

func (s *Store) isSSD() bool { return s.Class == chain.ClassSSD }

// stayingForChunks returns the stores that stay and are meant for chunks, including absent and broken ones.
func (st *State) stayingForChunks() []*Store {
	if st.ssdUse() == chain.SSDsForIndex {
		return slices.DeleteFunc(st.stores().staying(), (*Store).isSSD)
	}
	return st.stores().staying()
}

// rotateToSSDs rotates the tablets that have a member on an SSD, but not their tail. It precedes the moves, which may take days.
func (bl *balancer) rotateToSSDs(movable []*chainView) {
	if bl.st.ssdUse() == chain.SSDsLikeOthers || bl.mayBeRestarting() {
		return
	}
	keeps := func(s *storeView) bool { return s.isSSD() && s.Stays() }
	for _, c := range movable {
		wantsRotation := c.Config.Kind == chain.KindIndex && !c.tail().isSSD() && slices.ContainsFunc(c.stores, keeps)
		if wantsRotation && bl.mayRotate(c) && len(bl.out.cmds) < maxPlaced {
			bl.out.change(c.Chain, ChangeChain{Kind: ChangeRotate, Replicas: []chain.ReplicaID{c.Config.Tail()}, Choice: true, Reason: "an SSD should serve its reads"})
		}
	}
}

// losesSSDTail reports whether a rotation would take the reads of a tablet from an SSD that should serve them.
func (bl *balancer) losesSSDTail(c *chainView) bool {
	last := len(c.stores) - 1
	return last > 0 && c.stores[last].isSSD() && !c.stores[last-1].isSSD() && bl.st.ssdUse() != chain.SSDsLikeOthers
}
