package master

import (
	"context"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/master/raftlog"

	"github.com/hashicorp/raft"
)

// This file handles voters on other nodes. The leader learns their state from heartbeats, and its replies list
// those that should run. Both are repeated, so no single message matters.

// seat is a directory of any node that holds, or can hold, a voter.
type seat struct {
	store chain.StoreID
	// node is zero for a directory of this process.
	node chain.NodeID
}

func (s *Server) seatOf(sv raft.Server) seat {
	id, _ := storeOf(sv.ID)
	return seat{store: id, node: s.cfg.remoteNode(sv.Address)}
}

// address returns the address of a seat in Raft's configuration.
func (c *Config) address(at seat) raft.ServerAddress {
	switch {
	case c.Network == nil:
		return serverAddr(at.store)
	case at.node.IsZero():
		return raftlog.Address(at.store.String(), c.self().String())
	}
	return raftlog.Address(at.store.String(), at.node.String())
}

// maxLag is the number of entries by which a voter on another node may seem to lag although it has caught up. Its
// progress is known only from its last heartbeat.
const maxLag = 32

// hasReached reports whether the voter of a seat runs and has applied a log index. One on another node does not
// count while its disk hangs. A candidate has reached no index, because the leader's entries do not arrive there.
func (s *Server) hasReached(at seat, index uint64) bool {
	if at.node.IsZero() {
		v := s.local.running(serverID(at.store))
		return v != nil && v.raft.AppliedIndex() >= index
	}
	o, _ := s.nodes.get(at.node)
	d := findDir(o.dirs, at.store)
	if o.lost != "" || d == nil || !d.runs() || d.Hangs {
		return false
	}
	return index == 0 || d.Role != RoleCandidate && d.Applied > 0 && d.Applied+maxLag >= index
}

// runs reports whether the voter of a seat runs. As in hasReached, one on another node does not while its disk hangs.
func (s *Server) runs(at seat) bool { return s.hasReached(at, 0) }

// isLost reports whether a server will not run again soon. An absent node gets as much time as an absent store,
// unless its server has no vote yet.
func (dr *driver) isLost(sv raft.Server) bool {
	at := dr.s.seatOf(sv)
	if at.node.IsZero() {
		return !dr.s.runs(at)
	}
	o, _ := dr.s.nodes.get(at.node)
	if o.lost != "" {
		return sv.Suffrage != raft.Voter || !dr.awaitsNode(at.node, dr.s.nodes.silence(&o))
	}
	d := findDir(o.dirs, at.store)
	return !o.record.ID.IsZero() && (d == nil || d.Role == RoleDead)
}

// awaitsNode reports whether an absent node still keeps its voters.
func (dr *driver) awaitsNode(id chain.NodeID, silence time.Duration) bool {
	st := dr.s.newest()
	return st == nil || int64(silence) < dr.s.cfg.Limits.With(st.Repair).ReplaceAfter || dr.s.maintenanceLeft(st)[id] > 0
}

func findDir(dirs []DirReport, id chain.StoreID) *DirReport {
	if i := slices.IndexFunc(dirs, func(d DirReport) bool { return d.Store == id }); i >= 0 {
		return &dirs[i]
	}
	return nil
}

func (d *DirReport) runs() bool { return d.Role != RoleDead && d.Role != RoleSpare }

// isLocal reports whether all servers in v's configuration belong to this process.
func (s *Server) isLocal(v *voter) bool {
	return !slices.ContainsFunc(v.servers(), func(sv raft.Server) bool { return !s.cfg.remoteNode(sv.Address).IsZero() })
}

// updateAddress adds this node to the address of a local server. The servers of a cluster that began without a
// network lack it, so voters on other nodes could not reach them. It reports whether it has tried a change.
//
// The race detector can report this change in hashicorp/raft 1.8.0, whose updateLastAppended reads a peer's ID without
// peerLock. The result is the same either way, because the ID is overwritten with an equal string.
func (dr *driver) updateAddress(leader *voter, servers []raft.Server) bool {
	for _, sv := range servers {
		at := dr.s.seatOf(sv)
		if dr.s.cfg.Network == nil || raftlog.NodeOf(sv.Address) != "" || !dr.s.local.hasDir(at.store) {
			continue
		}
		// For a member, AddNonvoter changes only the address.
		err := dr.s.wait(context.Background(), leader, func() future {
			return leader.raft.AddNonvoter(sv.ID, dr.s.cfg.address(at), 0, dr.s.cfg.Timing.Apply)
		})
		dr.logChange(err, "recorded the node of a voter", "failed to record the node of a voter; will retry", sv.ID)
		return true
	}
	return false
}

// HasVoter reports whether this process has a voter, even a dead one.
func (s *Server) HasVoter() bool { return len(s.local.all()) > 0 }

// Dirs describes the directories of this process for a Heartbeat.
func (s *Server) Dirs() (out []DirReport) {
	leader := s.leader()
	for _, d := range s.local.dirs() {
		r := DirReport{VoterStatus: s.local.status(d.Store, leader)}
		r.Node = s.cfg.self()
		if v := s.local.running(serverID(d.Store)); v != nil {
			r.Applied, r.Hangs = v.raft.AppliedIndex(), v.hangs.Load()
		}
		out = append(out, r)
	}
	return out
}

// Follow starts and stops the voters of this process as a leader on another node asks. It ignores a leader of an
// older term, whose configuration may lack a current member.
func (s *Server) Follow(ack *LeaderAck) {
	s.Fence(chain.RecoveryOf(ack.Term))
	if s.admitTerm(ack.Term) != nil || slices.ContainsFunc(s.local.live(), func(v *voter) bool { return v.raft.CurrentTerm() > ack.Term }) {
		return
	}
	if ack.Reset != nil {
		s.local.startReset(ack.Reset)
	}
	for _, d := range s.local.dirs() {
		isMember := slices.Contains(ack.Members, d.Store)
		if isMember || slices.Contains(ack.Wanted, d.Store) {
			s.local.ensureRunning(d, isMember)
		} else if v := s.local.running(serverID(d.Store)); v != nil {
			s.local.release(v)
		}
	}
}

// errLostVotes returns the error for a member whose directory has no log. It may have voted, so it must not run.
func errLostVotes(id chain.StoreID) error {
	return fmt.Errorf("master: voter %s: %w: it has lost its files", id, raftlog.ErrDamaged)
}

// remoteVoterStatus describes the servers in v's configuration that belong to other nodes.
func (s *Server) remoteVoterStatus(v *voter) (out []VoterStatus) {
	for _, sv := range v.servers() {
		at := s.seatOf(sv)
		if at.node.IsZero() {
			continue
		}
		status := VoterStatus{Store: at.store, Node: at.node, Role: RoleAbsent, Reason: "its node is absent"}
		if o, _ := s.nodes.get(at.node); o.isAlive() {
			status.Reason = "its node lacks the directory"
			if d := findDir(o.dirs, at.store); d != nil {
				status = d.VoterStatus
			}
		}
		out = append(out, status)
	}
	return out
}
