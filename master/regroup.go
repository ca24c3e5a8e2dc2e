package master

import (
	"fmt"
	"maps"
	"slices"

	"catena/chain"

	"github.com/hashicorp/raft"
)

// This file lets the masters of a single process go on without a majority. One listed voter becomes the only voter.
// The driver then adds the other directories like new ones.
//
// Invariant: a log from before a regrouping never runs again, because several of them could be a majority of their old configuration.

// termGap exceeds the number of terms by which a voter that is absent can be ahead.
const termGap = 1 << 20

// regroup starts a regrouping if the voters cannot elect a leader, and a listed one runs.
func (g *guard) regroup() {
	l := g.s.local
	listed := l.liveListed()
	if len(listed) == 0 || g.s.leader() != nil {
		return
	}
	if best := candidate(l.live()); best != nil && g.s.hasQuorum(best) {
		return
	}
	survivor := candidate(listed)
	if survivor == nil {
		survivor = listed[0] // it was being removed, but still has all that was applied
	}
	if !l.regrouping.CompareAndSwap(nil, survivor) {
		return
	}
	l.resets.Go(func() {
		defer l.regrouping.Store(nil)
		if !survivor.canWrite() || !l.isolate(survivor) {
			sleep(recordRetry, l.stopping)
			return
		}
		v, err := l.restartAlone(survivor)
		l.adoptSpare(survivor.store, l.recovery.Load(), v, err)
		g.wake()
	})
}

// canWrite writes to the voter's disk, and reports whether that has worked. Disks often fail together, and an idle voter does not
// notice. If the witness listed only such a voter, those that work could not go on. An error kills the voter.
func (v *voter) canWrite() bool {
	last, _ := v.log.GetUint64([]byte(probeKey)) // 0 before the first probe
	return v.log.SetUint64([]byte(probeKey), last+1) == nil && v.log.Dead() == nil
}

// isolate strikes the other voters and stops all of them. It reports whether it has done so.
func (l *localVoters) isolate(survivor *voter) bool {
	defer l.lockList()()
	listed, _ := l.listed()
	others := slices.DeleteFunc(slices.Clone(listed), func(id chain.StoreID) bool { return id == survivor.store })
	if survivor.isDead() || l.isStopping() || len(others) == len(listed) || l.strike(others) != nil {
		return false
	}
	live := l.live()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, v := range live {
		delete(l.voters, v.store)
		v.stop()
		if v != survivor {
			l.closeVoter(v)
		}
	}
	l.starting[survivor.store] = true
	return true
}

// restartAlone runs a stopped voter again, as the only member.
func (l *localVoters) restartAlone(old *voter) (*voter, error) {
	<-old.stop()
	d, ok := l.findDir(old.store)
	if !ok {
		return nil, fmt.Errorf("master: voter %s: its directory was removed", old.store)
	}
	v, err := l.openVoter(d)
	if err != nil {
		return nil, err
	}
	if err = l.makeOnlyMember(v); err == nil {
		err = l.run(v)
	}
	if err != nil {
		v.stop()
		return nil, err
	}
	return v, nil
}

// makeOnlyMember raises the term of a voter that does not run, records that as the floor, and appends the new configuration. After a
// crash between these steps, the voter has a log above the floor that lacks a majority, so the next start regroups again.
func (l *localVoters) makeOnlyMember(v *voter) error {
	floor := v.log.Term() + termGap
	if err := v.log.RaiseTerm(floor); err != nil {
		return fmt.Errorf("master: voter %s: %w", v.store, err)
	}
	if !l.recordFloor(v.store, floor) {
		return nil // the voter keeps its configuration
	}
	l.mu.Lock()
	l.floor = floor
	for _, d := range l.dirs() {
		l.obsolete[d.Store] = d.Store != v.store
	}
	l.mu.Unlock()
	only := raft.Server{Suffrage: raft.Voter, ID: serverID(v.store), Address: l.cfg.address(seat{store: v.store})}
	if err := v.log.AppendConfiguration([]raft.Server{only}); err != nil {
		return fmt.Errorf("master: voter %s: %w", v.store, err)
	}
	l.cfg.Logger.Warn("most voters are lost; the masters go on with one, which the witness shows to be up to date", "store", v.store.String())
	return nil
}

// recordFloor calls Witness.Regroup until that succeeds, and reports whether it has. It gives up if the witness was retired, or the server stops.
func (l *localVoters) recordFloor(id chain.StoreID, floor uint64) bool {
	for isFirst := true; !l.isStopping(); isFirst = false {
		ok, err := l.cfg.Witness.Regroup(id, floor)
		if err == nil {
			return ok
		}
		if isFirst {
			l.cfg.Logger.Error("cannot record the only voter that is left, so the masters wait; will retry", "store", id.String(), "err", err)
		}
		sleep(recordRetry, l.stopping)
	}
	return false
}

// dropObsolete closes the voters whose files are from before a regrouping. It is called at the start, before any voter runs.
func (l *localVoters) dropObsolete() {
	maps.DeleteFunc(l.voters, func(id chain.StoreID, v *voter) bool {
		l.obsolete[id] = v.log.Term() < l.cfg.LogFloor
		if l.obsolete[id] {
			l.cfg.Logger.Info("not starting a voter that the others went on without", "store", id.String())
			<-v.stop()
		}
		return l.obsolete[id]
	})
}
