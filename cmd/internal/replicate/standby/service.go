package standby

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/objectd/idle"
	"catena/s3api/access"
	"catena/s3api/cluster"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/objects"
	"catena/s3api/s3err"
)

// Config has the parts of a gateway that a Service calls. All but Health, Events, Feature and Disks are required.
type Config struct {
	Backend      *cluster.Cluster
	Directory    *iam.Directory
	Authorizer   *access.Authorizer
	Keyring      *kms.Keyring
	Replications *replicate.Service
	// Secrets and Allowed are those of registry.Config.
	Secrets func() [][32]byte
	Allowed func() bool
	// Events has the targets of events.
	Events *notify.Service
	// Feature returns the feature level of the cluster. Without it, the level is the newest.
	Feature func() uint32
	// Site is the id of the cluster, and FirstAccount the canonical id of its first account.
	Site, FirstAccount string
	// Admin returns the admin credentials.
	Admin func() iam.Key
	// Health returns what the status says about the data of the cluster. Without it, the site tells the other nothing about
	// its health.
	Health func(context.Context) adminapi.SiteHealth
	// IsLeader reports whether this gateway does the background work. Two may do so for a short time.
	IsLeader func() bool
	// Disks is set on a single server, whose disks may sleep.
	Disks  *idle.Tracker
	Logger *slog.Logger
}

// Service is one gateway's part in a pair of sites. Any gateway answers for its cluster. Methods return an *adminapi.Refusal for a
// request that repeating does not help.
type Service struct {
	cfg Config
	// records and sourceRecords reach the same registry. Writes through records may use the space that is reserved for operators.
	// The source must not use that space. So a write for it goes through sourceRecords, which fails when the disks are full, or it
	// follows applier.requireRoom.
	records, sourceRecords *registry.Registry
	// wake ends the pause of the sender.
	wake chan struct{}
	// lifetime ends when Run returns.
	lifetime context.Context
	stop     context.CancelFunc
	workers  sync.WaitGroup
	// observed is the result of LastStatus.
	observed atomic.Pointer[adminapi.Site]
	health   healthCache
	// needsRecount asks the sweeper of this gateway to count again what is kept.
	needsRecount atomic.Bool
	// lastSweep has the monotonic time of this gateway's last sweep, or of its start.
	lastSweep atomic.Pointer[time.Time]

	// receiving serializes the calls of the source that change catalogs or reports.
	receiving sync.Mutex
	// At a standby, catalogs has each state of the source's buckets, identities, keys and targets. reports has the source's messages
	// about the time up to which the copy is complete.
	catalogs catalogLog
	reports  reportLog
	// At a source, lastRound has the outcome of the last attempt to send both.
	lastRound lastRound

	mu sync.Mutex
	// promotions has the last real promotion and the last dry run that this gateway has begun, by DryRun.
	promotions map[bool]*promotion
}

// New returns a Service. It needs Run.
func New(cfg Config) *Service {
	s := &Service{
		cfg: cfg, wake: make(chan struct{}, 1), promotions: map[bool]*promotion{},
		records:       registry.New(registry.Config{Records: cfg.Backend, Secrets: cfg.Secrets, Allowed: cfg.Allowed}),
		sourceRecords: registry.New(registry.Config{Records: withoutReserve{cfg.Backend}, Secrets: cfg.Secrets, Allowed: cfg.Allowed}),
	}
	s.lastSweep.Store(new(time.Now()))
	s.lifetime, s.stop = context.WithCancel(context.Background())
	s.health = healthCache{source: cfg.Health, lifetime: s.lifetime}
	s.catalogs = catalogLog{records: s.records, sourceRecords: s.sourceRecords}
	s.reports = reportLog{
		records: s.records, sourceRecords: s.sourceRecords, isSingleServer: cfg.Disks != nil, recoveryID: s.recoveryID,
		onComplete: func() { s.needsRecount.Store(true) },
	}
	s.lastRound = lastRound{records: s.records}
	return s
}

// withoutReserve keeps a source from using the space that a promotion needs.
type withoutReserve struct{ objects.Records }

// CommitRecordsInReserve implements objects.Records.
func (r withoutReserve) CommitRecordsInReserve(ctx context.Context, expect objects.Record, changes []objects.Record) error {
	return r.CommitRecords(ctx, expect, changes)
}

// Run does the background work until ctx ends. It is called once. The sender sends a source's catalog and progress reports, the
// sweeper frees the kept versions that have expired, and the observer refreshes LastStatus.
func (s *Service) Run(ctx context.Context) {
	s.workers.Go(func() { s.runSender(ctx) })
	s.workers.Go(func() { s.runSweeper(ctx) })
	s.workers.Go(func() { s.runObserver(ctx) })
	<-ctx.Done()
	s.mu.Lock() // no promotion begins afterwards
	s.stop()
	s.mu.Unlock()
	s.workers.Wait()
}

func (s *Service) isLeader() bool { return s.cfg.Allowed() && s.cfg.IsLeader() }

func now() time.Time { return time.Now().UTC().Truncate(time.Millisecond) }

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

func refuse(format string, args ...any) error {
	return &adminapi.Refusal{Reason: fmt.Sprintf(format, args...)}
}

func (s *Service) requireUpgrade() error {
	if !s.cfg.Allowed() {
		return refuse("%v", registry.ErrNeedsUpgrade)
	}
	return nil
}

// IsTemporary reports whether repeating may end an error of a Service.
func IsTemporary(err error) bool {
	switch objects.KindOf(err) {
	case objects.KindUnavailable, objects.KindUnknown, objects.KindConflict:
		return true
	}
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		s3err.Is(err, s3err.ServiceUnavailable) || s3err.Is(err, s3err.SlowDown) || s3err.Is(err, s3err.OperationAborted)
}

// maxProblems bounds a list of problems, which a source could make endless.
const maxProblems = 20

// problems has a sentence for each thing that could not be done.
type problems []string

func (p *problems) add(format string, args ...any) {
	if len(*p) < maxProblems {
		*p = append(*p, fmt.Sprintf("%.500s", fmt.Sprintf(format, args...)))
	}
}
