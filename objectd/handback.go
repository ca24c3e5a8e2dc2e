package objectd

import (
	"catena/chain"
	"catena/chain/index"
)

// handBackIfAsked hands back the lease of a tail that the masters are about to remove, and reports that. It runs at each tick,
// because reports may be lost and a restart reopens the lease.
//
// The hand-back is final for the epoch, so the replica must be in exactly the one for which the masters have asked.
func (r *indexReplica) handBackIfAsked() {
	epoch, asked := r.node.Map().HandBack[r.addr.chain]
	if !asked {
		return
	}
	self := r.addr.replica
	if s := r.core.Status(); s.Active && s.Config.Epoch == epoch && s.Config.Tail() == self {
		r.step(index.Drain{})
		r.node.cfg.Master.Report(chain.Report{Kind: chain.ReportHandedBack, Chain: r.addr.chain, Epoch: epoch, From: self, Replica: self})
	}
}

// HandBackLeases makes all tails of this node hand back their leases. They serve no more reads in their epochs, and their chains
// need not wait for the leases to expire. Call it only before Stop.
func (n *Node) HandBackLeases() {
	for _, r := range n.replicas.all() {
		if r, ok := r.(*indexReplica); ok {
			r.box.Post(index.Drain{})
		}
	}
}
