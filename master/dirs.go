package master

import (
	"slices"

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

// RunsVoter reports whether a voter runs in the directory of a store.
func (s *Server) RunsVoter(id chain.StoreID) bool { return s.local.running(serverID(id)) != nil }
