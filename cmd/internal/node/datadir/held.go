package datadir

import (
	"slices"

	"catena/chain"
)

// This file tracks the DIRs that a running node acquires and releases.

// hold takes over the lock of a DIR, which is not live yet.
func (s *Set) hold(u Use, d DirState, l *lock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.plan.uses(u.Store) {
		s.plan.Use = append(slices.Clip(s.plan.Use), u)
	}
	delete(s.released, u.Store)
	s.locks[u.Store], s.found[u.Store] = l, d
}

func (s *Set) setLive(st Store) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live[st.ID], s.died[st.ID] = st.Path, make(chan struct{})
}

func (s *Set) setFailed(id chain.StoreID, failed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed[id] = failed
}

// IsLive reports whether the DIR of a store is locked, and has had no write error.
func (s *Set) IsLive(id chain.StoreID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.live[id] != ""
}

// Release stops writes to a store's DIR and unlocks it, so that its disk can be unmounted. The rest of the process
// must no longer use the DIR.
func (s *Set) Release(id chain.StoreID) {
	s.MarkDead(id)
	s.mu.Lock()
	l := s.locks[id]
	if l != nil {
		s.released[id] = l
	}
	delete(s.locks, id)
	s.mu.Unlock()
	if l != nil {
		l.release(false)
	}
}

// drop undoes hold. The caller releases the lock.
func (s *Set) drop(id chain.StoreID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.locks, id)
	s.plan.Use = slices.DeleteFunc(slices.Clone(s.plan.Use), func(u Use) bool { return u.Store == id })
}

// updatePlan updates the plan after the store at a path was added or removed. Readers may still hold the old slices.
func (s *Set) updatePlan(path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := &s.plan
	p.Record = s.record
	p.Use = slices.DeleteFunc(slices.Clone(p.Use), func(u Use) bool {
		st, ok := p.Record.Find(u.Store)
		return ok && (st.Replaced() || st.isDropped())
	})
	p.Ignored = slices.DeleteFunc(slices.Clone(p.Ignored), func(d Ignored) bool { return d.Path == path && !d.Covered })
}

// writeWithVoters is like write. On a shared node, it first moves the voters to live DIRs of stores in use, if there are any.
// The previous voters then need no majority: a node must be able to replace its only disk, or one of two. The caller holds writing.
//
// A start with only the dead DIRs would miss the change. The state directory shows that they are older, and the masters know
// what their stores lack.
func (s *Set) writeWithVoters(next Record) error {
	s.moveVotersToLive(&next)
	return s.write(next)
}

// moveVotersToLive is the first step of writeWithVoters.
func (s *Set) moveVotersToLive(next *Record) {
	if usable := s.usableStores(*next); next.Shared && len(usable) > 0 {
		next.moveVoters(usable)
		s.bases = [][]chain.StoreID{next.Voters()}
	}
}

// needsNewVoters reports whether a shared node has lost the majority of its voters. Its generation must keep rising, or older
// copies of the remaining DIRs would look current.
func (s *Set) needsNewVoters() bool { return s.isShared.Load() && !s.hasLiveMajority() }

// usableStores returns the stores that are in use according to a record, and whose DIRs are live.
func (s *Set) usableStores(r Record) (ids []chain.StoreID) {
	for _, st := range r.Stores {
		if st.InUse() && s.IsLive(st.ID) {
			ids = append(ids, st.ID)
		}
	}
	return ids
}
