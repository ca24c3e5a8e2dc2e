package replicate

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/cmd/internal/base/polled"
	"catena/cmd/internal/copying/traffic"
	"catena/cmd/internal/events/pump"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
	"catena/objectd/idle"
	"catena/s3api/cluster"
)

// This file starts the background work, and keeps one copier running for each stored replication. Each gateway copies the changes
// of the tablets that are assigned to it. For each bucket one gateway, its coordinator, also checks the target and runs the
// comparisons.

const (
	// refreshEvery is how often a gateway reads the replications. It stops copying once its last reading is older than staleAfter.
	// So a pause or a removal takes effect within that time, even at a gateway that cannot read it.
	refreshEvery = time.Second
	staleAfter   = 3 * time.Second
	// parallelKeys is the number of keys of a tablet that are copied at once. It hides the round trips of small objects on a long
	// link.
	parallelKeys = 128
	// parallelComparisons is the number of comparisons that may list buckets of one server at once.
	parallelComparisons = 4
	// lossCheckEvery is how often fetchLost runs, in multiples of Config.CheckEvery.
	lossCheckEvery = 3
)

// Config configures a Service. Fields are required unless a default is given.
type Config struct {
	Backend  *cluster.Cluster
	Registry *registry.Registry
	// Allowed reports whether the cluster's feature level allows replication.
	Allowed func() bool
	// Feature returns the feature level of the cluster. By default it is the newest.
	Feature func() uint32
	// Tablets returns the tablets whose changes this gateway copies.
	Tablets func() []chain.Tablet
	// RecoveryID returns a text that changes with each recovery or forced start of the cluster, which may lose writes.
	RecoveryID func() string
	// HasRolledBack is set if this process was started with --older-state. All replications are then held. RecoveryID cannot reveal
	// such a start, because it goes back with the rest of the state.
	HasRolledBack bool
	// IsReadOnly reports whether the site refuses the writes of its clients. By default it never does.
	IsReadOnly func(context.Context) (bool, error)
	// SuspectedDamage returns keys that may have data without an intact copy. Without it, only the objects whose loss an
	// operator has accepted are repaired.
	SuspectedDamage func(context.Context) []cluster.ObjectName
	// DialPeer reaches another Catena. Without it, that is treated like any S3 service.
	DialPeer remote.Dial
	// Connect opens connections. The default is the network.
	Connect remote.Connect
	// CheckEvery is how often a target is checked; the default is 10 s. The other intervals of the background work are multiples of it.
	CheckEvery time.Duration
	// ForeignSchedule applies to a target that is no Catena, while nothing changes. Such a target may bill each request. The default is
	// a check every 3 hours, and a comparison every week.
	ForeignSchedule Schedule
	// Disks is set on a single server, whose disks may sleep. Routine work then waits until they are in use, and the only gateway
	// keeps in memory what it would otherwise publish to the others.
	Disks *idle.Tracker
	// Logger and Registerer may be nil.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Service manages the replications of a cluster, and does this gateway's share of their work. It is safe for concurrent use.
type Service struct {
	cfg Config
	// gatewayID is random. It tells this gateway from others in the shared progress.
	gatewayID string
	started   time.Time
	// ctx ends with Run. workers has all goroutines that use it.
	ctx     context.Context
	stop    context.CancelFunc
	workers sync.WaitGroup
	metrics *metrics

	// mustHold is set after a start from an older state, until all replications have been stored as held. A held replication
	// sends nothing until an operator agrees, because its target may have newer data.
	mustHold atomic.Bool
	// isReadOnly is the last result of Config.IsReadOnly, or nil.
	isReadOnly atomic.Pointer[bool]
	// refreshing serializes the changes of view.
	refreshing sync.Mutex
	view       atomic.Pointer[view]
	reports    atomic.Pointer[[]adminapi.ReplicationStatus]
	damage     damageTable
	jobs       polled.Jobs[*job]
	// orphansCheckedAt is used only by dropOrphans.
	orphansCheckedAt time.Time
	// served has the tablets whose changes this gateway copies. Only the pump writes it, by calling tablets.
	served atomic.Pointer[tabletSet]

	mu       sync.Mutex
	servers  map[serverID]*serverPool
	limiters map[string]*traffic.Limiter
}

// view has the copiers of the replications that this gateway has last read, by id. It is immutable.
type view struct {
	at      time.Time
	copiers map[string]*copier
	// byBucket has those with an enabled rule.
	byBucket map[chain.BucketID][]*copier
}

// tabletSet has the tablets that this gateway has served since a time. It is immutable.
type tabletSet struct {
	tablets []chain.Tablet
	since   time.Time
}

// serverID identifies a server.
type serverID struct{ endpoint, ca string }

// serverPool has the connections and limits that the replications to one server share.
type serverPool struct {
	pool    *http.Transport
	streams remote.Streams
	// comparing bounds the comparisons that list at once.
	comparing chan struct{}
}

// access adds the keys and the bandwidth limit of one replication to a serverPool.
type access struct {
	remote.Access
	serverPool
}

// New returns a Service. It copies nothing before Run.
func New(cfg Config) (*Service, error) {
	cfg.CheckEvery = cmp.Or(cfg.CheckEvery, 10*time.Second)
	cfg.ForeignSchedule = cmp.Or(cfg.ForeignSchedule, defaultSchedule)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Service{
		cfg: cfg, gatewayID: rand.Text()[:8], started: time.Now(),
		servers: map[serverID]*serverPool{}, limiters: map[string]*traffic.Limiter{},
		jobs: polled.Jobs[*job]{Limit: maxJobs, Wait: jobWait, Expiry: jobLife},
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.damage.keys = map[cluster.ObjectName]damagedKey{}
	s.view.Store(&view{})
	s.served.Store(&tabletSet{})
	s.mustHold.Store(cfg.HasRolledBack)
	s.metrics = newMetrics(s.LastReports)
	if cfg.Registerer == nil {
		return s, nil
	}
	return s, cfg.Registerer.Register(s.metrics)
}

// Run does the work until ctx ends. It is called once.
func (s *Service) Run(ctx context.Context) {
	p := pump.New(pump.Config{Store: s.cfg.Backend, Tablets: s.tablets, Route: s.route, Logger: s.cfg.Logger})
	var loops sync.WaitGroup
	loops.Go(func() { p.Run(ctx) })
	loops.Go(func() { repeat(ctx, refreshEvery, s.refreshIfAllowed) })
	loops.Go(func() { repeat(ctx, s.cfg.CheckEvery/2, s.refreshReports) })
	loops.Go(func() { repeat(ctx, s.cfg.CheckEvery/2, s.checkDamage) })
	scans := map[string]*lossScan{}
	loops.Go(func() {
		repeat(ctx, lossCheckEvery*s.cfg.CheckEvery, func(ctx context.Context) { s.fetchLost(ctx, scans) })
	})
	loops.Wait()
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.jobs.Close()
	s.workers.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, server := range s.servers {
		server.pool.CloseIdleConnections()
	}
}

func repeat(ctx context.Context, every time.Duration, work func(context.Context)) {
	work(ctx)
	for retry.Pause(ctx, every) {
		work(ctx)
	}
}

// spawn starts a goroutine that Run waits for, unless the service has stopped.
func (s *Service) spawn(work func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.workers.Go(work)
	}
}

// tablets returns the tablets for the pump, and records when they change. It returns none in a cluster without replications, so
// that the pump sends no queries there.
func (s *Service) tablets() []chain.Tablet {
	tablets := s.cfg.Tablets()
	if !slices.EqualFunc(tablets, s.served.Load().tablets, func(a, b chain.Tablet) bool { return a.ID == b.ID }) {
		s.served.Store(&tabletSet{tablets: tablets, since: time.Now()})
	}
	if len(s.view.Load().copiers) == 0 {
		return nil
	}
	return tablets
}

// isCoordinator reports whether this gateway checks the target of a bucket, and runs its comparisons. That is the gateway that
// serves the bucket's first tablet.
func (s *Service) isCoordinator(bucket chain.BucketID) bool {
	for _, t := range s.cfg.Tablets() {
		if t.Contains(bucket[:]) {
			return true
		}
	}
	return false
}

// refreshIfAllowed calls refresh once the feature level allows replication. Failures are ignored, since the status reports the
// tablets that are down.
func (s *Service) refreshIfAllowed(ctx context.Context) {
	if !s.cfg.Allowed() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()
	s.refresh(ctx)
}

// timeout bounds a step of the background work that moves no object data.
func (s *Service) timeout() time.Duration { return max(s.cfg.CheckEvery, 15*time.Second) }

// refresh starts a copier for each replication that is new or has changed, and stops the others.
func (s *Service) refresh(ctx context.Context) {
	s.refreshing.Lock()
	defer s.refreshing.Unlock()
	if s.mustHold.Load() && s.holdAll(ctx) != nil {
		return
	}
	s.mustHold.Store(false)
	next := &view{at: time.Now(), copiers: map[string]*copier{}, byBucket: map[chain.BucketID][]*copier{}}
	entries, err := s.cfg.Registry.List(ctx, replicationSpace)
	if err != nil {
		return
	}
	if len(entries) > 0 {
		_, _ = s.checkReadOnly(ctx) // until this succeeds once, copiers send only to a standby
	}
	old, recoveryID := s.view.Load(), s.cfg.RecoveryID()
	for _, e := range entries {
		c := old.copiers[e.Name]
		if c == nil || c.isOutdated(e, recoveryID) {
			c = s.startCopier(decodeReplication(e), recoveryID, c)
		}
		next.copiers[e.Name] = c
		if len(c.Rules.Enabled()) > 0 {
			next.byBucket[c.BucketID] = append(next.byBucket[c.BucketID], c)
		}
	}
	for id, c := range old.copiers {
		if next.copiers[id] != c {
			c.stop()
		}
	}
	s.view.Store(next)
}

// mayWriteWriterRecords reports whether the feature level allows the record that tells a target which site writes to it. See
// writerrecord.go.
func (s *Service) mayWriteWriterRecords() bool {
	return s.cfg.Feature == nil || s.cfg.Feature() >= chain.FeatureSwitch
}

// checkReadOnly asks whether the site is read-only, and remembers the answer. When it becomes so, the uploads to all targets but
// the standby are cancelled, since they could arrive after those of the site that takes over. The next refresh replaces their
// copiers.
func (s *Service) checkReadOnly(ctx context.Context) (isReadOnly bool, err error) {
	if s.cfg.IsReadOnly != nil {
		isReadOnly, err = s.cfg.IsReadOnly(ctx)
	}
	if err != nil {
		return false, err
	}
	was := s.isReadOnly.Swap(&isReadOnly)
	for _, c := range s.view.Load().copiers {
		if isReadOnly && was != nil && !*was && !c.IsToStandby() {
			c.stop()
		}
	}
	return isReadOnly, nil
}

// route implements pump.Config.Route.
func (s *Service) route(feed *tablet.Feed) (pump.Route, bool) {
	v := s.view.Load()
	if !feed.Subscriber.IsReplica || time.Since(v.at) > staleAfter {
		return pump.Route{}, false
	}
	c := v.copiers[feed.Subscriber.Name]
	if c == nil || !c.isActive() {
		return pump.Route{}, false
	}
	return pump.Route{Handle: c.handle, BatchSize: 1, Parallel: parallelKeys, WholeKeys: true}, true
}

// accessTo returns the means to reach the target of a replication.
func (s *Service) accessTo(r rule.Replication, secret string) (access, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := serverID{r.Target.Endpoint, r.Target.CA}
	server := s.servers[id]
	if server == nil {
		pool, err := remote.NewPool(id.ca, s.cfg.Connect)
		if err != nil {
			return access{}, err
		}
		server = &serverPool{pool: pool, streams: remote.NewStreams(), comparing: make(chan struct{}, parallelComparisons)}
		s.servers[id] = server
	}
	group := bandwidthGroup(&r)
	if s.limiters[group] == nil {
		s.limiters[group] = &traffic.Limiter{}
	}
	a := access{serverPool: *server}
	a.streams.Limiter = s.limiters[group]
	a.Access = remote.Access{Replication: r, Secret: secret, Transport: traffic.Transport{Pool: server.pool, Limiter: a.streams.Limiter}}
	// The retries of a throttled request must end before the timeout of a check.
	a.ThrottledFor = min(10*s.cfg.CheckEvery, 10*time.Second)
	return a, nil
}

// bandwidthGroup names the replications that share a limit.
func bandwidthGroup(r *rule.Replication) string {
	if r.IsToStandby() {
		return "site " + r.Pairing
	}
	return r.ID
}
