package datadir

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// This file takes a DIR back into a running node after its disk hung.

// ErrHangs is returned by Relock while the disk does not respond.
var ErrHangs = errors.New("the disk does not respond")

// Relocked is a DIR that has passed the checks of a start. It must be passed to Resume.
type Relocked struct {
	found DirState
	lock  *lock
}

// CallsEnded reports whether the DIR of a store is not locked, and no call to its small files is in flight. ioErr is the
// first I/O error of such a call.
func (s *Set) CallsEnded(id chain.StoreID) (ended bool, ioErr error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.released[id]; l != nil {
		return l.calls.Ended()
	}
	return s.locks[id] == nil, nil
}

// Relock locks the DIR of a store again, if a start would use it. The old calls must have ended: see CallsEnded. Relock
// blocks no other method, because the disk may hang again.
func (s *Set) Relock(u Use) (_ Relocked, err error) {
	if s.cfg.findHanging([]string{u.Path})[u.Path] != nil {
		return Relocked{}, ErrHangs
	}
	t := &start{cfg: s.cfg, locks: map[string]*lock{}}
	defer func() {
		if err != nil {
			t.abandon()
		}
	}()
	d, err := t.look(u.Path)
	if err != nil {
		return Relocked{}, err
	}
	t.found = []DirState{d}
	if err := s.Record().checkReturn(d, u.Store, Options{Roles: s.cfg.Roles, Seen: t.seen(), StateDir: s.cfg.StateDir}); err != nil {
		return Relocked{}, err
	}
	if _, err := t.prepare(Plan{Use: []Use{u}}); err != nil {
		return Relocked{}, err
	}
	return Relocked{d, t.locks[u.Path]}, nil
}

// checkReturn returns an error unless a start would use a DIR for a store, beside DIRs that have this record. It is pure.
func (r Record) checkReturn(d DirState, id chain.StoreID, o Options) error {
	running := DirState{Path: "the running server", State: Identified, File: File{Record: r}}
	found, current, _, err := examine([]DirState{d, running}, &o)
	if err != nil {
		return err
	}
	if !current.Equal(r) {
		return fmt.Errorf("directory %s has a newer list of stores than the running server", d.Path)
	}
	p := Plan{Record: r.Clone(), replacedAt: map[chain.StoreID]string{}}
	if _, err := p.usePresent(found[:1], o, false); err != nil || p.uses(id) {
		return err
	}
	p.findLost(found[:1])
	if l, ok := p.FindLost(id); ok {
		return errors.New(l.Reason)
	}
	return errors.New("its store was replaced or removed")
}

// Resume makes a DIR live again, and raises the incarnation of its store. After an error, the DIR is released.
func (s *Set) Resume(r Relocked) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	next, id := s.Record(), r.found.File.Store
	st, _ := next.Find(id)
	if !st.InUse() {
		r.lock.release(false)
		return errors.New("its store was replaced or removed")
	}
	st.Incarnation++
	st.Path, st.Mount = r.found.Path, r.found.Mount
	next.raiseFeature(r.found.File.Record.FeatureLevel())
	s.hold(Use{Path: st.Path, Store: id}, r.found, r.lock)
	s.setLive(*st)
	s.setFailed(id, true) // no store watches the disk yet, so the write needs hangLimit
	err := s.writeWithVoters(next)
	if err == nil && !s.IsLive(id) {
		err = fmt.Errorf("cannot write the identity of directory %s", st.Path)
	}
	if err != nil {
		s.Release(id)
		return err
	}
	s.setFailed(id, false)
	s.updatePlan(st.Path)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plan.Lost = slices.DeleteFunc(slices.Clone(s.plan.Lost), func(l Lost) bool { return l.Store.ID == id })
	return nil
}
