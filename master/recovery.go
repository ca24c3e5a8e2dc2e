package master

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"catena/chain"
	"catena/master/raftlog"
	"catena/master/state"

	"github.com/hashicorp/raft"
)

// This file keeps the logs of different recovery numbers separate, and starts a new log after a restore.
//
// Invariant: all running voters belong to localVoters.recovery. Files from an earlier recovery number are erased before their
// directory gets a voter again. The votes in them no longer matter, because this process never talks to those masters again.

// Recovery returns the highest recovery number that this server has accepted.
func (s *Server) Recovery() uint32 { return s.local.recovery.Load() }

// Fence stops the voters of lower recovery numbers for good. Their directories become spares.
func (s *Server) Fence(recovery uint32) { s.local.fence(recovery) }

func (l *localVoters) fence(recovery uint32) {
	l.mu.Lock()
	if recovery <= l.recovery.Load() {
		l.mu.Unlock()
		return
	}
	l.recovery.Store(recovery)
	clear(l.unusable)
	old := slices.Collect(maps.Values(l.voters))
	l.mu.Unlock()
	for _, v := range old {
		l.release(v)
	}
}

// admitTerm implements raftlog.Hub.Admit.
func (s *Server) admitTerm(term uint64) error {
	if theirs, own := chain.RecoveryOf(term), s.Recovery(); theirs != own {
		return fmt.Errorf("master: request of a voter with recovery number %d, want %d", theirs, own)
	}
	return nil
}

// dropOutdated closes the voters whose files are from before a restore. It is called at the start, before any voter runs.
func (l *localVoters) dropOutdated() {
	recovery := l.cfg.Recovery
	l.filesOf = map[chain.StoreID]uint32{}
	for id, v := range l.voters {
		l.filesOf[id] = chain.RecoveryOf(v.log.Term())
		recovery = max(recovery, l.filesOf[id])
	}
	l.recovery.Store(recovery)
	for id, v := range l.voters {
		if l.filesOf[id] < recovery {
			l.cfg.Logger.Info("not starting a voter from before the masters were restored", "store", id.String())
			delete(l.voters, id)
			<-v.stop()
		}
	}
}

// eraseOutdated erases the files of a directory if they belong to a lower recovery number, or are obsolete. No voter may use them.
func (l *localVoters) eraseOutdated(d Dir, recovery uint32) error {
	l.mu.Lock()
	isOutdated := l.filesOf[d.Store] < recovery || l.obsolete[d.Store]
	l.mu.Unlock()
	if !isOutdated {
		return nil
	}
	if err := raftlog.Erase(d.FS); err != nil {
		return fmt.Errorf("master: voter %s: %w", d.Store, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.filesOf[d.Store] = recovery
	delete(l.obsolete, d.Store)
	return nil
}

// Works reports whether a voter of this process leads, or its voters can elect a leader by themselves.
func (s *Server) Works() bool {
	return s.leader() != nil || slices.ContainsFunc(s.local.live(), func(v *voter) bool { return s.isLocal(v) && s.hasQuorum(v) })
}

// Backup returns the newest state that this process knows, or nil if there is none. It needs no leader, because any committed
// state will do.
func (s *Server) Backup() *state.State {
	st := s.newest()
	if st == nil {
		return nil
	}
	st = st.Clone()
	st.Ops = nil
	st.Trust.Gossip = chain.GossipKey{} // a backup does not encrypt the state
	return st
}

// errOvertaken is returned by Seed if another restore has raised the recovery number meanwhile.
var errOvertaken = errors.New("another restore has a higher recovery number")

// Seed starts a new log with a restored state. Its voters are the recorded directories of this process. The caller must have
// called Fence with the state's recovery number, which no other masters may have.
func (s *Server) Seed(ctx context.Context, st *state.State) error {
	snapshot, err := st.EncodeSnapshot()
	if err != nil {
		return err
	}
	dirs := slices.DeleteFunc(slices.Clone(s.local.dirs()), func(d Dir) bool { return !slices.Contains(s.cfg.Recorded, d.Store) })
	if len(dirs) == 0 {
		return errors.New("master: seed: no recorded voter is present")
	}
	recovery := chain.RecoveryOf(st.Version)
	if err := s.local.claim(ctx, dirs, recovery); err != nil {
		return fmt.Errorf("master: seed: %w", err)
	}
	var servers []raft.Server
	for _, d := range dirs {
		servers = append(servers, raft.Server{Suffrage: raft.Voter, ID: serverID(d.Store), Address: s.cfg.address(seat{store: d.Store})})
	}
	var errs []error
	for _, d := range dirs {
		v, err := s.local.seedVoter(d, recovery, func(log *raftlog.Store) error { return log.Seed(st.Version, servers, snapshot) })
		s.local.adoptSpare(d.Store, recovery, v, err)
		if err != nil {
			errs = append(errs, err)
		}
	}
	s.guard.wake()
	if 2*len(errs) >= len(dirs) {
		return errors.Join(errs...)
	}
	return nil
}

// claimPause is the time between two calls of tryClaim.
const claimPause = 10 * time.Millisecond

// claim waits until the fenced voters have closed their files, and marks the directories as starting.
func (l *localVoters) claim(ctx context.Context, dirs []Dir, recovery uint32) error {
	for ; ctx.Err() == nil; sleep(claimPause, l.stopping) {
		if l.recovery.Load() != recovery {
			return errOvertaken
		}
		if l.tryClaim(dirs) {
			return nil
		}
	}
	return ctx.Err()
}

func (l *localVoters) tryClaim(dirs []Dir) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.ContainsFunc(dirs, func(d Dir) bool { return l.starting[d.Store] || l.voters[d.Store] != nil }) {
		return false
	}
	for _, d := range dirs {
		l.starting[d.Store] = true
	}
	return true
}

// seedVoter replaces the files of a directory with those that fill writes, and runs its voter.
func (l *localVoters) seedVoter(d Dir, recovery uint32, fill func(*raftlog.Store) error) (*voter, error) {
	if err := l.eraseOutdated(d, recovery); err != nil {
		return nil, err
	}
	v, err := l.openVoter(d)
	if err != nil {
		return nil, err
	}
	if err = fill(v.log); err == nil {
		err = l.run(v)
	}
	if err != nil {
		v.stop()
		return nil, fmt.Errorf("master: seed voter %s: %w", d.Store, err)
	}
	return v, nil
}

// Unheard returns the nodes that send no heartbeats and so may not know the restored masters. It returns nil unless this process
// is the leader and the masters have been restored at least once.
func (s *Server) Unheard() (out []chain.NodeID) {
	m := s.Map()
	if s.Recovery() == 0 || m == nil || !s.Leads() {
		return nil
	}
	for _, n := range m.Nodes {
		if o, _ := s.nodes.get(n.ID); n.ID != s.cfg.self() && !o.isAlive() {
			out = append(out, n.ID)
		}
	}
	return out
}
