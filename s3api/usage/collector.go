package usage

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/s3api/objects"
)

const (
	// maxBuckets limits the number of series. The metrics cover the first buckets by name.
	maxBuckets = 1000
	// minInterval is the least time between the starts of two rounds. Scrapes are anonymous, so their cost needs a limit.
	minInterval = 10 * time.Second
	// roundTime limits a round, so that buckets that do not respond cannot delay the next figures of the others.
	roundTime = 8 * time.Second
	// grace is how long the scrape that starts a round waits for it. That is enough for healthy buckets that were counted before.
	grace = 100 * time.Millisecond
	// maxAge is the age at which a figure is no longer reported.
	maxAge = 2 * time.Minute
)

func bucketDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("catena_s3_bucket_"+name, help, []string{"bucket"}, nil)
}

var (
	objectsDesc      = bucketDesc("objects", "Current objects of a bucket.")
	bytesDesc        = bucketDesc("bytes", "Size of the current objects of a bucket, counting one copy.")
	versionsDesc     = bucketDesc("noncurrent_versions", "Noncurrent versions of a bucket, without delete markers.")
	versionBytesDesc = bucketDesc("noncurrent_bytes", "Size of the noncurrent versions of a bucket, counting one copy.")
	markersDesc      = bucketDesc("delete_markers", "Delete markers of a bucket.")
	ageDesc          = bucketDesc("usage_age_seconds", "How long ago the other figures of a bucket were exact.")
	completeDesc     = prometheus.NewDesc("catena_s3_bucket_usage_complete",
		"1 if every bucket has its figures. 0 during a first count, while a tablet is down, and with more than 1,000 buckets.", nil, nil)
	upgradeDesc = prometheus.NewDesc("catena_s3_bucket_usage_needs_upgrade", "1 if buckets have no figures until `catena upgrade` has run.", nil, nil)
)

// Collector is a prometheus.Collector for the usage of buckets. Only scrapes start rounds of measurements, so it does nothing
// while nobody asks. A round runs in the background, and a scrape reports what is known.
type Collector struct {
	store  Store
	ctx    context.Context
	cancel func()
	wg     sync.WaitGroup

	mu sync.Mutex
	// started is the start of the last round.
	started time.Time
	running bool
	buckets map[string]figure
	// listed is when the names in buckets were those of all buckets; zero if there are more, or if the last listing failed.
	listed       time.Time
	needsUpgrade bool
}

// figure is the last result for a bucket.
type figure struct {
	objects.Usage
	// at is the time of the result; zero if there was none yet.
	at      time.Time
	isExact bool
}

// NewCollector returns a Collector. The caller must close it.
func NewCollector(s Store) *Collector {
	c := &Collector{store: s}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Close ends the running round. Later scrapes start none.
func (c *Collector) Close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.wg.Wait()
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{objectsDesc, bytesDesc, versionsDesc, versionBytesDesc, markersDesc, ageDesc, completeDesc, upgradeDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	if done := c.startRound(); done != nil {
		select {
		case <-done:
		case <-time.After(grace):
		}
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	complete := time.Since(c.listed) < maxAge
	for name, f := range c.buckets {
		age := time.Since(f.at)
		if !f.isExact || age >= maxAge {
			complete = false
			continue
		}
		gauge(objectsDesc, float64(f.Objects), name)
		gauge(bytesDesc, float64(f.Bytes), name)
		gauge(versionsDesc, float64(f.Versions), name)
		gauge(versionBytesDesc, float64(f.VersionBytes), name)
		gauge(markersDesc, float64(f.Markers), name)
		gauge(ageDesc, age.Seconds(), name)
	}
	gauge(completeDesc, oneIf(complete))
	gauge(upgradeDesc, oneIf(c.needsUpgrade))
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// startRound starts a round if one is due, and returns a channel that is closed at its end. Otherwise it returns nil.
func (c *Collector) startRound() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running || time.Since(c.started) < minInterval || c.ctx.Err() != nil {
		return nil
	}
	c.started, c.running = time.Now(), true
	done := make(chan struct{})
	c.wg.Go(func() {
		defer close(done)
		c.round()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.running = false
	})
	return done
}

func (c *Collector) round() {
	ctx, cancel := context.WithTimeout(c.ctx, roundTime)
	defer cancel()
	names, next, err := Names(ctx, c.store, "", maxBuckets)
	if err != nil {
		c.setBuckets(nil, false)
		return
	}
	c.setBuckets(names, next == "")
	Measure(ctx, c.store, names, func(i int, u objects.Usage, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.buckets[names[i]] = figure{Usage: u, at: time.Now(), isExact: err == nil}
		c.needsUpgrade = objects.KindOf(err) == objects.KindNeedsUpgrade
	})
}

// setBuckets forgets all other buckets, and sorts names into the order of measurement. Buckets that responded last time come
// first. The others take turns, because a round may end before it has tried them all.
func (c *Collector) setBuckets(names []string, isAll bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := make(map[string]figure, len(names))
	for _, name := range names {
		known[name] = c.buckets[name]
	}
	slices.SortStableFunc(names, func(a, b string) int {
		x, y := known[a], known[b]
		if x.isExact != y.isExact {
			return int(oneIf(y.isExact) - oneIf(x.isExact))
		}
		return x.at.Compare(y.at)
	})
	c.buckets, c.listed = known, time.Time{}
	if isAll {
		c.listed = time.Now()
	}
	c.needsUpgrade = c.needsUpgrade && len(names) > 0
}
