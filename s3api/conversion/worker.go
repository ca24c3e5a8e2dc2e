package conversion

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// Worker converts versions, one at a time. Except for Counts and Failures, its methods are not safe for concurrent use.
type Worker struct {
	cfg Config
	// cursors has the position of each unfinished scan.
	cursors map[scanID][]byte
	// queues maps each bucket to the unconverted versions that its scans have found. No queue is empty.
	queues map[string][]tablet.NamedVersion
	// lastServed maps each owner to its most recently served bucket.
	lastServed map[string]string
	// backoffs has the versions whose last conversion failed. failures is the published form of those that failed again.
	failures atomic.Pointer[[]Failure]
	backoffs map[versionID]backoff
	pacer    pacer
	counters counters
}

// scanID identifies the part of a bucket that is in one tablet.
type scanID struct {
	bucket, firstKey string
}

type versionID struct {
	bucket string
	tablet.NamedVersion
}

type backoff struct {
	pause time.Duration
	until time.Time
	err   error
	// seenAt is when a scan has last found the version.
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
	w := &Worker{cfg: cfg.withDefaults(), backoffs: map[versionID]backoff{}}
	w.pacer.bytesPerSecond = w.cfg.BytesPerSecond
	if cfg.Registry != nil {
		w.counters.register(cfg.Registry)
	}
	return w, nil
}

// Run works until ctx ends. It logs errors and retries the work later.
func (w *Worker) Run(ctx context.Context) {
	for rest := w.cfg.Every; sleep(ctx, rest) == nil; {
		if rest = min(restFactor*w.round(ctx), maxRest); len(w.cursors)+len(w.queues) == 0 {
			rest = max(rest, w.cfg.Every)
		}
	}
}

// Failures returns the first versions that have failed more than once, and that a recent scan has still found.
func (w *Worker) Failures() []Failure { return *cmp.Or(w.failures.Load(), new([]Failure)) }

// publishFailures ends a round. A version that it has not met may be gone, unless the scan of its bucket is unfinished.
func (w *Worker) publishFailures(roundBegan time.Time) {
	isUnfinished := map[string]bool{}
	for s := range w.cursors {
		isUnfinished[s.bucket] = true
	}
	var all []Failure
	for v, b := range w.backoffs {
		if b.pause > w.cfg.Every && (isUnfinished[v.bucket] || w.queues[v.bucket] != nil || !b.seenAt.Before(roundBegan)) {
			all = append(all, Failure{Bucket: v.bucket, Key: v.Key, Version: v.VersionID, IsKept: v.Kept != tablet.KeptID{}, Error: b.err.Error()})
		}
	}
	slices.SortFunc(all, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Bucket, b.Bucket), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Version, b.Version))
	})
	w.failures.Store(new(all[:min(len(all), maxFailures)]))
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// round runs one turn for each owner, so that neither a large backlog nor many buckets starve the others. It returns the time that it
// has spent on scans.
func (w *Worker) round(ctx context.Context) (scanned time.Duration) {
	defer w.publishFailures(time.Now())
	cursors, queues, tablets := w.cursors, w.queues, w.cfg.Tablets()
	if w.cursors, w.queues = map[scanID][]byte{}, map[string][]tablet.NamedVersion{}; len(tablets) == 0 {
		return 0
	}
	maps.DeleteFunc(w.backoffs, func(_ versionID, b backoff) bool { return time.Since(b.until) > maxBackoff })
	buckets, err := w.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		w.fail(ctx, err)
		return 0
	}
	began := time.Now()
	for _, t := range tablets {
		w.scanTablet(ctx, scansOf(&t, buckets), cursors, queues)
	}
	scanned = time.Since(began)
	waiting, served := map[string][]string{}, map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(w.queues)) {
		waiting[buckets[name].Owner] = append(waiting[buckets[name].Owner], name)
	}
	for _, owner := range slices.Sorted(maps.Keys(waiting)) {
		served[owner] = w.takeTurn(ctx, waiting[owner], w.lastServed[owner])
	}
	w.lastServed = served
	return scanned
}

// scansOf returns the parts of buckets that a tablet owns, ordered by name.
func scansOf(t *chain.Tablet, buckets map[string]tablet.Record) (scans []scanID) {
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		if key, ok := t.FirstKeyOf(buckets[name].ID); ok {
			scans = append(scans, scanID{name, key})
		}
	}
	return scans
}

// scanTablet queues the next page of each scan of a tablet. The old cursors and queues are from the previous round. A bucket that still
// has queued versions is not scanned, and keeps its queue and cursor. So a queue holds at most one page for each tablet.
func (w *Worker) scanTablet(ctx context.Context, scans []scanID, oldCursors map[scanID][]byte, oldQueues map[string][]tablet.NamedVersion) {
	for _, s := range scans {
		if left := oldQueues[s.bucket]; left != nil {
			w.queues[s.bucket] = left
			if oldCursors[s] != nil {
				w.cursors[s] = oldCursors[s]
			}
			continue
		}
		page, err := w.cfg.Backend.Unconverted(ctx, s.bucket, s.firstKey, oldCursors[s])
		if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
			w.fail(ctx, err)
		}
		if objects.KindOf(err) == objects.KindUnavailable || ctx.Err() != nil {
			return // each other bucket would wait for a timeout too
		}
		if len(page.Versions) > 0 {
			w.queues[s.bucket] = append(w.queues[s.bucket], page.Versions...)
		}
		if page.Next != nil {
			w.cursors[s] = page.Next
		}
	}
}

// takeTurn serves buckets, which must be sorted, for turnTime. It begins after last, wraps around, and returns the bucket that it has served last.
func (w *Worker) takeTurn(ctx context.Context, buckets []string, last string) string {
	first, found := slices.BinarySearch(buckets, last)
	if found {
		first++
	}
	deadline := time.Now().Add(turnTime)
	for i := 0; i < len(buckets) && time.Now().Before(deadline); i++ {
		last = buckets[(first+i)%len(buckets)]
		w.serve(ctx, last, deadline)
	}
	return last
}

// serve converts the queued versions of a bucket until the deadline.
func (w *Worker) serve(ctx context.Context, bucket string, deadline time.Time) {
	left := w.queues[bucket]
	for len(left) > 0 && time.Now().Before(deadline) && ctx.Err() == nil {
		if !w.step(ctx, versionID{bucket, left[0]}) {
			left = left[1:]
		}
	}
	if w.queues[bucket] = left; len(left) == 0 {
		delete(w.queues, bucket)
	}
}

// step converts the next blob of a version, unless the version has failed recently. It reports whether another step should follow.
func (w *Worker) step(ctx context.Context, v versionID) (more bool) {
	last := w.backoffs[v]
	if time.Now().Before(last.until) {
		last.seenAt = time.Now()
		w.backoffs[v] = last
		return false
	}
	delete(w.backoffs, v)
	switch done, err := w.convertBlob(ctx, v); {
	case err == nil && !done:
		return true
	case err == nil:
		w.counters.versions.Add(1)
	case errors.Is(err, cluster.ErrSuperseded):
		w.counters.superseded.Add(1)
	case errors.Is(err, cluster.ErrNoRoom):
		_ = sleep(ctx, w.cfg.Every) // the caller checks ctx. A smaller version may fit, and a later scan finds this one again
	case !errors.Is(err, cluster.ErrNoGroup):
		pause := min(max(2*last.pause, w.cfg.Every), maxBackoff)
		w.backoffs[v] = backoff{pause: pause, until: time.Now().Add(pause), err: err, seenAt: time.Now()}
		w.fail(ctx, err)
	}
	return false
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
