package master

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/master/raftlog"
	"catena/master/state"

	"github.com/hashicorp/raft"
)

// Errors that leave the outcome of a command unknown, or that prevent sending it.
var (
	// ErrNoLeader means that no voter of this process is the leader.
	ErrNoLeader = errors.New("master: no leader")
	// ErrNoMajority means that too few voters run to elect a leader. Nothing was changed, and a
	// retry does not help.
	ErrNoMajority = fmt.Errorf("%w: too few voters run", ErrNoLeader)
	errVoterDead  = errors.New("master: voter is dead")
)

// Server runs the masters of one process. All methods are safe for concurrent
// use. Report, StoreAlive, StoreFailed, StoreMissing and Offer do not block.
type Server struct {
	cfg Config
	hub *raftlog.Hub
	obs *observer
	// changedDirs replaces Config.Dirs once a directory was added or removed. It changes only under mu.
	changedDirs atomic.Pointer[[]Dir]
	// nodes has the other nodes, and wanted the seat on one of them that the leader is about to add.
	nodes  nodes
	wanted atomic.Pointer[seat]
	// leaving is the server whose removal may not be committed. The other voters may still need its vote.
	leaving atomic.Pointer[raft.Server]
	pub     *publisher
	met     *metrics

	wakeup, guardWake chan struct{}
	stopping          chan struct{}
	tasks             sync.WaitGroup
	closing           sync.Once
	// ready is closed when a leader has created or loaded the cluster state.
	ready     chan struct{}
	readyOnce sync.Once
	// fatalErr is why this server can never become ready. It is set before fatal is closed.
	fatalErr  atomic.Pointer[error]
	fatal     chan struct{}
	fatalOnce sync.Once

	// proposing is a semaphore, held from the checks of a proposal or an automatic drain until its commit. The log does not
	// repeat these checks, so each must see the changes before it.
	proposing chan struct{}

	// recovery is the highest recovery number that was accepted. It changes only under mu.
	recovery atomic.Uint32

	mu sync.Mutex // guards voters, starting, unusable, filesOf, nextReset and resetBackoff
	// filesOf has the recovery number to which the files of a directory belong.
	filesOf map[chain.StoreID]uint32
	// starting holds the spare directories whose voters are being opened.
	starting map[chain.StoreID]bool
	// voters holds the running and the dead voters by store.
	voters map[chain.StoreID]*voter
	// unusable holds the directories that cannot hold a voter, with the reason.
	unusable map[chain.StoreID]error
	// nextReset identifies the next reset of a damaged voter. It starts at a random number. resets counts the running ones.
	nextReset uint64
	resets    sync.WaitGroup
	// resetBackoff is the pause after the last reset that found its disk full, or 0 after a successful one.
	resetBackoff time.Duration
	// wasReset is the set of the stores whose voters this process has reset.
	wasReset sync.Map
	// permit is the reset that this leader has permitted, or nil.
	permit atomic.Pointer[ResetPermit]

	// electing is set while a voter is asked to start or end an election.
	electing atomic.Bool
	// successions passes a follower's plan to the guard. voterDied is the channel of VoterDied.
	successions chan succession
	voterDied   chan struct{}
	// election tracks the progress of the current election. lostElections counts the
	// elections without a winner since the last leader. Only guard uses them.
	election      stallCounter
	lostElections int

	// prepared is the leader that the driver has prepared. Only the driver changes it.
	prepared atomic.Pointer[voter]
	// preparedTerm is its term. Only the driver uses it.
	preparedTerm uint64
	// idle limits the search for moves while the state does not change. Only the driver uses it.
	idle idleTracker
	// newcomer tracks the progress of the server without a vote. stalledNodes has the nodes whose new voter made
	// none, the most recent one last. Only the driver uses them.
	newcomer     newcomer
	unheard      unheardTracker
	stalledNodes []chain.NodeID
	gathering    gathering
	// committedNow is the commit index at the driver's last run, committedBefore the
	// one at the run before. A voter that has reached the latter has caught up.
	committedNow, committedBefore atomic.Uint64
	// promoting is the server whose vote the leader has proposed but not yet committed, or nil.
	promoting atomic.Pointer[raft.ServerID]

	// hasUnreadableGroups is what logUnreadableGroups last found in this term. Only the driver uses it.
	hasUnreadableGroups bool

	// announced is the list of voters last sent to toRecord. Only the driver uses it.
	announced []chain.StoreID
	// toRecord holds at most the newest list for recordVoters.
	toRecord chan []chain.StoreID
	// recorded is the list that OnVoters last recorded. It is nil before the first
	// success, and after a failure.
	recorded atomic.Pointer[[]chain.StoreID]
	// recordFailed is set when OnVoters has failed and must be called again.
	recordFailed atomic.Bool
	// recorderDone is closed when recordVoters has ended.
	recorderDone chan struct{}
}

// Start opens the voters, bootstraps them on the first start of a cluster, and runs
// them. Without a network, it returns an error if fewer than a majority of the recorded voters can run.
func Start(cfg Config) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := &Server{
		cfg: cfg.withDefaults(), voters: map[chain.StoreID]*voter{}, unusable: map[chain.StoreID]error{},
		starting: map[chain.StoreID]bool{}, wakeup: make(chan struct{}, 1), guardWake: make(chan struct{}, 1), stopping: make(chan struct{}),
		ready: make(chan struct{}), fatal: make(chan struct{}), nextReset: 1 + rand.Uint64N(1<<52),
		toRecord: make(chan []chain.StoreID, 1), recorderDone: make(chan struct{}), proposing: make(chan struct{}, 1),
		successions: make(chan succession, 1), voterDied: make(chan struct{}, 1),
	}
	s.nodes.byID = map[chain.NodeID]*observedNode{}
	s.hub = &raftlog.Hub{Timeout: s.cfg.Timing.Election}
	if cfg.Network != nil {
		s.hub = &raftlog.Hub{Timeout: s.cfg.Timing.StallAfter, Forward: s.forwardRaft, Admit: s.admitTerm}
	}
	s.obs = newObserver(s.cfg, s.wake)
	s.pub = newPublisher(s.newest)
	met, err := newMetrics(s)
	if err != nil {
		return nil, err
	}
	s.met = met
	if err := s.startVoters(); err != nil {
		for _, v := range s.voters {
			v.stop()
		}
		s.met.unregister()
		return nil, err
	}
	s.tasks.Go(s.guard)
	s.tasks.Go(s.drive)
	go s.recordVoters()
	s.tasks.Go(func() { s.pub.run(s.stopping) })
	s.wakeGuard()
	if n := cfg.Network; n != nil {
		s.listen(n.Endpoint)
		if n.HasMap {
			s.pub.enable()
		}
	}
	return s, nil
}

// startVoters runs the voters that have files and, on the first start, bootstraps
// all recorded ones.
func (s *Server) startVoters() error {
	fresh, err := s.openVoters()
	if err != nil {
		return err
	}
	if err := s.checkQuorum(); err != nil && s.cfg.Network == nil && !s.cfg.Restoring {
		return err
	}
	if fresh {
		for _, id := range s.cfg.Recorded {
			if err := s.bootstrap(s.voters[id], s.cfg.Recorded); err != nil {
				return err
			}
		}
	}
	for _, v := range s.voters {
		if err := s.run(v); err != nil {
			return err
		}
	}
	return nil
}

// openVoters opens the voters that have files. If all recorded voters are present
// and none has ever voted, nothing was ever committed, unless Config.HasServed. This is then a first start,
// possibly after an interrupted one, and openVoters creates the missing files.
// Otherwise a recorded voter without files or with an empty log has lost its votes,
// and must not vote again.
func (s *Server) openVoters() (fresh bool, err error) {
	empty, fresh, err := s.openExisting()
	if err != nil {
		return false, err
	}
	s.dropOutdated()
	here := func(id chain.StoreID) bool {
		return s.unusable[id] == nil && s.hasDir(id)
	}
	fresh = fresh && !s.cfg.HasServed && !s.cfg.Restoring && s.Recovery() == 0
	if n := s.cfg.Network; n != nil && (n.Shared || n.HasMap || !fresh) {
		return false, s.dropBlank(slices.Collect(maps.Keys(s.voters))) // the leader knows which ones are members
	}
	for _, id := range s.cfg.Recorded {
		fresh = fresh && here(id)
	}
	for _, d := range empty {
		if !slices.Contains(s.cfg.Recorded, d.Store) {
			continue
		}
		if !fresh {
			s.unusable[d.Store] = errLostVotes(d.Store)
			continue
		}
		v, err := s.openVoter(d)
		if err != nil {
			return false, err
		}
		s.voters[d.Store] = v
	}
	if fresh {
		return true, nil
	}
	return false, s.dropBlank(s.cfg.Recorded)
}

// dropBlank removes the voters whose log is empty. Members have then lost their votes, for example
// because the file was truncated. With a network, such a voter may also have been about to be added.
func (s *Server) dropBlank(ids []chain.StoreID) error {
	for _, id := range ids {
		v := s.voters[id]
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
		delete(s.voters, id)
		if s.cfg.Network != nil {
			<-v.stop()
			continue
		}
		s.unusable[id] = errLostRecords(id)
		s.cfg.Logger.Error("voter files are unusable", "store", id.String(), "err", s.unusable[id])
		v.stop()
	}
	return nil
}

// openExisting opens the voters that have files, in parallel, because each has
// to sync its log. It returns the directories without files, and whether all voters
// could be opened and none has ever voted.
func (s *Server) openExisting() (empty []Dir, pristine bool, err error) {
	found := make([]foundVoter, len(s.cfg.Dirs))
	var opening sync.WaitGroup
	for i, d := range s.cfg.Dirs {
		opening.Go(func() { found[i] = s.findVoter(d) })
	}
	opening.Wait()
	pristine = true
	for i, d := range s.cfg.Dirs {
		switch f := found[i]; {
		case f.err != nil:
			s.cfg.Logger.Error("voter files are unusable", "store", d.Store.String(), "err", f.err)
			s.unusable[d.Store] = f.err
			pristine = false
		case f.voter == nil:
			empty = append(empty, d)
		default:
			s.voters[d.Store] = f.voter
		}
	}
	for _, v := range s.voters {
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
func (s *Server) findVoter(d Dir) foundVoter {
	has, err := raftlog.Exists(d.FS)
	if err != nil {
		return foundVoter{err: fmt.Errorf("master: voter %s: %w", d.Store, err)}
	}
	if !has {
		return foundVoter{}
	}
	v, err := s.openVoter(d)
	return foundVoter{v, err}
}

// closeWait is how long Close waits for disks.
const closeWait = 5 * time.Second

// Close stops the server. Committed entries are already on disk.
func (s *Server) Close() error {
	s.closing.Do(func() {
		s.checkFilesAtClose()
		close(s.stopping)
		s.mu.Lock()
		toStop := slices.Collect(maps.Values(s.voters))
		s.mu.Unlock()
		stopped := make([]<-chan struct{}, len(toStop))
		for i, v := range toStop {
			stopped[i] = v.stop()
		}
		ctx, cancel := context.WithTimeout(context.Background(), closeWait)
		defer cancel()
		for i, v := range toStop {
			select {
			case <-stopped[i]:
			case <-ctx.Done():
				s.cfg.Logger.Warn("closing without waiting for a voter's disk", "store", v.store.String())
			}
		}
		s.tasks.Wait()
		s.awaitResets(ctx)
		// OnVoters may be blocked on a disk that hangs.
		select {
		case <-s.recorderDone:
		case <-ctx.Done():
			s.cfg.Logger.Warn("closing before the list of voters is recorded")
		}
		s.met.unregister()
	})
	return nil
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (s *Server) wake()      { signal(s.wakeup) }
func (s *Server) wakeGuard() { signal(s.guardWake) }

// onApply is called after each change of a voter's state.
func (s *Server) onApply() { s.pub.changed() }

// liveVoters returns the voters that are running and not dead.
func (s *Server) liveVoters() []*voter {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []*voter
	for _, d := range s.dirs() {
		if v := s.voters[d.Store]; v != nil && v.raft != nil && !v.isDead() && !v.ended.Load() {
			out = append(out, v)
		}
	}
	return out
}

// newest returns the newest known state, or nil if there is none. It is the state of
// a live voter or the one last published. The latter is newer while followers still
// lag behind a leader that died.
func (s *Server) newest() *state.State {
	var best *voter
	last := s.pub.last.Load()
	version := uint64(0)
	if last != nil {
		version = last.Version
	}
	for _, v := range s.liveVoters() {
		if n := v.fsm.version(); n > version {
			best, version = v, n
		}
	}
	if best == nil {
		return last
	}
	return best.fsm.state()
}

// WaitReady blocks until a leader has created or loaded the cluster state.
func (s *Server) WaitReady(ctx context.Context) error {
	select {
	case <-s.ready:
		return nil
	case <-s.stopping:
		return ErrNoLeader
	case <-s.fatal:
		return *s.fatalErr.Load()
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrNoLeader, ctx.Err())
	}
}
