package conversion

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// Worker converts versions. Counts and Failures are safe for concurrent use.
type Worker struct {
	cfg Config
	// backlogs maps each bucket to the pass that covers it. It belongs to the goroutine of Run.
	backlogs map[string]*backlog
	// turn belongs to the backlog that may start conversions, and scanning to the one that may query or rest.
	turn, scanning lock
	inFlight       *semaphore.Weighted
	pacer          pacer
	counters       counters

	mu sync.Mutex
	// backoffs has the versions whose last conversion failed.
	backoffs map[versionID]backoff
}

type versionID struct {
	bucket string
	tablet.NamedVersion
}

type backoff struct {
	pause time.Duration
	until time.Time
	err   error
	// seenAt is when a pass has last met the version.
	seenAt time.Time
}

// Failure is a version whose conversion keeps failing. It travels as JSON, so fields must keep their names.
type Failure struct {
	Bucket, Key, Version string
	IsKept               bool `json:",omitempty"`
	Error                string
}

const (
	// turnTime is how long the worker spends on the buckets of one owner before it serves the others. It finishes the blob that it has begun.
	turnTime = 10 * time.Second
	// restFactor is how much longer the worker rests than it has scanned. A busy tablet answers slowly, so the worker then yields more.
	restFactor = 10
	// maxRest limits the rest after a scan that has waited for a failover.
	maxRest = 10 * time.Second
	// maxBackoff limits the pause for a version that keeps failing, such as a damaged one.
	maxBackoff = time.Hour
	// stepBytes is charged to the rate limit for each step, because a step for a conforming part reads no bytes.
	stepBytes = 64 << 10
	// maxFailures limits the result of Failures.
	maxFailures = 20
)

// New returns a Worker. Use Run to start it.
func New(cfg Config) (*Worker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	w := &Worker{cfg: cfg.withDefaults(), backoffs: map[versionID]backoff{}, backlogs: map[string]*backlog{}}
	w.turn, w.scanning, w.inFlight = make(lock, 1), make(lock, 1), semaphore.NewWeighted(maxInFlight)
	w.pacer.bytesPerSecond = w.cfg.BytesPerSecond
	if cfg.Registry != nil {
		w.counters.register(cfg.Registry)
	}
	return w, nil
}

// Run works until ctx ends. It logs errors and retries the work later.
func (w *Worker) Run(ctx context.Context) {
	var passes sync.WaitGroup
	defer passes.Wait()
	for rest := w.cfg.Every; retry.Pause(ctx, rest); {
		began := time.Now()
		for _, b := range w.findBacklogs(ctx) {
			passes.Go(func() { b.run(ctx) })
		}
		rest = max(w.cfg.Every, min(restFactor*time.Since(began), maxRest))
	}
}

// Failures returns the first versions that have failed more than once, and that the last pass has still found.
// It omits those that a full disk has refused: nothing is wrong with them, and operators are advised to delete the others.
func (w *Worker) Failures() (all []Failure) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for v, b := range w.backoffs {
		if b.pause > w.cfg.Every && objects.KindOf(b.err) != objects.KindFull {
			all = append(all, Failure{Bucket: v.bucket, Key: v.Key, Version: v.VersionID, IsKept: v.Kept != tablet.KeptID{}, Error: b.err.Error()})
		}
	}
	slices.SortFunc(all, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Bucket, b.Bucket), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Version, b.Version))
	})
	return all[:min(len(all), maxFailures)]
}

func (w *Worker) forgetFailures(isGone func(v versionID, seenAt time.Time) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.backoffs, func(v versionID, b backoff) bool { return isGone(v, b.seenAt) })
}

// findBacklogs returns new passes for the buckets that have work and no pass. The buckets of an owner share one. Those whose
// versions fit in a page share another, so that they do not wait for the end of a long pass.
func (w *Worker) findBacklogs(ctx context.Context) (found []*backlog) {
	maps.DeleteFunc(w.backlogs, func(_ string, b *backlog) bool { return b.isDone.Load() })
	defer w.forgetFailures(func(v versionID, _ time.Time) bool { return w.backlogs[v.bucket] == nil })
	tablets := w.cfg.Tablets()
	if len(tablets) == 0 {
		return nil
	}
	all, err := w.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		w.fail(ctx, err)
		return nil
	}
	free, turns, isLong := maps.Clone(all), map[string]lock{}, map[string]bool{}
	for name, b := range w.backlogs {
		delete(free, name)
		turns[b.buckets[name].Owner] = b.ownersTurn
	}
	w.scan(ctx, tablets, free, func(bucket string, page tablet.UnconvertedResult) bool {
		if len(page.Versions) > 0 || page.Next != nil {
			isLong[bucket] = isLong[bucket] || page.Next != nil
		}
		return false
	})
	type group struct {
		owner  string
		isLong bool
	}
	groups := map[group]*backlog{}
	for _, name := range slices.Sorted(maps.Keys(isLong)) {
		g := group{all[name].Owner, isLong[name]}
		if turns[g.owner] == nil {
			turns[g.owner] = make(lock, 1)
		}
		if groups[g] == nil {
			groups[g] = &backlog{w: w, buckets: map[string]tablet.Record{}, tablets: tablets, ownersTurn: turns[g.owner]}
			found = append(found, groups[g])
		}
		groups[g].buckets[name], w.backlogs[name] = all[name], groups[g]
	}
	return found
}

// scan visits the pages of the waiting versions of each bucket in each tablet. visit reports whether it wants the next one of these.
func (w *Worker) scan(ctx context.Context, tablets []chain.Tablet, buckets map[string]tablet.Record, visit func(string, tablet.UnconvertedResult) bool) {
	names := slices.Sorted(maps.Keys(buckets))
nextTablet:
	for _, t := range tablets {
		for _, name := range names {
			firstKey, more := t.FirstKeyOf(buckets[name].ID)
			for from := []byte(nil); more && ctx.Err() == nil; {
				page, err := w.cfg.Backend.Unconverted(ctx, name, firstKey, from)
				if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
					w.fail(ctx, err)
				}
				if objects.KindOf(err) == objects.KindUnavailable {
					continue nextTablet // each other bucket would wait for a timeout too
				}
				from, more = page.Next, visit(name, page) && page.Next != nil
			}
		}
	}
}

// step converts the next blob of a version, unless the version has failed recently. It reports whether another step should follow.
func (w *Worker) step(ctx context.Context, v versionID) (more bool) {
	w.mu.Lock()
	last := w.backoffs[v]
	w.mu.Unlock()
	var next backoff
	defer func() { w.setBackoff(v, next) }()
	if time.Now().Before(last.until) {
		next = last
		return false
	}
	switch done, err := w.convertBlob(ctx, v); {
	case err == nil && !done:
		return true
	case err == nil:
		w.counters.versions.Add(1)
	case errors.Is(err, cluster.ErrSuperseded):
		w.counters.superseded.Add(1)
	case errors.Is(err, cluster.ErrNoRoom):
		retry.Pause(ctx, w.cfg.Every) // the caller checks ctx. A smaller version may fit, and a later scan finds this one again
	case !errors.Is(err, cluster.ErrNoGroup):
		pause := retry.Backoff(last.pause, w.cfg.Every, maxBackoff)
		next = backoff{pause: pause, until: time.Now().Add(pause), err: err}
		w.fail(ctx, err)
	}
	return false
}

// setBackoff removes the backoff of a version unless b has an error.
func (w *Worker) setBackoff(v versionID, b backoff) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.backoffs, v)
	if b.seenAt = time.Now(); b.err != nil {
		w.backoffs[v] = b
	}
}

// convertBlob calls Backend.Convert within the rate limit.
func (w *Worker) convertBlob(ctx context.Context, v versionID) (done bool, err error) {
	if err := w.pacer.wait(ctx, stepBytes); err != nil {
		return false, err
	}
	return w.cfg.Backend.Convert(ctx, v.bucket, v.NamedVersion, func(n int) error {
		w.counters.bytes.Add(int64(n))
		return w.pacer.wait(ctx, n)
	})
}

func (w *Worker) fail(ctx context.Context, err error) {
	if ctx.Err() == nil {
		w.counters.failures.Add(1)
		w.cfg.Logger.WarnContext(ctx, "conversion failed; retrying later", "err", err)
	}
}
