package wiring

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/cmd/internal/events/live"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/registry"
	"catena/master"
	masterclient "catena/master/client"
	"catena/master/restore"
	"catena/objectd"
	"catena/objectd/client"
	"catena/objectd/expiry"
	"catena/objectd/fsck"
	"catena/objectd/gc"
	"catena/objectd/idle"
	"catena/objectd/remote"
	"catena/objectd/scrub"
	"catena/s3api/cluster"
	"catena/s3api/conversion"

	"github.com/prometheus/client_golang/prometheus"
)

// Config configures a System. The configurations of the parts need neither the fields that connect
// the parts nor those that are repeated here.
type Config struct {
	Masters    master.Config
	Stores     objectd.Config
	Backend    cluster.Config
	Removal    gc.Config
	Expiry     expiry.Config
	Conversion conversion.Config
	// Network is nil if this process is the whole cluster.
	Network  *Network
	Recovery Recovery
	// Idle lets the disks sleep. It must be nil with a Network, because the timeouts of other nodes allow for no spin-up.
	Idle *idle.Tracker

	// Admit and ConfirmReads are those of client.Config.
	Admit        func(ctx context.Context, tablet uint64, weight int64) (end func(), err error)
	ConfirmReads bool

	// DeviceOf returns master.StoreInfo.Device. It may be nil.
	DeviceOf func(chain.StoreID) string

	// Secrets is that of registry.Config. Only users of System.Registry need it.
	Secrets func() [][32]byte

	Clock objectd.Clock
	// QuarantineGrace is how long copies and replicas are kept after their chain no longer needs
	// them.
	QuarantineGrace time.Duration
	Logger          *slog.Logger
	// Registerer may be nil.
	Registerer prometheus.Registerer

	// Replaces has the store that a store of this process has replaced.
	Replaces map[chain.StoreID]chain.StoreID
	// Missing has the recorded stores that this process lacks, with the reasons. The masters wait for
	// all of them, even if the disk returned I/O errors at the start: nothing was written to it since, so
	// the store can return with its data.
	Missing map[chain.StoreID]string
	// OnStoreFailed records that a store has failed, and why. The masters know it already. It may block.
	OnStoreFailed func(chain.StoreID, error)
}

// System has the parts of one process. Those of roles that it lacks are nil.
type System struct {
	Masters *master.Server
	// Operator sends orders to the masters' leader, wherever it is.
	Operator masterclient.Operator
	// Node has the stores. Client sends the requests of this process to them, and to those of other nodes.
	Node   *objectd.Node
	Client *client.Client
	// Backend stores the gateway's objects.
	Backend *cluster.Cluster
	// Removal removes chunks which no row references any more.
	Removal *gc.Worker
	// Expiry applies lifecycle rules. It starts and stops with Removal.
	Expiry *expiry.Worker
	// Conversion converts versions to and from erasure coding. It starts and stops with Removal too.
	Conversion *conversion.Worker
	// ConversionRoom, Leaver and marker exist with Conversion.
	ConversionRoom *conversion.Room
	Leaver         *conversion.Leaver
	marker         *conversion.Marker
	// Eraser removes the plaintext of encrypted objects from all stores. It exists with Backend.
	Eraser conversion.Eraser
	// Registry has the records with sealed secrets. It exists with Backend too.
	Registry *registry.Registry
	// Events is nil before StartEvents.
	Events *notify.Service
	// Live has the events of this node for listeners.
	Live live.Hub
	// Idle is that of the Config.
	Idle *idle.Tracker

	// link and router reach the masters and the stores of other nodes. They are nil without a network.
	link   *masterclient.Client
	router *remote.Router
	// replicas is router, or else Node.
	replicas replicas
	// index is Client for the stores, which start before it.
	index atomic.Pointer[client.Client]
	// stopping is set once the masters of this process count its stores as stopped.
	stopping atomic.Bool

	// restore is nil unless this process is restoring the masters.
	restore atomic.Pointer[restore.Job]
	// offered has the last state.Offer of each store, by id.
	offered sync.Map
	// missedPings has the other gateways that do not answer, with the number of pings.
	missedPings atomic.Pointer[map[chain.NodeID]int]

	cfg         Config
	stopRestore func()
	unsubscribe func()
	stopRemoval func()
	stopEvents  func()
}

// replicas reaches all replicas of the cluster.
type replicas interface {
	client.Node
	fsck.Cluster
	objectd.MemberAsker
	ListChunks(ctx context.Context, c chain.ChainID, r chain.ReplicaID, after chain.ChunkID, max int) ([]data.Header, bool, error)
	LostChunks(ctx context.Context, c chain.ChainID, r chain.ReplicaID, after chain.ChunkID, max int) ([]data.Header, bool, error)
}

// New returns a System. StartMasters, StartStores and StartRemoval must be called in this order, in every role.
func New(cfg Config) *System {
	return &System{Idle: cfg.Idle, cfg: cfg, stopRestore: func() {}, unsubscribe: func() {}, stopRemoval: func() {}}
}

// StartMasters opens the voters, connects to the masters of other nodes, and reports the missing stores.
func (s *System) StartMasters() (err error) {
	if s.has(chain.RoleMaster) {
		if s.Masters, err = master.Start(s.masterConfig()); err != nil {
			return err
		}
	}
	if s.cfg.Network != nil {
		if err := s.startLink(); err != nil {
			return errors.Join(err, s.StopMasters())
		}
	}
	s.Operator = masterclient.Operator{Masters: s.Masters, Client: s.link}
	for id, reason := range s.cfg.Missing {
		s.StoreStarved(id, reason)
	}
	return nil
}

func (s *System) masterConfig() master.Config {
	c := s.cfg.Masters
	c.Now = func() chain.Instant { return s.cfg.Clock.Now().Mono }
	c.FormerGrace, c.Logger, c.Registerer = s.cfg.QuarantineGrace, s.cfg.Logger, s.cfg.Registerer
	c.Idle = s.Idle
	c.Stores, c.Recovery, c.Restoring = s.offers(), s.recovery(), s.cfg.Recovery.Backup != nil
	if n := s.cfg.Network; n != nil {
		c.Network = &master.Network{Endpoint: n.Endpoint, Self: s.self(), Shared: n.Shared, HasMap: n.Map != nil, HasCAKey: n.HasCAKey}
	}
	return c
}

// StartStores opens the stores, offers them to the masters, and subscribes them to the masters'
// map. It also creates Client, Backend, Removal, Expiry and Conversion.
func (s *System) StartStores() (err error) {
	exchange := objectd.NewSwitch()
	if s.has(chain.RoleStore) {
		if err := s.startNode(exchange); err != nil {
			return err
		}
		s.replicas = s.Node
	}
	if s.cfg.Network != nil {
		if err := s.startRouter(exchange); err != nil {
			return err
		}
		s.replicas = s.router
		s.serveLive()
	}
	s.unsubscribe = s.followMap()
	if s.Client, err = client.New(s.clientConfig()); err != nil {
		return err
	}
	stopFollowing, stopObserving := s.unsubscribe, s.Subscribe(s.Client.ObserveMap)
	s.unsubscribe = func() { stopFollowing(); stopObserving() }
	s.index.Store(s.Client)
	s.startRestore()
	inUse := &cluster.InUse{}
	if s.Node != nil {
		if s.Removal, err = s.newRemoval(inUse); err != nil {
			return err
		}
		if s.Expiry, err = s.newExpiry(); err != nil {
			return err
		}
		if s.Conversion, err = s.newConversion(inUse); err != nil {
			return err
		}
	}
	if !s.has(chain.RoleGateway) {
		return nil
	}
	if s.Backend, err = s.newBackend(s.cfg.Backend, inUse); err != nil {
		return err
	}
	s.Registry = registry.New(registry.Config{Records: s.Backend, Secrets: s.cfg.Secrets, Allowed: s.ChangesAllowed})
	s.Eraser, err = s.newEraser()
	return err
}

func (s *System) clientConfig() client.Config {
	c := client.Config{Node: s.replicas, Admit: s.cfg.Admit, ConfirmReads: s.cfg.ConfirmReads}
	if s.router != nil {
		c.Network = reach{s}
	}
	return c
}

func (s *System) startNode(exchange *objectd.Switch) (err error) {
	for _, n := range s.offers() {
		s.Offer(n, s.cfg.Replaces[n.ID])
	}
	c := s.cfg.Stores
	c.Master, c.Clock, c.Switch, c.Idle = s, s.cfg.Clock, exchange, s.Idle
	c.FirstMap, c.CanReplace, c.AwaitCurrent = s.Map, s.canCommitWithout, s.link != nil
	c.FullyReplicated = s.FullyReplicated
	c.HasWitness = func() bool { return s.Masters != nil && s.Masters.HasWitness() }
	c.QuarantineGrace, c.Logger, c.Registerer = s.cfg.QuarantineGrace, s.cfg.Logger, s.cfg.Registerer
	c.HasPeers = s.cfg.Network != nil && s.cfg.Network.Shared
	c.IsReferenced, c.HasRow = s.isReferenced, s.hasRow
	c.Scrub.Checks = slices.Concat(c.Scrub.Checks, []scrub.Check{
		{Name: "replicas of the index", Run: s.compareReplicas}, {Name: "rows of the index", Run: s.decodeRows},
	})
	c.MarkDamaged = s.markDamaged
	s.Node, err = objectd.Start(c)
	return err
}

// FullyReplicated reports whether a chain is known to have all its members.
func (s *System) FullyReplicated(id chain.ChainID) bool {
	return s.Masters != nil && s.Masters.FullyReplicated(id)
}

// feature returns the feature level in the newest map, or 0 if there is none. It does not block.
func (s *System) feature() uint32 {
	if m := s.Map(); m != nil {
		return m.Feature
	}
	return 0
}

// VersionsAllowed reports whether the newest map has the feature level chain.FeatureVersions. It does not block.
func (s *System) VersionsAllowed() bool { return s.feature() >= chain.FeatureVersions }

// AccountsAllowed is like VersionsAllowed for chain.FeatureAccounts.
func (s *System) AccountsAllowed() bool { return s.feature() >= chain.FeatureAccounts }

// Coding returns the settings for erasure coding in the newest map. It does not block.
func (s *System) Coding() chain.Coding {
	if m := s.Map(); m != nil {
		return m.Coding
	}
	return chain.Coding{}
}

var _ cluster.WholeReader = (*client.Client)(nil)

func (s *System) newBackend(c cluster.Config, inUse *cluster.InUse) (*cluster.Cluster, error) {
	c.Index, c.Chunks, c.Coder, c.InUse = s.watchedIndex(), chunks{s.Client}, s.Client, inUse
	c.VersionsAllowed, c.AccountsAllowed, c.Feature, c.Coding = s.VersionsAllowed, s.AccountsAllowed, s.feature, s.Coding
	c.Losses = s.losses
	if s.cfg.Network != nil {
		c.HoldEvery = s.cfg.Removal.HoldFor() / 2 // a single process has inUse instead
	}
	if s.Node != nil {
		c.StoresOf, c.NearlyFull = s.Node.StoresOf, s.Node.NearlyFull
		c.MakeRoom = func(ctx context.Context) bool { return s.Removal.MakeRoom(ctx) || s.Node.IsMakingRoom() }
		c.Repaired = func() { s.Removal.RequestPass() }
	}
	return cluster.New(c)
}

// StopStores stops the client's background work, then the stores that it uses.
func (s *System) StopStores() error {
	s.stopRestore()
	s.unsubscribe()
	if s.Client != nil {
		s.Client.Close()
	}
	if s.router != nil {
		s.router.Close()
	}
	if s.Node == nil {
		return nil
	}
	return s.Node.Stop()
}

// StopMasters stops the heartbeats and the voters.
func (s *System) StopMasters() error {
	if s.link != nil {
		s.link.Close()
	}
	if s.Masters == nil {
		return nil
	}
	return s.Masters.Close()
}

// Stop stops all parts that have started.
func (s *System) Stop() error {
	s.StopEvents()
	s.StopRemoval()
	return errors.Join(s.StopStores(), s.StopMasters())
}
