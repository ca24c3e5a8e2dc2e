package master

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/master/raftlog"

	"github.com/hashicorp/raft"
)

// This file brings back a voter whose files were damaged or lost while it did not run. It has forgotten votes and entries, so
// the leader removes it first. The leader then permits a reset, which makes the directory a spare.

// ResetPermit confirms that a damaged voter is no longer a member.
type ResetPermit struct {
	Store chain.StoreID `json:"store"`
	// Request is the VoterStatus.ResetRequest that the leader saw before it committed Floor. So neither a delayed permit nor
	// a deposed leader can reset a member.
	Request uint64        `json:"request"`
	Floor   raftlog.Floor `json:"floor"`
}

// resetRequest returns VoterStatus.ResetRequest for a directory of this process. The caller holds mu.
func (s *Server) resetRequest(id chain.StoreID) uint64 {
	if !errors.Is(s.unusable[id], raftlog.ErrDamaged) || s.starting[id] || s.voters[id] != nil {
		return 0
	}
	return s.nextReset
}

// awaitingReset returns the directories of all live nodes that ask for a reset.
func (s *Server) awaitingReset() []DirReport {
	dirs := s.Dirs()
	for _, n := range s.nodes.alive() {
		dirs = append(dirs, n.dirs...)
	}
	return slices.DeleteFunc(dirs, func(d DirReport) bool { return d.ResetRequest == 0 })
}

// openMembers does for the leader's node what Follow does for the others. A member without a log then counts as damaged.
func (s *Server) openMembers(servers []raft.Server) {
	for _, sv := range servers {
		if d, ok := s.findDir(s.seatOf(sv).store); ok && sv.Suffrage == raft.Voter {
			s.ensureRunning(d, true)
		}
	}
}

// resetDamaged removes a damaged voter, or permits the reset of one that was removed. It reports whether it has tried either.
func (s *Server) resetDamaged(leader *voter, servers []raft.Server) bool {
	waiting := s.awaitingReset()
	if p := s.permit.Load(); p != nil && p.Floor.Term == s.preparedTerm {
		if d := findDir(waiting, p.Store); d != nil && d.ResetRequest == p.Request {
			return false // its node has yet to get the permit
		}
	}
	s.permit.Store(nil)
	for _, d := range waiting {
		switch i := slices.IndexFunc(servers, func(sv raft.Server) bool { return sv.ID == serverID(d.Store) }); {
		case i < 0:
			s.permitReset(leader, d)
			return true
		case s.canRemove(servers, i):
			err := s.removeServer(leader, servers[i])
			s.logChange(err, "removed a voter with damaged files", "failed to remove a damaged voter; will retry", servers[i].ID)
			return true
		}
	}
	return false
}

// permitReset commits an entry, which proves that the configuration without the voter is committed and current.
func (s *Server) permitReset(leader *voter, d DirReport) {
	err := s.barrier(context.Background(), leader)
	floor := raftlog.Floor{Index: leader.raft.CommitIndex(), Term: leader.raft.CurrentTerm()}
	if err != nil || floor.Term != s.preparedTerm {
		return // the next round tries again
	}
	p := &ResetPermit{Store: d.Store, Request: d.ResetRequest, Floor: floor}
	s.permit.Store(p)
	s.startReset(p)
}

// startReset resets a voter of this process if the permit answers its request. It does so in the background, because the
// disk may hang.
func (s *Server) startReset(p *ResetPermit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d, ok := s.findDir(p.Store)
	if !ok || p.Request == 0 || p.Request != s.resetRequest(p.Store) || s.isStopping() {
		return
	}
	s.nextReset++
	s.starting[d.Store] = true
	s.resets.Go(func() {
		err := raftlog.Reset(d.FS, d.Store.String(), p.Floor)
		if raftlog.IsFull(err) {
			s.cfg.Logger.Warn("disk too full to reset a damaged voter; will retry", "store", d.Store.String(), "err", err)
			s.awaitResetBackoff()
		}
		s.finishReset(p, err)
	})
}

const (
	minResetBackoff = time.Second
	maxResetBackoff = time.Minute
)

// awaitResetBackoff doubles the backoff, and waits that long or until the server stops.
func (s *Server) awaitResetBackoff() {
	s.mu.Lock()
	s.resetBackoff = min(max(2*s.resetBackoff, minResetBackoff), maxResetBackoff)
	due := time.After(s.resetBackoff)
	s.mu.Unlock()
	select {
	case <-due:
	case <-s.stopping:
	}
}

func (s *Server) finishReset(p *ResetPermit, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.wake()
	delete(s.starting, p.Store)
	if raftlog.IsFull(err) {
		return // the voter still counts as damaged, so it asks for a new permit
	}
	if err != nil {
		s.cfg.Logger.Error("failed to reset a damaged voter", "store", p.Store.String(), "err", err)
		s.unusable[p.Store] = fmt.Errorf("master: reset damaged voter %s: %w", p.Store, err)
		return
	}
	s.cfg.Logger.Warn("set the damaged files of a voter aside; its directory can hold a new voter", "store", p.Store.String())
	s.resetBackoff = 0
	s.wasReset.Store(p.Store, true)
	delete(s.unusable, p.Store)
	s.filesOf[p.Store] = chain.RecoveryOf(p.Floor.Term)
}

// WasReset reports whether this process has set aside the damaged files of a store's voter.
func (s *Server) WasReset(id chain.StoreID) bool {
	_, ok := s.wasReset.Load(id)
	return ok
}

func (s *Server) isStopping() bool {
	select {
	case <-s.stopping:
		return true
	default:
		return false
	}
}

// awaitResets waits until no reset changes files, or until ctx ends. The server must be stopping.
func (s *Server) awaitResets(ctx context.Context) {
	done := make(chan struct{})
	go func() { s.resets.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
