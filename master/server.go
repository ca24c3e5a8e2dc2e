package master

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/master/internal/observer"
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
	cfg      Config
	local    *localVoters
	guard    guard
	recorder recorder
	obs      *observer.Observer
	// nodes has the other nodes, and wanted the seat on one of them that the leader is about to add.
	nodes  nodes
	wanted atomic.Pointer[seat]
	// leaving is the server whose removal may not be committed. The other voters may still need its vote.
	leaving atomic.Pointer[raft.Server]
	pub     *publisher
	met     *metrics

	wakeup   chan struct{}
	stopping chan struct{}
	tasks    sync.WaitGroup
	closing  sync.Once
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
	adviser   adviser

	// permit is the reset that this leader has permitted, or nil.
	permit atomic.Pointer[ResetPermit]

	// prepared is the leader that the driver has prepared. Only the driver changes it.
	prepared atomic.Pointer[voter]
	// committedBefore is the commit index at the driver's run before last. A voter that has reached it has caught up.
	committedBefore atomic.Uint64
	// promoting is the server whose vote the leader has proposed but not yet committed, or nil.
	promoting atomic.Pointer[raft.ServerID]
}

// Start opens the voters, bootstraps them on the first start of a cluster, and runs
// them. Without a network, it returns an error if fewer than a majority of the recorded voters can run,
// and none that the witness lists.
func Start(cfg Config) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	s := &Server{
		cfg: cfg.withDefaults(), wakeup: make(chan struct{}, 1), stopping: make(chan struct{}),
		ready: make(chan struct{}), fatal: make(chan struct{}), proposing: make(chan struct{}, 1),
	}
	s.nodes = nodes{s: s, byID: map[chain.NodeID]*observedNode{}}
	s.guard = guard{s: s, wakeup: make(chan struct{}, 1), successions: make(chan succession, 1), voterDied: make(chan struct{}, 1)}
	s.recorder = recorder{cfg: &s.cfg, toRecord: make(chan []chain.StoreID, 1), done: make(chan struct{})}
	s.pub, s.local = newPublisher(s.newest), newLocalVoters(&s.cfg)
	s.local.stopping, s.local.wake, s.local.wakeGuard, s.local.onApply = s.stopping, s.wake, s.guard.wake, s.pub.changed
	s.local.hub = &raftlog.Hub{Timeout: s.cfg.Timing.Election}
	if cfg.Network != nil {
		s.local.hub = &raftlog.Hub{Timeout: s.cfg.Timing.StallAfter, Forward: s.forwardRaft, Admit: s.admitTerm}
	}
	s.obs = observer.New(observer.Config{Stores: s.cfg.Stores, Limits: s.cfg.Limits, StartGrace: s.cfg.Timing.StartGrace, Now: s.cfg.Now, Wall: s.cfg.Wall, Wake: s.wake})
	met, err := newMetrics(s)
	if err != nil {
		return nil, err
	}
	s.met = met
	if err := s.local.start(); err != nil {
		for _, v := range s.local.all() {
			v.stop()
		}
		s.met.unregister()
		return nil, err
	}
	s.cfg.Idle.OnWake(s.local.checkFilesAtWake)
	s.tasks.Go(s.guard.run)
	s.tasks.Go((&driver{s: s}).run)
	go s.recorder.run(s.stopping)
	s.tasks.Go(func() { s.pub.run(s.stopping) })
	s.guard.wake()
	if n := cfg.Network; n != nil {
		s.listen(n.Endpoint)
		if n.HasMap {
			s.pub.enable()
		}
	}
	return s, nil
}

// closeWait is how long Close waits for disks.
const closeWait = 5 * time.Second

// Close stops the server. Committed entries are already on disk.
func (s *Server) Close() error {
	s.closing.Do(func() {
		s.local.checkFilesAtClose()
		close(s.stopping)
		toStop := s.local.all()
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
		s.local.awaitResets(ctx)
		// OnVoters may be blocked on a disk that hangs.
		select {
		case <-s.recorder.done:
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

// sleep waits for d, or until stopping is closed.
func sleep(d time.Duration, stopping <-chan struct{}) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-stopping:
	}
}

func (s *Server) wake() { signal(s.wakeup) }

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
	for _, v := range s.local.live() {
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
