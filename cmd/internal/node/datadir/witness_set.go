package datadir

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"catena/chain"
)

// This file keeps the witness of a running node.
//
// Invariant: a listed DIR is a recorded voter, and has every change of the record that has taken effect. The masters
// ensure the same for their log.

// Reasons for which a node has no witness.
var (
	// ErrNeedsNoWitness is the reason of a node that shares its cluster, or has only one DIR.
	ErrNeedsNoWitness = errors.New("only a single server with several directories has a witness")
	errLevelTooLow    = errors.New("the feature level is too low for a witness: run `catena upgrade`")
	errNoStateDir     = errors.New("there is no state directory: set one with --state-dir")
	errTestsCopies    = errors.New("another server uses the state directory for the originals of these directories: set another one with --state-dir")
	errDirsMissing    = errors.New("a first witness can begin only while all directories work: bring back, replace or remove the others")
)

// probeError is the reason of a node whose state directory cannot be written.
type probeError struct{ error }

func (e probeError) Unwrap() error { return e.error }

// errNotListable is returned for a DIR that the witness may not list yet.
var errNotListable = errors.New("identity: the directory is not a recorded voter with the current record")

// Listed returns the stores whose DIRs could start alone, and whether the node has a witness. It never waits for a disk.
func (s *Set) Listed() (ids []chain.StoreID, hasWitness bool) {
	token, ids := s.witness.state()
	return ids, token != 0
}

// List records in the witness that a DIR can start alone. The masters' log in it must be up to date.
func (s *Set) List(id chain.StoreID) error {
	add := func() error {
		s.mu.Lock() // so the next change of the record sees the store as listed
		defer s.mu.Unlock()
		token, _ := s.witness.state()
		isCurrent := s.live[id] != "" && s.onDisk[id].Equal(s.record)
		if token == 0 || token != s.record.Witness || s.witness.folder == nil || !isCurrent || !slices.Contains(s.record.Voters(), id) {
			return errNotListable
		}
		s.witness.add(id)
		return nil
	}
	return s.witness.change(add, func() error { return s.witness.createFile(id) })
}

// Strike records in the witness that DIRs may be out of date. They then cannot start without a listed one.
func (s *Set) Strike(ids []chain.StoreID) error {
	return s.recordError(&s.strikeErr, s.witness.strike(ids))
}

// Regroup records that a store has the only voter, and that logs with a term below floor are obsolete. It does nothing and
// returns false unless the witness lists that store alone.
func (s *Set) Regroup(id chain.StoreID, floor uint64) (ok bool, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if listed, _ := s.Listed(); !slices.Equal(listed, []chain.StoreID{id}) {
		return false, nil
	}
	next := s.Record()
	next.setVoters([]chain.StoreID{id})
	next.LogFloor = floor
	err = s.writeExcluding(next, s.hasFailed)
	return err == nil, err
}

// commitByWitness makes a record take effect that the DIRs in have were given. The caller holds writing.
func (s *Set) commitByWitness(next *Record, have []chain.StoreID) error {
	listed, _ := s.Listed()
	lacking := without(listed, have)
	isUnseen := func(voters []chain.StoreID) bool { return count(voters, have) == 0 } // by a start with all of them, and no witness
	if len(listed) > 0 && len(lacking) == len(listed) || slices.ContainsFunc(s.bases, isUnseen) {
		return fmt.Errorf("identity: generation %d was written to no directory that is up to date", next.Generation)
	}
	if gone := slices.Concat(lacking, without(listed, next.Voters())); len(gone) > 0 {
		return s.Strike(gone)
	}
	return nil
}

// ReviewWitness begins, renews or retires the witness. unsuitable is why the state directory must not be one, or nil. A witness that
// fails in two reviews in a row is retired while the DIRs still work, because the node could otherwise not go on without any of them.
func (s *Set) ReviewWitness(unsuitable error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	r := s.Record()
	token, _ := s.witness.state()
	previous, _ := s.WitnessErrors()
	problem := s.recordError(&s.noWitness, s.checkWitness(&r, unsuitable))
	switch {
	case errors.As(problem, new(probeError)) && !errors.As(previous, new(probeError)):
		return nil // its disk may only have been busy
	case problem != nil && !s.hasLiveMajority():
		return nil // without the witness, the node could not go on at all
	case problem != nil:
		return s.retireWitness()
	}
	if token != 0 && token == r.Witness && s.witness.isIntact() {
		return nil
	}
	if err := s.recordError(&s.noWitness, s.renewToken()); err != nil {
		return err
	}
	return s.witness.reopen()
}

// hasLiveMajority reports whether most recorded voters are in DIRs that work.
func (s *Set) hasLiveMajority() bool {
	r := s.Record()
	return 2*count(r.Voters(), s.usableStores(r)) > len(r.Voters())
}

// checkWitness returns why the node cannot have a witness, or nil. The caller holds writing.
func (s *Set) checkWitness(r *Record, unsuitable error) error {
	stores := slices.DeleteFunc(slices.Clone(r.Stores), func(st Store) bool { return !st.InUse() || st.GivenUp })
	switch {
	case r.Shared || s.isSharing || r.NodeRoles() != chain.AllRoles || len(stores) < 2:
		return ErrNeedsNoWitness
	case r.FeatureLevel() < chain.FeatureRecovery:
		return errLevelTooLow
	case s.cfg.StateDir == "":
		return errNoStateDir
	case s.testsCopies:
		return errTestsCopies
	case unsuitable != nil:
		return unsuitable
	case r.Witness == 0 && slices.ContainsFunc(stores, func(st Store) bool { return !s.IsLive(st.ID) }) && !s.witness.exists():
		return errDirsMissing // nothing shows whether their disks have the state directory
	}
	err := s.witness.probe(s.cfg)
	if listed, _ := s.Listed(); err == nil || isFull(err) && len(listed) > 0 && s.witness.isIntact() {
		return nil
	}
	return probeError{fmt.Errorf("%w: repair it, or set another state directory with --state-dir", err)}
}

// renewToken gives the record a token that lists no store, so that a start needs all voters. The caller holds writing.
func (s *Set) renewToken() error { return s.writeToken(rand.Uint64() | 1) }

func (s *Set) writeToken(token uint64) error {
	next := s.Record()
	next.Witness = token
	if err := s.writeExcluding(next, s.hasFailed); err != nil {
		return err
	}
	s.witness.reset(token)
	return s.recordError(&s.strikeErr, nil)
}

// retireWitness makes the node need a majority again. The first step ends the old token. Otherwise, after a crash, a majority could start
// without striking a listed DIR, which could later start alone. The caller holds writing.
func (s *Set) retireWitness() error {
	if token, _ := s.witness.state(); token == 0 && s.Record().Witness == 0 {
		return nil
	}
	if err := s.renewToken(); err != nil {
		return err
	}
	return s.writeToken(0)
}

// VolumeError is why a state directory does not outlast its container. Its text has the remedy, in words that can be pasted.
type VolumeError struct{ Dir, Cause string }

const stateVolume = "catena-state"

// Volume returns the volume to add, as NAME:DIR.
func (e VolumeError) Volume() string { return stateVolume + ":" + e.Dir }

func (e VolumeError) Error() string {
	return fmt.Sprintf("%s: add `-v %[2]s` to `docker run`; in a compose file, add `- %[2]s` to the volumes of the service, and `%s:` to those at the top level; "+
		"each server needs a volume of its own", e.Cause, e.Volume(), stateVolume)
}

// WitnessErrors returns why the node has no witness, and why the last attempt to strike a DIR has failed. Either may be nil.
func (s *Set) WitnessErrors() (noWitness, strike error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.noWitness, s.strikeErr
}
