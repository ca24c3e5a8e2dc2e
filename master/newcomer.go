package master

import (
	"slices"
	"time"

	"catena/chain"

	"github.com/hashicorp/raft"
)

// This file gives a new voter on another node a deadline. Its node may send heartbeats although the leader cannot
// dial it. The voter then never catches up, and no other one is added while it waits for its vote.

// newcomer is a server on another node that has no vote yet.
type newcomer struct {
	id      raft.ServerID
	applied stallCounter
}

// watchNewcomer counts the ticks during which the newcomer's applied index has not changed. It is called at each tick.
func (dr *driver) watchNewcomer(servers []raft.Server) {
	i := slices.IndexFunc(servers, func(sv raft.Server) bool { return sv.Suffrage != raft.Voter && !dr.s.seatOf(sv).node.IsZero() })
	if i < 0 {
		dr.newcomer = newcomer{}
		return
	}
	if dr.newcomer.id != servers[i].ID {
		dr.newcomer = newcomer{id: servers[i].ID}
	}
	at := dr.s.seatOf(servers[i])
	o, _ := dr.s.nodes.get(at.node)
	if d := findDir(o.dirs, at.store); d != nil {
		dr.newcomer.applied.observe(int(d.Applied) + 1) // the counter ignores 0
	}
}

// removeStalled removes a newcomer that has made no progress for Limits.Patience. It reports whether it has tried.
func (dr *driver) removeStalled(leader *voter, servers []raft.Server) bool {
	i := slices.IndexFunc(servers, func(sv raft.Server) bool { return sv.ID == dr.newcomer.id && sv.Suffrage != raft.Voter })
	stalledFor := time.Duration(dr.newcomer.applied.ticks) * dr.s.cfg.Timing.Tick
	if i < 0 || stalledFor < time.Duration(dr.s.cfg.Limits.Patience) || !dr.canRemove(servers, i) {
		return false
	}
	node := dr.s.seatOf(servers[i]).node
	dr.forgetStall(node)
	dr.stalledNodes = append(dr.stalledNodes, node)
	dr.newcomer = newcomer{}
	dr.s.cfg.Logger.Warn("new voter makes no progress; check that the leader can dial its node's advertised address",
		"store", string(servers[i].ID), "node", node.String())
	dr.removeServer(leader, servers[i], "removed a new voter that made no progress", "failed to remove a stalled voter; will retry")
	return true
}

// forgetStall restores the rank of a node's spares.
func (dr *driver) forgetStall(node chain.NodeID) {
	dr.stalledNodes = slices.DeleteFunc(dr.stalledNodes, func(n chain.NodeID) bool { return n == node })
}
