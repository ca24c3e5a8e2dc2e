package objectd

import "catena/chain/index"

// HandBackLeases makes all tails of this node hand back their leases. They serve no more reads in their epochs, and their chains
// need not wait for the leases to expire. Call it only before Stop.
func (n *Node) HandBackLeases() {
	for _, r := range n.replicas.all() {
		if r, ok := r.(*indexReplica); ok {
			r.box.post(index.Drain{})
		}
	}
}
