package master

import (
	"context"
	"slices"
	"strings"
	"time"

	"catena/chain"

	"github.com/hashicorp/raft"
)

// maintainVoters keeps a voter in each of up to maxVoters directories. It makes one change to
// Raft's configuration at a time. The voter of a lost directory is removed only when
// another directory can replace it. The new voter is added without a vote, and gets one
// when it has caught up. Voters are on different hosts, or else disks, if there are enough.
func (s *Server) maintainVoters(v *voter) {
	servers := v.servers()
	s.openMembers(servers)
	switch {
	case s.updateAddress(v, servers):
	case s.resetDamaged(v, servers):
	case s.removeLost(v, servers):
	case s.removeStalled(v, servers):
	case s.promoteVoter(v, servers):
	case s.addVoter(v, servers):
	case s.moveDrainedVoter(v, servers):
	case s.removeSurplus(v, servers):
	case s.spreadVoters(v, servers):
	default:
		s.wanted.Store(nil)
		s.stopRemoved(servers)
	}
	if s.recordsVoters() {
		s.announceVoters(v.servers())
	}
	s.committedBefore.Store(s.committedNow.Swap(v.raft.CommitIndex()))
}

func storeOf(id raft.ServerID) (chain.StoreID, bool) {
	s, err := chain.ParseID128(string(id))
	return s, err == nil
}

// runningVoter returns the voter of a server, or nil if it does not run in this process.
func (s *Server) runningVoter(id raft.ServerID) *voter {
	store, _ := storeOf(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.voters[store]
	if v == nil || v.raft == nil || v.isDead() || v.ended.Load() {
		return nil
	}
	return v
}

// removeLost removes a server that can no longer run.
func (s *Server) removeLost(v *voter, servers []raft.Server) bool {
	lost := slices.IndexFunc(servers, s.isLost)
	if lost < 0 {
		return false
	}
	if len(servers) <= s.maxVoters() && servers[lost].Suffrage == raft.Voter && !s.canReplace(servers, lost) {
		return false
	}
	if !s.canRemove(servers, lost) {
		return false
	}
	err := s.removeServer(v, servers[lost])
	s.logChange(err, "removed the voter of a lost directory", "failed to remove a lost voter; will retry", servers[lost].ID)
	return true
}

// canRemove reports whether the running voters are a majority without the i-th server. The change itself needs that.
func (s *Server) canRemove(servers []raft.Server, i int) bool {
	left := slices.Delete(slices.Clone(servers), i, i+1)
	wanted := voters(left)
	return 2*voters(slices.DeleteFunc(left, func(sv raft.Server) bool { return !s.runs(s.seatOf(sv)) })) > wanted
}

// removeServer removes a server from the configuration, and waits for the result.
func (s *Server) removeServer(leader *voter, sv raft.Server) error {
	s.leaving.Store(&sv)
	err := s.wait(context.Background(), leader, func() future { return leader.raft.RemoveServer(sv.ID, 0, s.cfg.Timing.Apply) })
	if err == nil {
		s.leaving.Store(nil)
	}
	return err
}

// logChange logs the result of a change of the voters with one of two constant messages.
func (s *Server) logChange(err error, done, failed string, id raft.ServerID) {
	if err != nil {
		s.cfg.Logger.Warn(failed, "store", string(id), "err", err)
		return
	}
	s.cfg.Logger.Info(done, "store", string(id))
}

// voters returns the number of servers that have a vote.
func voters(servers []raft.Server) (n int) {
	for _, sv := range servers {
		if sv.Suffrage == raft.Voter {
			n++
		}
	}
	return n
}

// promoteVoter grants a vote to a server that has caught up. It returns false
// if all running servers have a vote.
func (s *Server) promoteVoter(v *voter, servers []raft.Server) bool {
	for _, sv := range servers {
		if sv.Suffrage == raft.Voter || s.isLost(sv) {
			continue
		}
		if !s.hasReached(s.seatOf(sv), v.raft.AppliedIndex()) {
			return true // one change at a time
		}
		s.promoting.Store(&sv.ID)
		err := s.wait(context.Background(), v, func() future {
			return v.raft.AddVoter(sv.ID, sv.Address, 0, s.cfg.Timing.Apply)
		})
		s.promoting.Store(nil)
		s.forgetStall(s.seatOf(sv).node)
		s.logChange(err, "voter caught up and was given a vote", "failed to give a new voter its vote; will retry", sv.ID)
		return true
	}
	return false
}

// addVoter starts a server in a spare directory if there are too few.
func (s *Server) addVoter(v *voter, servers []raft.Server) bool {
	if len(servers) >= s.maxVoters() {
		return false
	}
	spares := s.spares(servers)
	if len(spares) == 0 {
		return false
	}
	s.addSpare(v, spares[0].seat)
	return true
}

// addSpare adds the server of a directory without a vote. If it does not run yet, a later call adds it.
func (s *Server) addSpare(v *voter, at seat) {
	if at.node.IsZero() {
		if d, ok := s.findDir(at.store); ok {
			s.ensureRunning(d, false)
		}
	} else if old := s.wanted.Swap(&at); old == nil || *old != at {
		s.wake() // the node's record must name the voter before it is added
		return
	}
	if !s.runs(at) {
		return
	}
	err := s.wait(context.Background(), v, func() future {
		return v.raft.AddNonvoter(serverID(at.store), s.address(at), 0, s.cfg.Timing.Apply)
	})
	s.logChange(err, "added a voter; it gets a vote when it has caught up", "failed to add a voter; will retry", serverID(at.store))
}

// stopRemoved stops the servers that are no longer members. Such a server was removed while
// its directory was away.
func (s *Server) stopRemoved(servers []raft.Server) {
	st := s.newest()
	for _, v := range s.liveVoters() {
		mayBeAdded := len(servers) < s.maxVoters() && !s.isDrained(st, seat{store: v.store})
		if !mayBeAdded && !slices.ContainsFunc(servers, func(sv raft.Server) bool { return sv.ID == serverID(v.store) }) {
			s.release(v)
		}
	}
}

// recordsVoters reports whether OnVoters is in use. The list of voters describes one node, so it is of no use
// once there are more.
func (s *Server) recordsVoters() bool {
	st := s.newest()
	return st == nil || len(st.Nodes) <= 1
}

// announceVoters sends the list of voters to recordVoters if it has changed. While a voter moves, there is one more than
// maxVoters. That list is not recorded: any majority of it contains a majority of the list before.
func (s *Server) announceVoters(servers []raft.Server) {
	var ids []chain.StoreID
	for _, sv := range servers {
		if id, ok := storeOf(sv.ID); ok && sv.Suffrage == raft.Voter {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b chain.StoreID) int { return strings.Compare(a.String(), b.String()) })
	if len(ids) > s.maxVoters() || slices.Equal(ids, s.announced) && (s.recorded.Load() != nil || !s.recordFailed.Swap(false)) {
		return
	}
	s.announced = ids
	select {
	case <-s.toRecord: // replace a list that has not been read
	default:
	}
	s.toRecord <- slices.Clone(ids)
}

// recordRetry is the time between two attempts to record the voters.
const recordRetry = time.Second

// recordVoters calls OnVoters outside the driver, because it writes to disks that may hang.
func (s *Server) recordVoters() {
	defer close(s.recorderDone)
	var failure error
	for {
		select {
		case <-s.stopping:
			return
		case ids := <-s.toRecord:
			s.recorded.Store(nil)
			if failure = s.tryRecord(ids, failure); failure != nil {
				s.pause(recordRetry)
				s.recordFailed.Store(true)
				continue
			}
			s.recorded.Store(&ids)
		}
	}
}

// tryRecord calls OnVoters. It logs an error only if the previous attempt did not fail: the text changes with each.
func (s *Server) tryRecord(ids []chain.StoreID, previous error) error {
	if s.cfg.OnVoters == nil {
		return nil
	}
	err := s.cfg.OnVoters(ids)
	if err != nil && previous == nil {
		s.cfg.Logger.Error("failed to record the list of voters; will retry", "err", err)
	}
	return err
}

// pause waits for d, or until the server is closed.
func (s *Server) pause(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-s.stopping:
	}
}
