package master

import (
	"slices"

	"catena/chain"
	"catena/master/state"
)

// This file adds directories to a running server, and removes them.

// dirs returns the directories of this process. The caller must not change the slice.
func (s *Server) dirs() []Dir {
	if p := s.changedDirs.Load(); p != nil {
		return *p
	}
	return s.cfg.Dirs
}

// findDir returns the directory of a store, and false if this process lacks it.
func (s *Server) findDir(id chain.StoreID) (Dir, bool) {
	for _, d := range s.dirs() {
		if d.Store == id {
			return d, true
		}
	}
	return Dir{}, false
}

func (s *Server) hasDir(id chain.StoreID) bool {
	_, ok := s.findDir(id)
	return ok
}

// AddDir adds the directory of a new store, before that is opened. The directory can hold a voter once the store was offered.
func (s *Server) AddDir(d Dir, n state.NewStore) {
	s.obs.mu.Lock()
	s.obs.cfg.Stores = append(slices.Clip(s.obs.cfg.Stores), n)
	s.obs.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changedDirs.Store(new(append(slices.Clip(s.dirs()), d)))
}

// RemoveDir removes the directory of a store that was replaced or removed, and stops its voter. It does not wait for the disk.
func (s *Server) RemoveDir(id chain.StoreID) {
	s.mu.Lock()
	v := s.voters[id]
	delete(s.voters, id)
	delete(s.unusable, id)
	s.changedDirs.Store(new(slices.DeleteFunc(slices.Clone(s.dirs()), func(d Dir) bool { return d.Store == id })))
	s.mu.Unlock()
	if v != nil {
		v.stop()
	}
	s.wakeGuard()
	s.wake()
}

// RunsVoter reports whether a voter runs in the directory of a store.
func (s *Server) RunsVoter(id chain.StoreID) bool { return s.runningVoter(serverID(id)) != nil }
