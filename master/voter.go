package master

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/master/raftlog"

	"github.com/hashicorp/raft"
)

// voter is one Raft server of this process.
type voter struct {
	store chain.StoreID
	log   *raftlog.Store
	trans *raftlog.Transport
	fsm   *fsm
	raft  *raft.Raft
	// dead is closed when the voter is dead or stopped. Its answers no longer count, and
	// nothing waits for it.
	dead chan struct{}
	// ended is set when the voter is told to stop. It changes only under mu.
	ended atomic.Bool
	// stopped is closed when the voter has stopped and its files are closed.
	stopped chan struct{}
	// commands counts the running commands of the library. None is added after ended is set.
	commands sync.WaitGroup
	mu       sync.Mutex
	// oldestCall tracks the disk call that has been running longest. Only guard uses it.
	oldestCall stallCounter
	// startedCalls is the number of disk calls at the last tick. Only guard uses it.
	startedCalls int
	// hangs is set while that call has lasted for hangTicks.
	hangs atomic.Bool
	// hungAlone is the part of oldestCall's ticks during which the other voters had a majority without this one.
	// Only guard uses it.
	hungAlone int
	// inaccessible is why the last check of the files failed if that may be temporary, or nil.
	inaccessible atomic.Pointer[error]
}

func serverID(id chain.StoreID) raft.ServerID        { return raft.ServerID(id.String()) }
func serverAddr(id chain.StoreID) raft.ServerAddress { return raft.ServerAddress(id.String()) }

// isDead reports whether the voter is dead or stopped.
func (v *voter) isDead() bool {
	select {
	case <-v.dead:
		return true
	default:
		return false
	}
}

// servers returns the newest configuration that the voter knows.
func (v *voter) servers() []raft.Server {
	return v.raft.GetConfiguration().Configuration().Servers // the call cannot fail, and does not wait
}

// votes reports whether the voter has a vote in the configuration that it knows.
func (v *voter) votes() bool {
	for _, sv := range v.servers() {
		if sv.ID == serverID(v.store) {
			return sv.Suffrage == raft.Voter
		}
	}
	return false
}

// accessError returns why the voter's directory was inaccessible at the last check, or nil.
func (v *voter) accessError() error {
	if p := v.inaccessible.Load(); p != nil {
		return *p
	}
	return nil
}

// lastEntry returns the term and index of the last log entry, as elections compare them.
func (v *voter) lastEntry() (term, index uint64) {
	stats := v.raft.Stats()
	term, _ = strconv.ParseUint(stats["last_log_term"], 10, 64) // 0 if the library renames it
	return term, v.raft.LastIndex()
}

// openVoter opens the voter's files without running the voter.
func (l *localVoters) openVoter(d Dir) (*voter, error) {
	v := &voter{store: d.Store, dead: make(chan struct{}), stopped: make(chan struct{})}
	log, err := raftlog.Open(raftlog.Config{
		FS: d.FS, Voter: d.Store.String(),
		// Raftlog calls OnDead before the failing write returns to the library. From
		// then on the voter can send nothing to the others.
		OnDead: func(error) {
			v.trans.Cut()
			close(v.dead)
			l.wakeGuard()
		},
	})
	if err != nil {
		return nil, fmt.Errorf("master: voter %s: %w", d.Store, err)
	}
	v.log, v.trans = log, l.hub.Attach(serverAddr(d.Store), log.Floor())
	v.fsm = newFSM(v, l.awaitListed, l.onApply)
	return v, nil
}

// raftConfig returns the Raft library's configuration of a voter.
func (l *localVoters) raftConfig(v *voter) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(v.store)
	c.HeartbeatTimeout = l.cfg.Timing.Election
	c.ElectionTimeout = l.cfg.Timing.Election
	c.LeaderLeaseTimeout = l.cfg.Timing.Election
	// CommitTimeout is how soon followers apply committed entries. The leader does not wait for it.
	c.CommitTimeout = 200 * time.Millisecond
	// A start applies all entries since the last snapshot. By default, the library first checks the threshold after minutes.
	c.SnapshotInterval = time.Second
	c.SnapshotThreshold = 256
	c.TrailingLogs = 128
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false // only shutDown knows when the library may stop
	c.Logger = raftlog.NewLogger(l.cfg.Logger.With("voter", shortID(v.store)), l.cfg.Now)
	return c
}

func shortID(id chain.StoreID) string { return id.String()[:8] }

// pristine reports whether the voter has at most been bootstrapped: it has never voted
// and its log has only the initial configuration.
func (v *voter) pristine() (bool, error) {
	last, err := v.log.LastIndex()
	if err != nil {
		return false, err
	}
	snaps, err := v.log.Snapshots().List()
	return last <= 1 && v.log.Term() <= 1 && len(snaps) == 0, err
}

// blank reports whether the voter's log is empty and it has no snapshot. That cannot be
// so for a recorded voter of a running cluster: the initial configuration was on every
// disk before any voter ran.
func (v *voter) blank() (bool, error) {
	last, err := v.log.LastIndex()
	if err != nil || last > 0 {
		return false, err
	}
	snaps, err := v.log.Snapshots().List()
	return len(snaps) == 0, err
}

// checkNotBlank returns an error if the voter is blank.
func (v *voter) checkNotBlank() error {
	blank, err := v.blank()
	if blank {
		return errLostRecords(v.store)
	}
	return err
}

func errLostRecords(id chain.StoreID) error {
	return fmt.Errorf("master: voter %s: %w: it has lost its records", id, raftlog.ErrDamaged)
}

// bootstrap writes the initial Raft configuration, unless the log has one.
func (l *localVoters) bootstrap(v *voter, voters []chain.StoreID) error {
	var c raft.Configuration
	for _, id := range voters {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: serverID(id), Address: l.cfg.address(seat{store: id})})
	}
	err := raft.BootstrapCluster(l.raftConfig(v), v.log, v.log, v.log.Snapshots(), v.trans, c)
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("master: voter %s: %w", v.store, err)
	}
	if err := v.log.Dead(); err != nil {
		return fmt.Errorf("master: voter %s: %w", v.store, err)
	}
	return nil
}

// run starts the Raft library on the voter.
func (l *localVoters) run(v *voter) error {
	conf := l.raftConfig(v)
	notify := make(chan bool, 8)
	conf.NotifyCh = notify
	r, err := raft.NewRaft(conf, v.fsm, v.log, v.log, v.log.Snapshots(), v.trans)
	if err != nil {
		return fmt.Errorf("master: voter %s: %w", v.store, err)
	}
	v.raft = r
	if l.cfg.Network != nil { // timeouts are then shorter than a slow disk's calls
		v.trans.SetFollows(func(term uint64) bool { return r.State() == raft.Follower && r.CurrentTerm() == term })
	}
	go l.watchFiles(v)
	go func() {
		for {
			select {
			case <-notify: // must be drained, or the library blocks
				l.wake()
			case <-v.stopped:
				return
			}
		}
	}()
	return nil
}

// call starts a command of the library and waits until the library completes it.
func (v *voter) call(start func() future) error {
	v.mu.Lock()
	if v.ended.Load() {
		v.mu.Unlock()
		return errVoterDead
	}
	v.commands.Add(1)
	v.mu.Unlock()
	defer v.commands.Done()
	return start().Error()
}

// stop shuts the voter down, also a dead one. It does not wait, because the library may
// be blocked on a hanging disk. The returned channel is closed when the files are closed.
func (v *voter) stop() (stopped <-chan struct{}) {
	v.mu.Lock()
	stopping := v.ended.Swap(true)
	v.mu.Unlock()
	if stopping {
		return v.stopped
	}
	v.log.Kill(errStopped)
	go func() {
		defer close(v.stopped)
		if v.raft != nil {
			v.shutDown()
		}
		_ = v.log.Close()   // nothing is unsynced
		_ = v.trans.Close() // never fails
	}()
	return v.stopped
}

// shutDown shuts the library down after all commands have completed. During its shutdown the
// library drops committed commands that are not applied yet, and their callers would wait
// forever (https://github.com/hashicorp/raft/issues/498). A follower has no other commands,
// so the voter becomes one first.
func (v *voter) shutDown() {
	v.trans.Depose()
	v.commands.Wait()
	_ = v.raft.Shutdown().Error() // always nil
}

// errStopped is the cause of death of a voter that was stopped.
var errStopped = errors.New("stopped")
