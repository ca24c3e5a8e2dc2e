package master

import (
	"slices"
	"time"

	"catena/chain"
	"catena/master/state"
)

// This file adds directories to a running server, and removes them.

// dirs returns the directories of this process. The caller must not change the slice.
func (l *localVoters) dirs() []Dir {
	if p := l.changedDirs.Load(); p != nil {
		return *p
	}
	return l.cfg.Dirs
}

// findDir returns the directory of a store, and false if this process lacks it.
func (l *localVoters) findDir(id chain.StoreID) (Dir, bool) {
	for _, d := range l.dirs() {
		if d.Store == id {
			return d, true
		}
	}
	return Dir{}, false
}

func (l *localVoters) hasDir(id chain.StoreID) bool {
	_, ok := l.findDir(id)
	return ok
}

// AddDir adds the directory of a new store, before that is opened. The directory can hold a voter once the store was offered.
func (s *Server) AddDir(d Dir, n state.NewStore) {
	s.obs.AddStore(n)
	s.local.addDir(d)
}

func (l *localVoters) addDir(d Dir) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changedDirs.Store(new(append(slices.Clip(l.dirs()), d)))
}

// RemoveDir removes the directory of a store that was replaced or removed, and stops its voter. It does not wait for the disk.
func (s *Server) RemoveDir(id chain.StoreID) { s.local.removeDir(id) }

func (l *localVoters) removeDir(id chain.StoreID) {
	l.mu.Lock()
	v := l.voters[id]
	delete(l.voters, id)
	delete(l.unusable, id)
	l.changedDirs.Store(new(slices.DeleteFunc(slices.Clone(l.dirs()), func(d Dir) bool { return d.Store == id })))
	l.mu.Unlock()
	if v != nil {
		v.stop()
	}
	l.wakeGuard()
	l.wake()
}

// ReopenDir takes the place of a directory whose disk hung, or adds one that Start lacked. No call to the old file system may be in
// flight or succeed any more. It does not wait for the disk.
func (s *Server) ReopenDir(d Dir) {
	l := s.local
	old, _ := l.get(d.Store)
	l.removeDir(d.Store)
	go func() {
		if old != nil {
			<-old.stop() // the new voter gets its address
		}
		for !l.tryClaim([]Dir{d}) {
			time.Sleep(claimPause)
		}
		l.addDir(d)
		recovery := l.recovery.Load()
		v, err := l.openReturned(d, recovery)
		l.adoptSpare(d.Store, recovery, v, err)
		l.wakeGuard()
	}()
}

// openReturned runs the voter of a directory if a start would, because the others may need its vote to elect a leader. With a
// witness they do not, and may be regrouping, so the voter waits until the leader asks for it.
func (l *localVoters) openReturned(d Dir, recovery uint32) (*voter, error) {
	found := l.findVoter(d)
	v := found.voter
	if v == nil {
		return nil, found.err
	}
	filesOf := chain.RecoveryOf(v.log.Term())
	l.mu.Lock()
	isObsolete := v.log.Term() < l.floor
	l.filesOf[d.Store], l.obsolete[d.Store] = filesOf, isObsolete
	l.mu.Unlock()
	if _, hasWitness := l.listed(); hasWitness || isObsolete || filesOf != recovery || v.checkNotBlank() != nil {
		<-v.stop()
		return nil, nil
	}
	if err := l.run(v); err != nil {
		v.stop()
		return nil, err
	}
	return v, nil
}

// RunsVoter reports whether a voter runs in the directory of a store.
func (s *Server) RunsVoter(id chain.StoreID) bool { return s.local.running(serverID(id)) != nil }
