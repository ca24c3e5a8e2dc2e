package gc

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/disksort"
	"catena/objectd/idle"

	"github.com/prometheus/client_golang/prometheus"
)

// Index accesses tablets. objectd/client implements it. See s3api/cluster.Index for the rules
// about repeats.
type Index interface {
	Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error)
	Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error)
}

// Chunks removes chunks from data chains. Remove must return nil only if the removal is durable
// on every Serving replica. It ignores ids that do not exist.
type Chunks interface {
	Remove(ctx context.Context, c chain.ChainID, ids []chain.ChunkID) error
}

// Lister lists the sealed chunks of a data chain whose ids follow after, in order, as stored on
// a Serving replica. The orphan scan uses it.
type Lister interface {
	ListChunks(ctx context.Context, c chain.ChainID, after chain.ChunkID, max int) (headers []data.Header, more bool, err error)
}

// InUse knows what requests in progress may use. s3api/cluster implements it.
type InUse interface {
	// Reading reports whether a read may use the content of a replaced or deleted row of the key.
	// With an empty key, only reads that have found their row count.
	Reading(key string, content chain.ID128) bool
	// OldestStamp returns a lower bound for the stamps of all chunks that this process has written
	// before the call.
	OldestStamp() int64
}

// Config configures a Worker.
type Config struct {
	Index  Index
	Chunks Chunks
	// Tablets returns the tablets that this worker handles, which are those whose tail is on
	// this node. If two workers handle the same tablet, that is harmless but wastes work.
	Tablets func() []chain.Tablet
	// Lister and DataChains are used by the orphan scan. DataChains returns the chains that
	// this worker handles. If both are nil, there is no orphan scan.
	Lister     Lister
	DataChains func() []chain.ChainID
	// PrepareRemoval precedes each call of Chunks.Remove, whose time is limited. It may be nil.
	PrepareRemoval func(ctx context.Context, c chain.ChainID, ids []chain.ChunkID)
	// Sort returns the configuration of the orphan scan's sort. By default, it sorts in memory.
	Sort func() disksort.Config
	// Grace is how long the chunks of a deleted object are kept for readers of the old row, by
	// this node's clock, but at most FullGrace while a disk is nearly full. The default is 15 min.
	Grace time.Duration
	// While NearlyFull returns true, chunks that no request can use, according to InUse, are
	// removed early. This is safe only if all gateways run in this process. If both are nil,
	// the worker always waits for Grace and tablet.StampAge.
	InUse      InUse
	NearlyFull func() bool
	// NearlyFullChains returns the chains with a member on a nearly full disk. No read holds a release with chunks on these.
	// It may call other nodes. The default returns none.
	NearlyFullChains func() map[chain.ChainID]bool
	// Leaving returns the codes that the cluster is leaving. Their retirement waits for their release rows, so these wait for no absent position.
	// With InUse, all rows are meanwhile handled as soon as no request can use them. It must not block. The default returns none.
	Leaving func() []chain.Code
	// Every is the interval between passes over the release rows. The default is 1 min.
	Every time.Duration
	// OrphansEvery is the interval between orphan scans. The default is 6 h.
	OrphansEvery time.Duration
	// Idle makes an orphan scan wait until the disks are in use anyway, and lets removals wait for their spin-up. It may be nil.
	Idle *idle.Tracker
	// Parallel is the number of concurrent commands or removals for each tablet. The default of 96 leaves half of its window to clients.
	Parallel int
	// Now defaults to time.Now. Random is the source of operation ids and defaults to crypto/rand.
	Now    func() time.Time
	Random io.Reader
	// Logger and Registry may be nil.
	Logger   *slog.Logger
	Registry prometheus.Registerer
}

func (c Config) withDefaults() Config {
	c.Grace = cmp.Or(c.Grace, 15*time.Minute)
	c.Every = cmp.Or(c.Every, time.Minute)
	c.OrphansEvery = cmp.Or(c.OrphansEvery, 6*time.Hour)
	c.Parallel = cmp.Or(c.Parallel, 96)
	if c.NearlyFullChains == nil {
		c.NearlyFullChains = func() map[chain.ChainID]bool { return nil }
	}
	if c.Leaving == nil {
		c.Leaving = func() []chain.Code { return nil }
	}
	if c.Sort == nil {
		c.Sort = func() disksort.Config { return disksort.Config{} }
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Random == nil {
		c.Random = rand.Reader
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Validate returns all errors in the configuration, joined.
func (c Config) Validate() error {
	var errs []error
	must := func(ok bool, text string) {
		if !ok {
			errs = append(errs, errors.New("gc: "+text))
		}
	}
	must(c.Index != nil, "no Index")
	must(c.Chunks != nil, "no Chunks")
	must(c.Tablets != nil, "no Tablets")
	must((c.Lister == nil) == (c.DataChains == nil), "Lister and DataChains must be set together")
	must((c.InUse == nil) == (c.NearlyFull == nil), "InUse and NearlyFull must be set together")
	must(c.Grace >= 0 && c.Every >= 0 && c.OrphansEvery >= 0 && c.Parallel >= 0, "Grace, Every, OrphansEvery and Parallel must not be negative")
	return errors.Join(errs...)
}

// metrics holds the metrics of a Worker.
type metrics struct {
	chunks, releases, failures, orphans prometheus.Counter
	oldest                              prometheus.Gauge
}

func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		chunks:   counter("chunks_removed_total", "Chunks of deleted or replaced objects that were removed."),
		releases: counter("releases_done_total", "Release rows that were completed."),
		failures: counter("failures_total", "Failed attempts to handle release rows or orphans. They are retried."),
		orphans:  counter("orphans_removed_total", "Removed chunks that no object referred to, such as those of failed uploads."),
		oldest: prometheus.NewGauge(prometheus.GaugeOpts{Name: "release_age_seconds",
			Help: "Age of the oldest release row that failed in the last pass, or 0."}),
	}
	if r != nil {
		for _, prefix := range []string{"catena_store_gc_", deprecatedMetricPrefix} {
			prometheus.WrapRegistererWithPrefix(prefix, r).MustRegister(m.chunks, m.releases, m.failures, m.orphans, m.oldest)
		}
	}
	return m
}
