package conversion

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"sync"
	"time"

	"catena/chain/transport/retry"
	"catena/s3api/internal/storedjob"
)

// EncrypterConfig configures an Encrypter. Only Store is required.
type EncrypterConfig struct {
	Store EncryptionStore
	// Eraser removes the plaintext after a pass. Without it, jobs end with their pass.
	Eraser Eraser
	// Allowed reports whether the cluster's feature level allows encryption. Until then, the Encrypter sends nothing. The default is true.
	Allowed func() bool
	// BytesPerSecond is as in Config.
	BytesPerSecond int64
	Logger         *slog.Logger
}

const (
	// pollEvery is the interval at which an Encrypter looks for jobs, and stores its progress.
	pollEvery = 3 * time.Second
	// settleTime delays a new job until all gateways know the bucket's new default.
	settleTime = 2 * pollEvery
	// takeoverTime is how long a job must rest before another Encrypter continues it.
	takeoverTime = 4 * pollEvery
	// jobTurn is the time after which a job makes room for others, at the end of a page.
	jobTurn = time.Minute
)

// Encrypter runs the jobs of StartEncryption. Each gateway has one, because only gateways have keys. If two work on the same job, that is
// harmless, and one stops when it next stores its progress.
type Encrypter struct {
	cfg   EncrypterConfig
	id    string
	pacer pacer
	seen  map[string]sighting // by bucket
}

// sighting is a job, and the time since which it has not changed.
type sighting struct {
	storedJob
	since time.Time
}

// NewEncrypter returns an Encrypter. Use Run to start it.
func NewEncrypter(cfg EncrypterConfig) *Encrypter {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Encrypter{cfg: cfg, id: rand.Text(), pacer: pacer{bytesPerSecond: cmp.Or(cfg.BytesPerSecond, defaultRate)}, seen: map[string]sighting{}}
}

// Run works until ctx ends. It logs errors and retries the work later.
func (e *Encrypter) Run(ctx context.Context) {
	var stages sync.WaitGroup
	defer stages.Wait()
	if e.cfg.Eraser != nil {
		stages.Go(func() { e.runStages(ctx) })
	}
	for retry.Pause(ctx, pollEvery) {
		revs := e.listJobs(ctx)
		if revs == nil {
			continue
		}
		maps.DeleteFunc(e.seen, func(bucket string, s sighting) bool { return revs[bucket] != s.rev })
		storedjob.RunEach(ctx, revs, e.cfg.Logger, "background encryption failed; retrying later", func(bucket string) error {
			return e.serve(ctx, bucket)
		})
	}
}

// listJobs returns the rev of each bucket's job, or nil if they are unknown.
func (e *Encrypter) listJobs(ctx context.Context) map[string]uint64 {
	if e.cfg.Allowed != nil && !e.cfg.Allowed() {
		return nil
	}
	revs, err := EncryptedBuckets(ctx, e.cfg.Store)
	if err != nil { // most clusters have no job, and the status reports the system tablet
		e.cfg.Logger.DebugContext(ctx, "cannot list encryption jobs", "err", err)
		return nil
	}
	return revs
}

// serve runs a turn of a bucket's job, if that is due.
func (e *Encrypter) serve(ctx context.Context, bucket string) (err error) {
	s, ok := e.seen[bucket]
	if !ok {
		s.since = time.Now()
		if s.storedJob, err = loadJob(ctx, e.cfg.Store, bucket); err != nil {
			return err
		}
		e.seen[bucket] = s
	}
	canRun := s.isRunning() || s.hasPass() && e.cfg.Eraser != nil
	if !canRun || time.Since(s.since) < e.delayOf(&s.storedJob) {
		return nil
	}
	s.Worker = e.id
	if err := saveJob(ctx, e.cfg.Store, bucket, s.storedJob); err != nil {
		return err
	}
	return (&pass{e: e, bucket: bucket, job: s.storedJob}).run(ctx)
}

// delayOf returns how long a job must be unchanged before e works on it.
func (e *Encrypter) delayOf(j *storedJob) time.Duration {
	switch {
	case j.Worker == "":
		return settleTime
	case j.Worker != e.id:
		return takeoverTime
	case j.Error != "": // another gateway may have the key that this one lacks
		return 2 * takeoverTime
	}
	return 0
}
