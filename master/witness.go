package master

import (
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/master/state"

	"github.com/hashicorp/raft"
)

// Witness durably lists the voters of a single process that could go on alone. Its methods are called concurrently.
//
// Invariant: a listed voter has on its disk every entry that any voter has applied. The caller of Start ensures that a listed voter
// is among Config.Dirs, or else a majority that cannot have missed a call of Regroup.
type Witness interface {
	// Listed returns the listed voters, and whether there is a witness now. It must not block.
	Listed() (ids []chain.StoreID, hasWitness bool)
	// List adds a voter. It may refuse, for example until Config.OnVoters has recorded it.
	List(chain.StoreID) error
	// Strike removes voters.
	Strike([]chain.StoreID) error
	// Regroup records the only voter, and the Config.LogFloor of later starts. It returns false and no error unless that voter alone is listed.
	Regroup(id chain.StoreID, floor uint64) (ok bool, err error)
}

const (
	// strikeAfter is how long a committed entry waits for a listed voter that runs. The voter is listed again when it has caught up.
	strikeAfter = 2 * time.Second
	// maxListedPause is the longest pause between two checks of the listed voters.
	maxListedPause = 100 * time.Millisecond
)

// listed is Witness.Listed, also without a Witness.
func (l *localVoters) listed() (ids []chain.StoreID, hasWitness bool) {
	if l.cfg.Witness == nil {
		return nil, false
	}
	return l.cfg.Witness.Listed()
}

// HasWitness reports whether the masters need no majority.
func (s *Server) HasWitness() bool {
	_, hasWitness := s.local.listed()
	return hasWitness
}

// liveListed returns the live voters that the witness lists.
func (l *localVoters) liveListed() []*voter {
	listed, _ := l.listed()
	return slices.DeleteFunc(l.live(), func(v *voter) bool { return !slices.Contains(listed, v.store) })
}

// lockList locks out other changes of the list, and the application of new entries.
func (l *localVoters) lockList() (unlock func()) {
	l.listing <- struct{}{}
	return func() { <-l.listing }
}

// awaitListed waits until each listed voter has an entry that v is about to apply, or was struck. It returns false if v dies first.
func (l *localVoters) awaitListed(v *voter, e *raft.Log) bool {
	var waited time.Duration
	for pause := time.Millisecond; !v.isDead(); pause = retry.Backoff(pause, time.Millisecond, maxListedPause) {
		if l.cfg.Witness == nil || l.tryPass(v, e, waited >= strikeAfter) {
			return true
		}
		sleep(pause, v.dead)
		if l.cfg.Idle.IsAwake() { // a disk that spins up is not late
			waited += pause
		}
	}
	return false
}

// tryPass reports whether an entry may be applied. It strikes the voters that lack it, if they do not run or are late.
func (l *localVoters) tryPass(v *voter, e *raft.Log, isLate bool) bool {
	defer l.lockList()()
	if e.Index <= l.passed {
		return true
	}
	listed, _ := l.listed()
	lacking := slices.DeleteFunc(slices.Clone(listed), func(id chain.StoreID) bool { return l.holds(id, e.Term, e.Index) })
	mayCatchUp := slices.ContainsFunc(lacking, func(id chain.StoreID) bool { return l.running(serverID(id)) != nil })
	switch {
	case len(lacking) == 0:
	case v.isDead() || l.isStopping(): // the others may have been stopped, and not lost
		return false
	case mayCatchUp && (!isLate || len(lacking) == len(listed)):
		return false
	case l.strike(lacking) != nil:
		return false
	}
	l.passed = e.Index
	return true
}

// strike removes voters from the list. It logs only the first failure of a series. The caller has called lockList.
func (l *localVoters) strike(ids []chain.StoreID) error {
	err := l.cfg.Witness.Strike(ids)
	if err != nil && !l.strikeFailed {
		l.cfg.Logger.Error("cannot record a lost directory in the state directory, so the masters wait; will retry", "err", err)
	}
	l.strikeFailed = err != nil
	return err
}

// holds reports whether the voter of a store runs, and has an entry on its disk.
func (l *localVoters) holds(id chain.StoreID, term, index uint64) bool {
	v := l.running(serverID(id))
	// A dead voter answers from memory, so that check comes last.
	return v != nil && (v.raft.AppliedIndex() >= index || v.log.HasSynced(term, index)) && !v.isDead()
}

// listCaughtUp lists the voters that have the whole log of a prepared leader. While the stores of running voters have last copies,
// it lists only those. A disk that is still being filled could otherwise start without them, and strike them although it lacks their data.
func (l *localVoters) listCaughtUp(leader *voter, servers []raft.Server, st *state.State) {
	listed, hasWitness := l.listed()
	if !hasWitness {
		return
	}
	var voters []chain.StoreID
	for _, sv := range servers {
		if id, _ := storeOf(sv.ID); sv.Suffrage == raft.Voter && l.running(sv.ID) != nil {
			voters = append(voters, id)
		}
	}
	isNeeded := func(id chain.StoreID) bool { return st != nil && hasLastCopy(st, id) }
	for _, id := range voters {
		if !slices.Contains(listed, id) && (isNeeded(id) || !slices.ContainsFunc(voters, isNeeded)) {
			l.listIfCaughtUp(id, leader)
		}
	}
}

// hasLastCopy reports whether a store is the only live one with a complete copy of a chain that should have several.
func hasLastCopy(st *state.State, id chain.StoreID) bool {
	isHere := func(r chain.ReplicaID) bool { return r.Store == id }
	isElsewhere := func(r chain.ReplicaID) bool { return r.Store != id && st.Store(r.Store).State == chain.StoreLive }
	return slices.ContainsFunc(st.Chains, func(c *state.Chain) bool {
		cfg := &c.Config
		return cfg.Factor > 1 && slices.ContainsFunc(cfg.Settled, isHere) && !slices.ContainsFunc(cfg.Settled, isElsewhere)
	})
}

func (l *localVoters) listIfCaughtUp(id chain.StoreID, leader *voter) {
	defer l.lockList()()
	term, index := leader.lastEntry()
	if leader.isDead() || index < l.passed || !l.holds(id, term, index) {
		return
	}
	if err := l.cfg.Witness.List(id); err != nil {
		l.cfg.Logger.Debug("voter not listed in the witness; will retry", "store", id.String(), "err", err)
	}
}

// canGoOn reports whether the masters work with only the voters for which counts returns true. v supplies the configuration.
// With a witness, half of the running voters are enough. If more of them hang, the cause is probably common, and temporary.
func (s *Server) canGoOn(v *voter, counts func(*voter) bool) bool {
	live := s.local.live()
	counted := slices.DeleteFunc(slices.Clone(live), func(o *voter) bool { return !counts(o) })
	return s.isMajority(v, counts) || 2*len(counted) >= len(live) && slices.ContainsFunc(s.local.liveListed(), counts)
}
