package wiring

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/master"
	"catena/objectd"
	"catena/objectd/client"
	"catena/objectd/gc"
	"catena/s3api/cluster"

	"github.com/prometheus/client_golang/prometheus"
)

// Config configures a System. The configurations of the parts need neither the fields that connect
// the parts nor those that are repeated here.
type Config struct {
	Masters master.Config
	Stores  objectd.Config
	Backend cluster.Config
	Removal gc.Config

	// Admit is client.Config.Admit.
	Admit func(ctx context.Context, tablet uint64, weight int64) (end func(), err error)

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

// System has the parts of one process.
type System struct {
	Masters *master.Server
	// Node has the stores, and Client sends it the requests of this process.
	Node   *objectd.Node
	Client *client.Client
	// Backend stores the gateway's objects.
	Backend *cluster.Cluster
	// Removal removes chunks which no row references any more.
	Removal *gc.Worker

	// index is Client for the stores, which start before it.
	index atomic.Pointer[client.Client]

	cfg         Config
	unsubscribe func()
	stopRemoval func()
}

// New returns a System. StartMasters, StartStores and StartRemoval must be called in this order.
func New(cfg Config) *System {
	return &System{cfg: cfg, unsubscribe: func() {}, stopRemoval: func() {}}
}

// StartMasters opens the voters and reports the missing stores to the masters.
func (s *System) StartMasters() (err error) {
	c := s.cfg.Masters
	c.Now = func() chain.Instant { return s.cfg.Clock.Now().Mono }
	c.FormerGrace, c.Logger, c.Registerer = s.cfg.QuarantineGrace, s.cfg.Logger, s.cfg.Registerer
	if s.Masters, err = master.Start(c); err != nil {
		return err
	}
	for id, reason := range s.cfg.Missing {
		s.Masters.StoreMissing(id, reason)
	}
	return nil
}

// StartStores opens the stores, offers them to the masters, and subscribes them to the masters'
// map. It also creates Backend and Removal, which use them.
func (s *System) StartStores() (err error) {
	for _, n := range s.cfg.Masters.Stores {
		s.Masters.Offer(n, s.cfg.Replaces[n.ID])
	}
	c := s.cfg.Stores
	c.Master, c.Clock = s, s.cfg.Clock
	c.FirstMap, c.CanReplace, c.FullyReplicated = s.Masters.Map, s.Masters.CanCommitWithout, s.Masters.FullyReplicated
	c.QuarantineGrace, c.Logger, c.Registerer = s.cfg.QuarantineGrace, s.cfg.Logger, s.cfg.Registerer
	c.IsReferenced = s.isReferenced
	if s.Node, err = objectd.Start(c); err != nil {
		return err
	}
	s.unsubscribe = s.Masters.Subscribe(s.Node.SetMap)
	if s.Client, err = client.New(client.Config{Node: s.Node, Admit: s.cfg.Admit}); err != nil {
		return err
	}
	s.index.Store(s.Client)
	inUse := &cluster.InUse{}
	if s.Removal, err = s.newRemoval(inUse); err != nil {
		return err
	}
	s.Backend, err = s.newBackend(inUse)
	return err
}

func (s *System) newBackend(inUse *cluster.InUse) (*cluster.Cluster, error) {
	c := s.cfg.Backend
	c.Index, c.Chunks, c.InUse, c.StoresOf = s.Client, chunks{s.Client}, inUse, s.Node.StoresOf
	c.MakeRoom = func(ctx context.Context) bool { return s.Removal.MakeRoom(ctx) || s.Node.IsMakingRoom() }
	c.NearlyFull = s.Node.NearlyFull
	return cluster.New(c)
}

// StopStores stops the client's background work, then the stores that it uses.
func (s *System) StopStores() error {
	s.unsubscribe()
	if s.Client != nil {
		s.Client.Close()
	}
	if s.Node == nil {
		return nil
	}
	return s.Node.Stop()
}

// Stop stops all parts that have started.
func (s *System) Stop() error {
	s.StopRemoval()
	err := s.StopStores()
	if s.Masters != nil {
		err = errors.Join(err, s.Masters.Close())
	}
	return err
}
