package master

import (
	"slices"

	"catena/chain"
	"catena/master/raftlog"
	"catena/master/state"

	"github.com/hashicorp/raft"
)

// This file chooses the directories that hold a voter. If two of three voters share a disk, the server cannot start
// without that disk, however many copies of the objects are left.

// spare is a directory that can take a new voter.
type spare struct {
	Dir
	// sharesDisk is set if a server in Raft's configuration is on the same disk.
	sharesDisk bool
	// replaces is set if its store replaces a lost one.
	replaces bool
}

// rank returns a number that is lower for better spares.
func (s spare) rank() (n int) {
	if s.sharesDisk {
		n += 2
	}
	if !s.replaces {
		n++
	}
	return n
}

// spares returns the directories that can take a new voter, the best one first.
func (s *Server) spares(servers []raft.Server) (found []spare) {
	st := s.newest()
	if st == nil {
		return nil
	}
	for _, d := range s.cfg.Dirs {
		isMember := slices.ContainsFunc(servers, func(sv raft.Server) bool { return sv.ID == serverID(d.Store) })
		rec := st.Store(d.Store)
		if isMember || rec == nil || rec.State != chain.StoreLive || s.obs.down(d.Store) || s.isUnusable(d.Store) {
			continue
		}
		found = append(found, spare{Dir: d, sharesDisk: sharesDisk(st, d.Store, servers), replaces: !rec.Replaces.IsZero()})
	}
	slices.SortStableFunc(found, func(a, b spare) int { return a.rank() - b.rank() })
	return found
}

// isUnusable reports whether the directory of a store cannot hold a voter until the next start.
func (s *Server) isUnusable(id chain.StoreID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.voters[id]
	return s.unusable[id] != nil || v != nil && v.isDead()
}

// ensureRunning reports whether the server of a directory runs. If not, it starts it in the background, because the disk may
// hang.
func (s *Server) ensureRunning(d Dir) (runs bool) {
	if s.runningVoter(serverID(d.Store)) != nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.starting[d.Store] && s.voters[d.Store] == nil {
		s.starting[d.Store] = true
		go func() {
			v, err := s.openSpare(d)
			s.adoptSpare(d.Store, v, err)
		}()
	}
	return false
}

// openSpare opens and runs the server of a directory. It keeps the files of an earlier membership, because they hold the
// votes that the server has cast.
func (s *Server) openSpare(d Dir) (*voter, error) {
	if _, err := raftlog.Exists(d.FS); err != nil {
		return nil, err
	}
	v, err := s.openVoter(d)
	if err != nil {
		return nil, err
	}
	if err := s.run(v); err != nil {
		v.stop()
		return nil, err
	}
	return v, nil
}

// adoptSpare records the result of openSpare.
func (s *Server) adoptSpare(id chain.StoreID, v *voter, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.wake()
	delete(s.starting, id)
	if err != nil {
		s.cfg.Logger.Error("failed to create a voter", "store", id.String(), "err", err)
		s.unusable[id] = err
		return
	}
	s.voters[id] = v
	select {
	case <-s.stopping: // Close may have stopped the others already
		v.stop()
	default:
	}
}

// sharesDisk reports whether another one of the servers is in the failure domain of a store.
func sharesDisk(st *state.State, id chain.StoreID, servers []raft.Server) bool {
	own := st.Store(id)
	return own != nil && slices.ContainsFunc(servers, func(sv raft.Server) bool {
		otherID, _ := storeOf(sv.ID)
		other := st.Store(otherID)
		return otherID != id && other != nil && other.Domain == own.Domain
	})
}

// spreadVoters adds a server on a disk without one if two voters share a disk. Once it has a vote, removeSurplus removes one
// of the two. In this order, the masters survive the loss of any other disk during the move.
func (s *Server) spreadVoters(leader *voter, servers []raft.Server) bool {
	if s.sharingFollower(leader, servers) < 0 {
		return false
	}
	spares := s.spares(servers)
	if ready, _ := s.votersReady(); ready < MaxVoters || len(spares) == 0 || spares[0].sharesDisk {
		return false
	}
	s.addSpare(leader, spares[0].Dir)
	return true
}

// removeSurplus removes a follower if there are more than MaxVoters servers.
func (s *Server) removeSurplus(leader *voter, servers []raft.Server) bool {
	if len(servers) <= MaxVoters {
		return false
	}
	i := s.sharingFollower(leader, servers)
	if i < 0 { // a directory was moved to another disk meanwhile
		i = slices.IndexFunc(servers, func(sv raft.Server) bool { return sv.ID != serverID(leader.store) })
	}
	err := s.removeServer(leader, servers[i].ID)
	s.logChange(err, "removed a voter that was replaced by one on another disk", "failed to remove a surplus voter; will retry", servers[i].ID)
	return true
}

// sharingFollower returns the index of a follower that shares its disk with another server, or -1.
func (s *Server) sharingFollower(leader *voter, servers []raft.Server) int {
	st := s.newest()
	return slices.IndexFunc(servers, func(sv raft.Server) bool {
		id, _ := storeOf(sv.ID)
		return st != nil && id != leader.store && sharesDisk(st, id, servers)
	})
}
