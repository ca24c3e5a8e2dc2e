package notify

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/pump"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
	"catena/s3api/cluster"
	"catena/s3api/iam"
	"catena/s3api/objects"
)

const (
	// cacheTime is how long a gateway may miss a change of the targets that another has made.
	cacheTime = 2 * time.Second
	// reportEvery is the interval between reports. A cluster without targets uses idleReportEvery, because a report queries each
	// tablet.
	reportEvery     = 5 * time.Second
	idleReportEvery = time.Minute
	// roundTimeout bounds one round of background work.
	roundTimeout = 20 * time.Second
)

// Store has the subscribers of buckets and their change rows. *cluster.Cluster implements it.
type Store interface {
	pump.Store
	Bucket(ctx context.Context, name string) (objects.Bucket, error)
	Subscribers(ctx context.Context, bucket string) ([]tablet.Feed, error)
	ChangeSubscribers(ctx context.Context, bucket string, change func([]tablet.Subscriber) ([]tablet.Subscriber, error)) error
	Backlogs(ctx context.Context, bucket string) ([]cluster.FeedBacklog, error)
	AcknowledgeDrops(ctx context.Context, b *cluster.FeedBacklog) error
	ListChanges(ctx context.Context, f tablet.FeedID, aside bool, after tablet.ChangeID, max int) ([]tablet.Change, bool, error)
	EditAllChanges(ctx context.Context, f tablet.FeedID, verb tablet.EditVerb) (int, error)
}

// Config configures a Service.
type Config struct {
	Store    Store
	Registry *registry.Registry
	// Allowed reports whether the cluster has the feature level for events.
	Allowed func() bool
	// Tablets returns the tablets whose events this gateway delivers.
	Tablets func() []chain.Tablet
	// Host names this gateway in reports. Peers returns the State of each other gateway, and may be nil.
	Host  string
	Peers func(context.Context) []Peer

	// Openers has the function that opens the sink for each kind of target. A queue needs none.
	Openers map[target.Kind]sink.Opener
	// CAs has certificates in PEM that all targets trust, besides those of the system. It may be nil.
	CAs []byte
	// Environment has the targets that only this gateway's settings define. They hide stored ones with the same ID.
	Environment []target.Target
	// Site has the region, id and endpoint that messages name. Messages in Amazon's form have AmazonRegion instead, because their
	// consumers need a region.
	Site         message.Site
	AmazonRegion string
	// FirstAccount is the canonical id of the first account. It is the only account if Directory is nil.
	FirstAccount string
	Directory    *iam.Directory

	// Logger and Registerer may be nil.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Service manages targets and rules, and delivers events. Its methods work for the whole cluster, and are safe for concurrent use.
type Service struct {
	cfg          Config
	log          *slog.Logger
	firstAccount string // 12 digits
	environment  []target.Target

	// ctx ends with Run. workers counts the goroutines of the senders.
	ctx     context.Context
	stop    context.CancelFunc
	workers sync.WaitGroup

	senders  *cache[senderSet]
	backlogs *cache[[]cluster.FeedBacklog]
	reads    readIndex
	report   atomic.Pointer[Report]
	losses   lossLog
	// hasCopiedEnvironment is set once the settings of the environment's targets were copied to their subscribers. Only maintain uses
	// it.
	hasCopiedEnvironment bool
}

// New returns a Service, which needs Run to deliver events.
func New(cfg Config) (*Service, error) {
	s := &Service{cfg: cfg, log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), firstAccount: iam.AccountID(cfg.FirstAccount)}
	s.cfg.AmazonRegion = cmp.Or(cfg.AmazonRegion, cfg.Site.Region, "us-east-1")
	for _, given := range cfg.Environment {
		t, err := given.Normalize()
		if err != nil {
			return nil, fmt.Errorf("target %s: %w", given.ID(), err)
		}
		if len(t.Accounts) == 0 {
			t.Accounts = []string{s.firstAccount}
		}
		s.environment = append(s.environment, t)
	}
	s.senders, s.backlogs = newCache(s.loadSenders), newCache(s.loadBacklogs)
	s.report.Store(&Report{})
	if cfg.Registerer != nil {
		if err := cfg.Registerer.Register(collector{s}); err != nil {
			return nil, err
		}
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s, nil
}

// Run delivers events until ctx ends, and then closes the connections to the targets. It is called once.
func (s *Service) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() {
		pump.New(pump.Config{Store: s.cfg.Store, Tablets: s.cfg.Tablets, Route: s.route, Logger: s.log}).Run(ctx)
	})
	loops.Go(func() {
		repeat(ctx, cacheTime/2, func(ctx context.Context) {
			_, _ = s.senders.get(ctx, cacheTime/2) // the known targets stay in use, and the next report has the error
		})
	})
	loops.Go(func() { repeat(ctx, reportEvery, s.maintain) })
	loops.Wait()
	s.stop()
	s.senders.wait() // a later load starts no worker
	s.workers.Wait()
}

// repeat calls round now, and again after each pause.
func repeat(ctx context.Context, pause time.Duration, round func(context.Context)) {
	for ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, roundTimeout)
		round(limited)
		cancel()
		retry.Pause(ctx, pause)
	}
}

// Site returns what messages in MinIO's form tell about the cluster.
func (s *Service) Site() message.Site { return s.cfg.Site }

func (s *Service) siteIn(form target.Form) message.Site {
	site := s.cfg.Site
	if form == target.Amazon {
		site.Region = s.cfg.AmazonRegion
	}
	return site
}
