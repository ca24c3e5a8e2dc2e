package master

import (
	"github.com/hashicorp/raft"

	"catena/chain/transport/ticks"
)

// guard stops voters whose disk hangs, shuts down dead ones, and starts an election
// while there is no leader. If all voters run in this process, it detects these
// failures without Raft's timeouts. These can then be so long that a leader with a
// slow disk stays the leader. It also notices nodes that are silent.
func (s *Server) guard() {
	tick := ticks.Next(s.cfg.Timing.Tick)
	for {
		select {
		case <-s.stopping:
			return
		case <-tick:
			tick = ticks.Next(s.cfg.Timing.Tick)
			s.countSilence()
			s.killStalled()
			s.endLostElection()
		case p := <-s.successions:
			s.campaign(p)
		case <-s.guardWake:
		}
		s.retireDead()
		s.elect()
	}
}

// retireDead shuts down dead voters.
func (s *Server) retireDead() {
	s.mu.Lock()
	var dead []*voter
	for _, v := range s.voters {
		if v.isDead() && !v.ended.Load() {
			dead = append(dead, v)
		}
	}
	s.mu.Unlock()
	for _, v := range dead {
		led := v.raft != nil && v.raft.State() == raft.Leader
		s.cfg.Logger.Error("voter died", "store", v.store.String(), "led", led, "err", v.log.Dead())
		s.met.deaths.Inc()
		v.stop()
	}
	if len(dead) > 0 {
		s.wake()
		signal(s.voterDied)
	}
}

// leader returns the voter that is the leader and has a quorum, or nil.
func (s *Server) leader() *voter {
	for _, v := range s.liveVoters() {
		if v.raft.State() == raft.Leader && s.hasQuorum(v) {
			return v
		}
	}
	return nil
}

// preparedLeader returns the leader once it has applied everything committed before its term, or nil.
func (s *Server) preparedLeader() *voter {
	if v := s.leader(); v != nil && v == s.prepared.Load() {
		return v
	}
	return nil
}

// Leads reports whether a voter of this process is the leader and ready for orders.
func (s *Server) Leads() bool { return s.preparedLeader() != nil }

// ledVoter returns the leader, or else a voter that follows one on another node. It returns nil if there is no leader.
func (s *Server) ledVoter() *voter {
	if v := s.leader(); v != nil {
		return v
	}
	for _, v := range s.liveVoters() {
		if _, id := v.raft.LeaderWithID(); id != "" && !s.isLocal(v) {
			if store, _ := storeOf(id); !s.hasDir(store) {
				return v
			}
		}
	}
	return nil
}

// hasQuorum reports whether a majority of the voters in v's configuration is running.
// Without one, Raft itself makes a leader step down only after Timing.Election. That is
// soon enough if there are voters on other nodes.
func (s *Server) hasQuorum(v *voter) bool {
	return !s.isLocal(v) || s.isMajority(v, func(*voter) bool { return true })
}

// isMajority reports whether a majority of the voters in v's configuration is running. A voter
// of this process is included only if counts returns true for it.
func (s *Server) isMajority(v *voter, counts func(*voter) bool) bool {
	servers, n := v.servers(), 0
	for _, sv := range servers {
		if sv.Suffrage != raft.Voter {
			continue
		}
		at := s.seatOf(sv)
		if o := s.runningVoter(sv.ID); o != nil && counts(o) || !at.node.IsZero() && s.runs(at) {
			n++
		}
	}
	return 2*n > voters(servers)
}
