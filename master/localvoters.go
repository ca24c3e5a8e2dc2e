package master

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"catena/chain"
	"catena/master/raftlog"
)

// localVoters holds the directories of this process, and opens, runs and stops their voters. It decides nothing about
// Raft's configuration.
type localVoters struct {
	cfg      *Config
	hub      *raftlog.Hub
	stopping <-chan struct{}
	// wake wakes the driver. onApply is called after each change of a voter's state.
	wake, wakeGuard, onApply func()

	// changedDirs replaces Config.Dirs once a directory was added or removed. It changes only under mu.
	changedDirs atomic.Pointer[[]Dir]
	// recovery is the highest recovery number that was accepted. It changes only under mu.
	recovery atomic.Uint32

	// listing is the semaphore of lockList. It guards passed, the last index that tryPass has allowed, and strikeFailed.
	listing      chan struct{}
	passed       uint64
	strikeFailed bool
	// regrouping is the stopped voter that is about to go on alone, or nil.
	regrouping atomic.Pointer[voter]

	mu sync.Mutex // guards voters, starting, unusable, filesOf, obsolete, floor, nextReset and resetBackoff
	// obsolete holds the directories whose files are from before a regrouping.
	obsolete map[chain.StoreID]bool
	// floor is Config.LogFloor, or that of a later regrouping.
	floor uint64
	// filesOf has the recovery number to which the files of a directory belong.
	filesOf map[chain.StoreID]uint32
	// starting holds the spare directories whose voters are being opened.
	starting map[chain.StoreID]bool
	// voters holds the running and the dead voters by store.
	voters map[chain.StoreID]*voter
	// unusable holds the directories that cannot hold a voter, with the reason.
	unusable map[chain.StoreID]error
	// nextReset identifies the next reset of a damaged voter. It starts at a random number. resets counts the running ones, and a regrouping.
	nextReset uint64
	resets    sync.WaitGroup
	// resetBackoff is the pause after the last reset that found its disk full, or 0 after a successful one.
	resetBackoff time.Duration
	// wasReset is the set of the stores whose voters this process has reset.
	wasReset sync.Map
}

// newLocalVoters returns a set without voters. The caller sets the fields for running them.
func newLocalVoters(cfg *Config) *localVoters {
	return &localVoters{
		cfg: cfg, hub: &raftlog.Hub{}, wakeGuard: func() {}, nextReset: 1 + rand.Uint64N(1<<52),
		voters: map[chain.StoreID]*voter{}, unusable: map[chain.StoreID]error{}, starting: map[chain.StoreID]bool{},
		obsolete: map[chain.StoreID]bool{}, floor: cfg.LogFloor, listing: make(chan struct{}, 1),
	}
}

// get returns the voter of a directory, and why the directory cannot hold one. Both may be nil.
func (l *localVoters) get(id chain.StoreID) (v *voter, unusable error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.voters[id], l.unusable[id]
}

// all returns the running and the dead voters.
func (l *localVoters) all() []*voter {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Values(l.voters))
}

// live returns the voters that are running and not dead.
func (l *localVoters) live() []*voter {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []*voter
	for _, d := range l.dirs() {
		if v := l.voters[d.Store]; v != nil && v.raft != nil && !v.isDead() && !v.ended.Load() {
			out = append(out, v)
		}
	}
	return out
}

// running returns the voter of a server, or nil if it does not run in this process.
func (l *localVoters) running(id raft.ServerID) *voter {
	store, _ := storeOf(id)
	v, _ := l.get(store)
	if v == nil || v.raft == nil || v.isDead() || v.ended.Load() {
		return nil
	}
	return v
}

// isUnusable reports whether the directory of a store cannot hold a voter until the next start or reset.
func (l *localVoters) isUnusable(id chain.StoreID) bool {
	v, unusable := l.get(id)
	return unusable != nil || v != nil && v.isDead()
}

// start runs the voters that have files and, on the first start, bootstraps
// all recorded ones.
func (l *localVoters) start() error {
	fresh, err := l.open()
	if err != nil {
		return err
	}
	if err := l.checkQuorum(); err != nil && l.cfg.Network == nil && !l.cfg.Restoring {
		return err
	}
	if fresh {
		for _, id := range l.cfg.Recorded {
			if err := l.bootstrap(l.voters[id], l.cfg.Recorded); err != nil {
				return err
			}
		}
	}
	for _, v := range l.voters {
		if err := l.run(v); err != nil {
			return err
		}
	}
	return nil
}

// open opens the voters that have files. If all recorded voters are present
// and none has ever voted, nothing was ever committed, unless Config.HasServed. This is then a first start,
// possibly after an interrupted one, and open creates the missing files.
// Otherwise a recorded voter without files or with an empty log has lost its votes,
// and must not vote again.
func (l *localVoters) open() (fresh bool, err error) {
	empty, fresh, err := l.openExisting()
	if err != nil {
		return false, err
	}
	l.dropOutdated()
	l.dropObsolete()
	here := func(id chain.StoreID) bool {
		return l.unusable[id] == nil && l.hasDir(id)
	}
	fresh = fresh && !l.cfg.HasServed && !l.cfg.Restoring && l.recovery.Load() == 0
	if n := l.cfg.Network; n != nil && (n.Shared || n.HasMap || !fresh) {
		return false, l.dropBlank(slices.Collect(maps.Keys(l.voters))) // the leader knows which ones are members
	}
	for _, id := range l.cfg.Recorded {
		fresh = fresh && here(id)
	}
	for _, d := range empty {
		if !slices.Contains(l.cfg.Recorded, d.Store) {
			continue
		}
		if !fresh {
			l.unusable[d.Store] = errLostVotes(d.Store)
			continue
		}
		v, err := l.openVoter(d)
		if err != nil {
			return false, err
		}
		l.voters[d.Store] = v
	}
	if fresh {
		return true, nil
	}
	return false, l.dropBlank(l.cfg.Recorded)
}

// dropBlank removes the voters whose log is empty. Members have then lost their votes, for example
// because the file was truncated. With a network, such a voter may also have been about to be added.
func (l *localVoters) dropBlank(ids []chain.StoreID) error {
	for _, id := range ids {
		v := l.voters[id]
		if v == nil {
			continue
		}
		blank, err := v.blank()
		if err != nil {
			return err
		}
		if !blank {
			continue
		}
		delete(l.voters, id)
		if l.cfg.Network != nil {
			<-v.stop()
			continue
		}
		l.unusable[id] = errLostRecords(id)
		l.cfg.Logger.Error("voter files are unusable", "store", id.String(), "err", l.unusable[id])
		v.stop()
	}
	return nil
}

// openExisting opens the voters that have files, in parallel, because each has
// to sync its log. It returns the directories without files, and whether all voters
// could be opened and none has ever voted.
func (l *localVoters) openExisting() (empty []Dir, pristine bool, err error) {
	found := make([]foundVoter, len(l.cfg.Dirs))
	var opening sync.WaitGroup
	for i, d := range l.cfg.Dirs {
		opening.Go(func() { found[i] = l.findVoter(d) })
	}
	opening.Wait()
	pristine = true
	for i, d := range l.cfg.Dirs {
		switch f := found[i]; {
		case f.err != nil:
			l.cfg.Logger.Error("voter files are unusable", "store", d.Store.String(), "err", f.err)
			l.unusable[d.Store] = f.err
			pristine = false
		case f.voter == nil:
			empty = append(empty, d)
		default:
			l.voters[d.Store] = f.voter
		}
	}
	for _, v := range l.voters {
		p, err := v.pristine()
		if err != nil {
			return nil, false, err
		}
		pristine = pristine && p
	}
	return empty, pristine, nil
}

// foundVoter is the result of findVoter. Both fields are nil for a directory without files.
type foundVoter struct {
	voter *voter
	err   error
}

// findVoter opens the voter of a directory if the directory has voter files.
func (l *localVoters) findVoter(d Dir) foundVoter {
	has, err := raftlog.Exists(d.FS)
	if err != nil {
		return foundVoter{err: fmt.Errorf("master: voter %s: %w", d.Store, err)}
	}
	if !has {
		return foundVoter{}
	}
	v, err := l.openVoter(d)
	return foundVoter{v, err}
}

// ensureRunning starts the server of a directory unless it has one. It does so in the background, because the disk may
// hang. A member with a vote must have its files.
func (l *localVoters) ensureRunning(d Dir, isMember bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.starting[d.Store] && l.voters[d.Store] == nil && l.unusable[d.Store] == nil {
		l.starting[d.Store] = true
		recovery := l.recovery.Load()
		go func() {
			v, err := l.openSpare(d, recovery, isMember)
			l.adoptSpare(d.Store, recovery, v, err)
		}()
	}
}

// openSpare opens and runs the server of a directory. It keeps the files of an earlier membership, because they hold the
// votes that the server has cast.
func (l *localVoters) openSpare(d Dir, recovery uint32, isMember bool) (*voter, error) {
	if err := l.eraseOutdated(d, recovery); err != nil {
		return nil, err
	}
	exists, err := raftlog.Exists(d.FS)
	if err != nil {
		return nil, err
	}
	if isMember && !exists {
		return nil, errLostVotes(d.Store)
	}
	v, err := l.openVoter(d)
	if err != nil {
		return nil, err
	}
	if isMember {
		err = v.checkNotBlank()
	}
	if err == nil {
		err = l.run(v)
	}
	if err != nil {
		v.stop()
		return nil, err
	}
	return v, nil
}

// adoptSpare records the result of openSpare. v is nil without an error if the directory stays a spare.
func (l *localVoters) adoptSpare(id chain.StoreID, recovery uint32, v *voter, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.wake()
	delete(l.starting, id)
	if !l.hasDir(id) || recovery < l.recovery.Load() || v != nil && l.obsolete[id] { // it was removed or fenced meanwhile
		if v != nil {
			l.closeVoter(v)
		}
		return
	}
	if err != nil {
		l.cfg.Logger.Error("failed to create a voter", "store", id.String(), "err", err)
		l.unusable[id] = err
		return
	}
	if v == nil {
		return
	}
	l.voters[id] = v
	if l.isStopping() { // Close may have stopped the others already
		v.stop()
	}
}

// release stops a voter that is no longer a member. Its files are kept, so that it can be added again, but not before
// they are closed.
func (l *localVoters) release(v *voter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.voters[v.store] != v {
		return
	}
	l.cfg.Logger.Info("stopping a voter that is no longer a member", "store", v.store.String())
	delete(l.voters, v.store)
	l.closeVoter(v)
}

// closeVoter stops a voter in the background. Its directory counts as starting until then. The caller holds mu.
func (l *localVoters) closeVoter(v *voter) {
	l.starting[v.store] = true
	go func() {
		<-v.stop()
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.starting, v.store)
	}()
}
