package objectd

import (
	"context"
	"slices"

	"catena/chain"
	"catena/chain/wire"
)

// A disk that hangs stays live in the map until its node gives it up. If storage that all nodes share pauses, the map
// would let each node give up its disks for those of the others. So a node asks the others which disks work.

// CheckDisks returns the state of each disk that has not failed. It never waits for a disk. It makes the next periodic
// check write to the idle disks, so that a later call reports a frozen file system as hanging.
func (n *Node) CheckDisks() (states []wire.DiskState) {
	n.hangs.probeDue.Store(true)
	for id, d := range n.disks() {
		if !d.hasFailed() {
			states = append(states, wire.DiskState{
				Store: id, Hangs: d.stalledFor.Load() >= hangChecks, NearlyFull: d.st.NearlyFull(), WaitNanos: d.speed.published.Load(),
				Free: max(d.st.LastFree()-d.keptForIndex.Load(), 0), Headroom: d.st.Headroom(),
			})
		}
	}
	return states
}

// askRemoteDisks returns the disks of the other nodes that answer.
func (v *nodeView) askRemoteDisks() (all []wire.DiskState) {
	broadcast(v, func(ctx context.Context, p Peers, at chain.StoreID) ([]wire.DiskState, error) {
		return p.CheckDisks(ctx, at)
	}, func(_ chain.StoreID, disks []wire.DiskState) bool {
		all = append(all, disks...)
		return true
	})
	return all
}

// AllDisks is like CheckDisks, but adds the disks of the other nodes that answer.
func (n *Node) AllDisks() []wire.DiskState { return append(n.CheckDisks(), n.askRemoteDisks()...) }

// NearlyFullChains returns the chains with a member on a nearly full disk of this node, or of another that answers.
func (n *Node) NearlyFullChains() map[chain.ChainID]bool {
	stores, chains := map[chain.StoreID]bool{}, map[chain.ChainID]bool{}
	for id, d := range n.disks() {
		stores[id] = d.failure() == nil && d.st.NearlyFull()
	}
	for _, d := range n.askRemoteDisks() {
		stores[d.Store] = d.NearlyFull
	}
	if m := n.Map(); m != nil {
		for id, c := range m.Chains {
			if slices.ContainsFunc(slices.Concat(c.Serving, c.Syncing), func(r chain.ReplicaID) bool { return stores[r.Store] }) {
				chains[id] = true
			}
		}
	}
	return chains
}

// refreshRemoteDisks updates remoteDisks at each check. It asks the other nodes only if needed is set, which means that
// a local disk is about to count as hanging.
func (h *hangWatch) refreshRemoteDisks(needed bool) {
	works := map[chain.StoreID]bool{}
	if needed {
		for _, d := range h.askRemoteDisks() {
			works[d.Store] = !d.Hangs
		}
	}
	h.remoteDisks.Store(&works)
}

// addRemoteDisks adds the live stores of other nodes to the disks of this node that work or hang. A store whose node does
// not answer is neither. It reports whether there are such stores, and all have answered that they work.
//
// During Start, the node cannot ask yet, and trusts the map. But it does so only if one of its own disks works: without
// one, the start would fail, so it may as well wait.
func (h *hangWatch) addRemoteDisks(m *chain.Map, working, hanging map[chain.StoreID]bool) (allWork bool) {
	replies, remote, ownWorking := h.remoteDisks.Load(), h.remoteStores(m), len(working)
	for _, s := range remote {
		works, known := true, ownWorking > 0
		if replies != nil {
			works, known = (*replies)[s.ID]
		}
		switch {
		case known && works:
			working[s.ID] = true
		case known:
			hanging[s.ID] = true
		}
	}
	return replies != nil && len(remote) > 0 && len(working) == ownWorking+len(remote)
}
