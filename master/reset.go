package master

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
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
func (l *localVoters) resetRequest(id chain.StoreID) uint64 {
	if !errors.Is(l.unusable[id], raftlog.ErrDamaged) || l.starting[id] || l.voters[id] != nil {
		return 0
	}
	return l.nextReset
}

// awaitingReset returns the directories of all live nodes that ask for a reset.
func (dr *driver) awaitingReset() []DirReport {
	dirs := dr.s.Dirs()
	for _, n := range dr.s.nodes.alive() {
		dirs = append(dirs, n.dirs...)
	}
	return slices.DeleteFunc(dirs, func(d DirReport) bool { return d.ResetRequest == 0 })
}

// openMembers does for the leader's node what Follow does for the others. A member without a log then counts as damaged.
func (dr *driver) openMembers(servers []raft.Server) {
	for _, sv := range servers {
		if d, ok := dr.s.local.findDir(dr.s.seatOf(sv).store); ok && sv.Suffrage == raft.Voter {
			dr.s.local.ensureRunning(d, true)
		}
	}
}

// resetDamaged removes a damaged voter, or permits the reset of one that was removed. It reports whether it has tried either.
func (dr *driver) resetDamaged(leader *voter, servers []raft.Server) bool {
	waiting := dr.awaitingReset()
	if p := dr.s.permit.Load(); p != nil && p.Floor.Term == dr.preparedTerm {
		if d := findDir(waiting, p.Store); d != nil && d.ResetRequest == p.Request {
			return false // its node has yet to get the permit
		}
	}
	dr.s.permit.Store(nil)
	for _, d := range waiting {
		switch i := slices.IndexFunc(servers, func(sv raft.Server) bool { return sv.ID == serverID(d.Store) }); {
		case i < 0:
			dr.permitReset(leader, d)
			return true
		case dr.canRemove(servers, i):
			dr.removeServer(leader, servers[i], "removed a voter with damaged files", "failed to remove a damaged voter; will retry")
			return true
		}
	}
	return false
}

// permitReset commits an entry, which proves that the configuration without the voter is committed and current.
func (dr *driver) permitReset(leader *voter, d DirReport) {
	err := dr.s.barrier(context.Background(), leader)
	floor := raftlog.Floor{Index: leader.raft.CommitIndex(), Term: leader.raft.CurrentTerm()}
	if err != nil || floor.Term != dr.preparedTerm {
		return // the next round tries again
	}
	p := &ResetPermit{Store: d.Store, Request: d.ResetRequest, Floor: floor}
	dr.s.permit.Store(p)
	dr.s.local.startReset(p)
}

// startReset resets a voter of this process if the permit answers its request. It does so in the background, because the
// disk may hang.
func (l *localVoters) startReset(p *ResetPermit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d, ok := l.findDir(p.Store)
	if !ok || p.Request == 0 || p.Request != l.resetRequest(p.Store) || l.isStopping() {
		return
	}
	l.nextReset++
	l.starting[d.Store] = true
	l.resets.Go(func() {
		err := raftlog.Reset(d.FS, d.Store.String(), p.Floor)
		if raftlog.IsFull(err) {
			l.cfg.Logger.Warn("disk too full to reset a damaged voter; will retry", "store", d.Store.String(), "err", err)
			l.awaitResetBackoff()
		}
		l.finishReset(p, err)
	})
}

const (
	minResetBackoff = time.Second
	maxResetBackoff = time.Minute
)

// awaitResetBackoff doubles the backoff, and waits that long or until the server stops.
func (l *localVoters) awaitResetBackoff() {
	l.mu.Lock()
	l.resetBackoff = retry.Backoff(l.resetBackoff, minResetBackoff, maxResetBackoff)
	backoff := l.resetBackoff
	l.mu.Unlock()
	sleep(backoff, l.stopping)
}

func (l *localVoters) finishReset(p *ResetPermit, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.wake()
	delete(l.starting, p.Store)
	if raftlog.IsFull(err) {
		return // the voter still counts as damaged, so it asks for a new permit
	}
	if err != nil {
		l.cfg.Logger.Error("failed to reset a damaged voter", "store", p.Store.String(), "err", err)
		l.unusable[p.Store] = fmt.Errorf("master: reset damaged voter %s: %w", p.Store, err)
		return
	}
	l.cfg.Logger.Warn("set the damaged files of a voter aside; its directory can hold a new voter", "store", p.Store.String())
	l.resetBackoff = 0
	l.wasReset.Store(p.Store, true)
	delete(l.unusable, p.Store)
	l.filesOf[p.Store] = chain.RecoveryOf(p.Floor.Term)
}

// WasReset reports whether this process has set aside the damaged files of a store's voter.
func (s *Server) WasReset(id chain.StoreID) bool {
	_, ok := s.local.wasReset.Load(id)
	return ok
}

func (l *localVoters) isStopping() bool {
	select {
	case <-l.stopping:
		return true
	default:
		return false
	}
}

// awaitResets waits until no reset changes files, or until ctx ends. The server must be stopping.
func (l *localVoters) awaitResets(ctx context.Context) {
	done := make(chan struct{})
	go func() { l.resets.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
