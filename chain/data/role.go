package data

import "catena/chain"

// role is the replica's place in the configuration in force. Only Replica.configure and Replica.activate change it.
//
// Invariant: config is durable. While a newer configuration is being persisted, isActive is false, and the replica has no role.
type role struct {
	self     chain.ReplicaID
	chain    chain.ChainID
	config   chain.Config
	isActive bool
}

func (r *role) isHead() bool    { return r.isActive && r.config.Head() == r.self }
func (r *role) isTail() bool    { return r.isActive && r.config.Tail() == r.self }
func (r *role) isServing() bool { return r.isActive && r.config.Position(r.self) >= 0 }
func (r *role) isJoiner() bool  { return r.isActive && r.config.IsSyncing(r.self) }

// neighbours returns the replicas before and after this one, or zero. The joiner comes after the tail.
func (r *role) neighbours() (up, down chain.ReplicaID) {
	if r.isTail() && len(r.config.Syncing) > 0 {
		return r.config.Pred(r.self), r.config.Syncing[0]
	}
	return r.config.Pred(r.self), r.config.Succ(r.self)
}

// newReport returns this replica's report to the master about a replica.
func (r *role) newReport(kind chain.ReportKind, about chain.ReplicaID) chain.Report {
	return chain.Report{Kind: kind, Chain: r.chain, Epoch: r.config.Epoch, From: r.self, Replica: about}
}
