package master

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"catena/chain"
	"catena/master/raftlog"
	"catena/master/state"

	"github.com/prometheus/client_golang/prometheus"
)

// MaxVoters is the default number of voters. Config.Voters or a code with two or more parity shards can raise it to five.
const (
	MaxVoters  = 3
	manyVoters = 5
)

// FirstVoters returns the number of voters with which a single process founds a cluster. code may be zero.
func FirstVoters(dirs int, code chain.Code) int {
	if needed := state.VotersForParity(code.M); needed > MaxVoters && dirs >= needed {
		return needed
	}
	return min(dirs, MaxVoters)
}

// Dir is a directory of this process that holds, or can hold, a voter.
type Dir struct {
	// Store is the store in the same directory; its id is the voter's Raft id.
	Store chain.StoreID
	// FS is the voter's subdirectory (DIR/raft).
	FS raftlog.FS
}

// Timing holds the intervals and timeouts. Zero fields get the defaults given below.
type Timing struct {
	// Election is Raft's timeout for elections, heartbeats and the leader lease;
	// default 1 min. It must exceed the time that the writes of an election take on
	// slow disks. The server does not wait for it when it knows that a voter is dead
	// or that there is no leader. With a network, it cannot know that, and the default
	// is 750 ms.
	Election time.Duration
	// Tick is the interval at which the driver and the guard run; default 250 ms.
	Tick time.Duration
	// Apply is the timeout for committing a command; default 1 min.
	Apply time.Duration
	// SilentAfter is how long another node may go without a heartbeat before its stores
	// count as absent; default 2.5 s, counted in ticks.
	SilentAfter time.Duration
	// StartGrace is how long a store may stay unreported after a leader was elected
	// and the first store was alive; default 10 s. After that it counts as absent.
	StartGrace time.Duration
	// StallAfter is how long a disk call of a voter may hang before the voter is
	// declared dead, if the others have a majority without it; default 15 s, counted
	// in ticks.
	StallAfter time.Duration
}

// Idle tracks whether the disks of a process may sleep. objectd/idle implements it. Its methods must not block.
type Idle interface {
	// Use records that the disks are needed.
	Use()
	// IsAwake returns false while the disks may sleep or are spinning up.
	IsAwake() bool
	// OnWake adds a function that must have run before the first write after a rest.
	OnWake(func())
}

// alwaysAwake is the default of Config.Idle.
type alwaysAwake struct{}

func (alwaysAwake) Use()          {}
func (alwaysAwake) IsAwake() bool { return true }
func (alwaysAwake) OnWake(func()) {}

// Config configures a Server.
type Config struct {
	// Cluster is the id of the cluster. A log of another cluster is refused. Required.
	Cluster chain.ClusterID
	// Dirs are the directories of this process at the start. Required without a network.
	Dirs []Dir
	// Recorded are the stores that are recorded as holding a voter. They are
	// bootstrapped if all of them are present and none has ever voted. Required
	// without a network. With one, only the founder's first start uses them.
	Recorded []chain.StoreID
	// HasServed is set if the masters of this cluster have run before. Then nothing is bootstrapped: voters
	// without files have lost them.
	HasServed bool
	// Recovery is the highest recovery number that this node has accepted. Voters with a lower one do not run.
	Recovery uint32
	// Restoring is set if Seed may be called. The server then starts without a majority, and bootstraps nothing.
	Restoring bool
	// Witness lets a single process go on without a majority of its voters. Optional.
	Witness Witness
	// LogFloor is the last floor that Witness.Regroup has recorded, even if there is no witness now. Voters with a lower term do not run.
	LogFloor uint64
	// Network is nil if all voters and stores belong to this process.
	Network *Network
	// Voters is the number of voters that this node asks for: 3, the default, or 5.
	Voters int
	// Stores are the stores of this process, in the order in which a new cluster lists them.
	Stores []state.NewStore
	// Tablets and DataChains are the numbers of chains in a new cluster; defaults 12 and 32. With the default Limits,
	// a cluster of more than four stores gets DataChains for every four.
	Tablets, DataChains int
	// IsStandard, Wish and SSDs are as in state.Init.
	SSDs       chain.SSDUse
	IsStandard bool
	Wish       chain.CodeWish
	// Code, if set, makes coded storage the default of a new cluster.
	Code chain.Code
	// Factor is the replication factor of a new cluster; default min(state.FactorFor(Code), number of stores).
	Factor uint8
	// Limits are the planner's limits; nil means state.DefaultLimits.
	Limits *state.Limits
	Timing Timing
	// FormerGrace is how long the rows of a former member are kept after its chain
	// is fully replicated without it; default 24 h.
	FormerGrace time.Duration
	// Now is a clock that includes suspended time; default the process's monotonic clock.
	Now func() chain.Instant
	// Wall is the wall clock; default time.Now.
	Wall func() time.Time
	// FilesShort reports whether calls are waiting for a free file descriptor. Disk
	// calls that hang during that time do not kill a voter. Optional.
	FilesShort func() bool
	// Idle pauses the checks of the voters' disks and files while these may sleep. Optional.
	Idle Idle
	// OnVoters records the set of voters. It is called without locks held, once after
	// the start and after each change of the set, and again after an error. It may
	// block, because only catena_master_voters_missing depends on it. It is no longer
	// called once the cluster has a second node. Optional.
	OnVoters func([]chain.StoreID) error
	// Logger is optional.
	Logger *slog.Logger
	// Registerer is optional.
	Registerer prometheus.Registerer

	// findMoves is state.FindMoves, unless a test delays it.
	findMoves func(*state.State, state.Observed) state.Moves
}

// Validate returns all errors in the configuration, joined.
func (c *Config) Validate() error {
	var errs []error
	must := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("master: "+format, args...))
		}
	}
	must(!c.Cluster.IsZero(), "no cluster id")
	must(len(c.Dirs) > 0 || c.Network != nil, "no directories")
	must(c.Voters == 0 || c.Voters == MaxVoters || c.Voters == manyVoters, "%d voters, want %d or %d", c.Voters, MaxVoters, manyVoters)
	must(c.Network == nil || c.Network.Endpoint != nil && !c.Network.Self.ID.IsZero(), "network without an endpoint or a node id")
	must((len(c.Recorded) > 0 || c.Network != nil) && len(c.Recorded) <= manyVoters, "%d recorded voters, want 1 to %d", len(c.Recorded), manyVoters)
	seen := map[chain.StoreID]bool{}
	for _, d := range c.Dirs {
		must(!d.Store.IsZero() && d.FS != nil, "directory without a store id or file system")
		must(!seen[d.Store], "duplicate store %s", d.Store)
		seen[d.Store] = true
	}
	must(c.Tablets >= 0 && c.DataChains >= 0, "negative number of chains")
	t := c.Timing
	for _, d := range []time.Duration{t.Election, t.Tick, t.Apply, t.SilentAfter, t.StartGrace, t.StallAfter, c.FormerGrace} {
		must(d >= 0, "negative duration")
	}
	return errors.Join(errs...)
}

// withDefaults returns the configuration with defaults for its zero fields.
func (c Config) withDefaults() Config {
	if c.Network != nil {
		c.Timing.Election = cmp.Or(c.Timing.Election, 750*time.Millisecond)
	}
	c.Timing.Election = cmp.Or(c.Timing.Election, time.Minute)
	c.Timing.SilentAfter = cmp.Or(c.Timing.SilentAfter, 2500*time.Millisecond)
	c.Timing.Tick = cmp.Or(c.Timing.Tick, 250*time.Millisecond)
	c.Timing.Apply = cmp.Or(c.Timing.Apply, time.Minute)
	c.Timing.StartGrace = cmp.Or(c.Timing.StartGrace, 10*time.Second)
	c.Timing.StallAfter = cmp.Or(c.Timing.StallAfter, 15*time.Second)
	c.FormerGrace = cmp.Or(c.FormerGrace, 24*time.Hour)
	if c.Wall == nil {
		c.Wall = time.Now
	}
	c.Tablets = cmp.Or(c.Tablets, 12)
	c.DataChains = cmp.Or(c.DataChains, 32)
	if c.Limits == nil {
		l := state.DefaultLimits()
		l.DataChains = c.DataChains
		c.Limits = &l
	}
	if c.Now == nil {
		start := time.Now()
		c.Now = func() chain.Instant { return chain.Instant(time.Since(start)) }
	}
	if c.Idle == nil {
		c.Idle = alwaysAwake{}
	}
	if c.findMoves == nil {
		c.findMoves = state.FindMoves
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}
