package master

import (
	"context"
	"slices"

	"catena/chain"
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

// sharesDisk reports whether another one of the servers is in the failure domain of a store.
func sharesDisk(st *state.State, id chain.StoreID, servers []raft.Server) bool {
	own := st.Store(id)
	return own != nil && slices.ContainsFunc(servers, func(sv raft.Server) bool {
		otherID, _ := storeOf(sv.ID)
		other := st.Store(otherID)
		return otherID != id && other != nil && other.Domain == own.Domain
	})
}

// spreadVoters removes a follower that shares its disk with another voter, if a disk without one has a spare directory.
// addVoter then chooses that directory. Meanwhile the masters need both other voters, so all must be ready.
func (s *Server) spreadVoters(leader *voter, servers []raft.Server) bool {
	st := s.newest()
	if st == nil {
		return false
	}
	i := slices.IndexFunc(servers, func(sv raft.Server) bool {
		id, _ := storeOf(sv.ID)
		return id != leader.store && sharesDisk(st, id, servers)
	})
	if i < 0 {
		return false
	}
	spares := s.spares(servers)
	if ready, _ := s.votersReady(); ready < MaxVoters || len(spares) == 0 || spares[0].sharesDisk {
		return false
	}
	err := s.wait(context.Background(), leader, func() future {
		return leader.raft.RemoveServer(servers[i].ID, 0, s.cfg.Timing.Apply)
	})
	s.logChange(err, "removed a voter that shares its disk with another one", "failed to remove a voter from a shared disk; will retry", servers[i].ID)
	return true
}
