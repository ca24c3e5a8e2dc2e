package conversion

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// Worker converts versions, one at a time. Except for Counts, its methods are not safe for concurrent use.
type Worker struct {
	cfg Config
	// cursors has the position of each unfinished scan.
	cursors map[scanID][]byte
	// backoffs has the versions whose last conversion failed.
	backoffs map[versionID]backoff
	// nextRead is the earliest time at which Config.BytesPerSecond allows another read.
	nextRead time.Time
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
}

const (
	// restFactor is how much longer the worker rests than it has scanned. A busy tablet answers slowly, so the worker then yields more.
	restFactor = 10
	// maxRest limits the rest after a scan that has waited for a failover.
	maxRest = 10 * time.Second
	// maxBackoff limits the pause for a version that keeps failing, such as a damaged one.
	maxBackoff = time.Hour
	// stepBytes is charged to the rate limit for each step, because a step for a conforming part reads no bytes.
	stepBytes = 64 << 10
)

// New returns a Worker. Use Run to start it.
func New(cfg Config) (*Worker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	w := &Worker{cfg: cfg.withDefaults(), backoffs: map[versionID]backoff{}}
	if cfg.Registry != nil {
		w.counters.register(cfg.Registry)
	}
	return w, nil
}

// Run works until ctx ends. It logs errors and retries the work later.
func (w *Worker) Run(ctx context.Context) {
	for rest := w.cfg.Every; sleep(ctx, rest) == nil; {
		if rest = min(restFactor*w.round(ctx), maxRest); len(w.cursors) == 0 {
			rest = max(rest, w.cfg.Every)
		}
	}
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

// round handles one page of each bucket in each tablet, so that a large backlog does not starve the others. It returns the time
// that it has spent on scans.
func (w *Worker) round(ctx context.Context) (scanned time.Duration) {
	cursors, tablets := w.cursors, w.cfg.Tablets()
	if w.cursors = map[scanID][]byte{}; len(tablets) == 0 {
		return 0
	}
	maps.DeleteFunc(w.backoffs, func(_ versionID, b backoff) bool { return time.Since(b.until) > maxBackoff })
	buckets, err := w.cfg.Backend.AllBucketIDs(ctx)
	if err != nil {
		w.fail(ctx, err)
		return 0
	}
	for _, t := range tablets {
		scanned += w.handleTablet(ctx, scansOf(&t, buckets), cursors)
	}
	return scanned
}

// scansOf returns the parts of buckets that a tablet owns, ordered by name.
func scansOf(t *chain.Tablet, buckets map[string]chain.BucketID) (scans []scanID) {
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		if key, ok := t.FirstKeyOf(buckets[name]); ok {
			scans = append(scans, scanID{name, key})
		}
	}
	return scans
}

// handleTablet handles the next page of each scan of a tablet, and returns the time that the queries took.
func (w *Worker) handleTablet(ctx context.Context, scans []scanID, cursors map[scanID][]byte) (scanned time.Duration) {
	for _, s := range scans {
		began := time.Now()
		page, err := w.cfg.Backend.Unconverted(ctx, s.bucket, s.firstKey, cursors[s])
		scanned += time.Since(began)
		if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
			w.fail(ctx, err)
		}
		if objects.KindOf(err) == objects.KindUnavailable || ctx.Err() != nil {
			break // each other bucket would wait for a timeout too
		}
		for _, v := range page.Versions {
			w.handleVersion(ctx, versionID{s.bucket, v})
		}
		if page.Next != nil {
			w.cursors[s] = page.Next
		}
	}
	return scanned
}

// handleVersion converts a version unless it has failed recently.
func (w *Worker) handleVersion(ctx context.Context, v versionID) {
	last := w.backoffs[v]
	if time.Now().Before(last.until) {
		return
	}
	delete(w.backoffs, v)
	switch err := w.convert(ctx, v); {
	case err == nil:
		w.counters.versions.Add(1)
	case errors.Is(err, cluster.ErrSuperseded):
		w.counters.superseded.Add(1)
	case !errors.Is(err, cluster.ErrNoGroup):
		pause := min(max(2*last.pause, w.cfg.Every), maxBackoff)
		w.backoffs[v] = backoff{pause, time.Now().Add(pause)}
		w.fail(ctx, err)
	}
}

// convert converts the remaining blobs of a version.
func (w *Worker) convert(ctx context.Context, v versionID) (err error) {
	pace := func(n int) error {
		w.counters.bytes.Add(int64(n))
		return w.pace(ctx, n)
	}
	for done := false; !done && err == nil; {
		if err = w.pace(ctx, stepBytes); err == nil {
			done, err = w.cfg.Backend.Convert(ctx, v.bucket, v.NamedVersion, pace)
		}
	}
	return err
}

// maxCredit limits the unused time that the rate limit carries over. Without any credit, every late timer would lower the rate.
const maxCredit = 10 * time.Millisecond

// pace waits until n more bytes are within the rate.
func (w *Worker) pace(ctx context.Context, n int) error {
	if earliest := time.Now().Add(-maxCredit); w.nextRead.Before(earliest) {
		w.nextRead = earliest
	}
	w.nextRead = w.nextRead.Add(time.Duration(n) * time.Second / time.Duration(w.cfg.BytesPerSecond))
	return sleep(ctx, time.Until(w.nextRead))
}

func (w *Worker) fail(ctx context.Context, err error) {
	if ctx.Err() == nil {
		w.counters.failures.Add(1)
		w.cfg.Logger.WarnContext(ctx, "conversion failed; retrying later", "err", err)
	}
}
