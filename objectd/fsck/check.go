package fsck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/objectd/disksort"
)

// Config configures a Checker.
type Config struct {
	Cluster Cluster
	// Buckets returns the ids of all buckets, in any state. If it is nil, objects without a bucket are not reported.
	Buckets func(context.Context) (map[string]chain.BucketID, error)
	// Quick compares only the recorded checksums of chunks and payloads, and does not read their bytes. It cannot check parity.
	Quick bool
	// Yield makes the check rest after each request to a node that clients are using.
	Yield bool
	// PageSize is the number of rows or chunks in a request. The default and maximum is 1,000.
	PageSize int
	// Sort sorts the signatures of all shards, and then the extents of all rows. If they do not fit, each costs a hard disk a seek.
	Sort disksort.Config
	// Now defaults to time.Now.
	Now func() time.Time
}

// Validate returns the first problem of the configuration.
func (c *Config) Validate() error {
	switch {
	case c.Cluster == nil || c.Cluster.Map() == nil || len(c.Cluster.Map().Tablets) == 0:
		return errors.New("fsck: no map of the cluster yet")
	case c.PageSize < 0 || c.PageSize > maxLimit:
		return fmt.Errorf("fsck: page size %d, want at most %d", c.PageSize, maxLimit)
	}
	return nil
}

// Checker is one check of a cluster. Only Report is safe for concurrent use.
type Checker struct {
	cfg Config
	// skipped has the chains and stores that have not answered. They are not asked again.
	skipped map[string]bool
	// skippedAt is when the last one was added. mu guards both while several chains are asked at once.
	skippedAt time.Time
	// released has the missing chunks whose removal may be in progress.
	released []reference
	swept    swept

	mu     sync.Mutex
	report Report
}

// New returns a check that has not started.
func New(cfg Config) (*Checker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.PageSize = cmp.Or(cfg.PageSize, maxLimit)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Checker{cfg: cfg, skipped: map[string]bool{}, report: Report{Counts: map[Kind]int64{}}}, nil
}

// Run runs the check once. If ctx ends, the report lists the rest as unchecked.
func (c *Checker) Run(ctx context.Context) Report {
	if !c.cfg.Quick {
		c.setPhase("reading the disks")
		c.sweep(ctx)
	}
	c.setPhase("comparing the replicas of the index")
	c.compareTablets(ctx)
	c.setPhase("checking rows and their chunks")
	extents := c.checkRows(ctx)
	c.setPhase("checking chunks")
	m := c.cfg.Cluster.Map()
	for _, id := range slices.Sorted(maps.Keys(m.Chains)) {
		switch cfg := m.Chains[id]; {
		case cfg.Kind == chain.KindData && !m.Pending[id]:
			c.checkChunks(ctx, id, extents)
		case cfg.Kind == chain.KindCoded && cfg.Shard.Number == 0:
			c.checkGroup(ctx, m, &cfg, extents)
		}
	}
	extents.sorter.Close()
	c.setPhase("checking the counts of stores")
	for _, s := range c.cfg.Cluster.Map().Stores {
		c.recount(ctx, &s)
	}
	c.setPhase("waiting for removals in progress")
	c.awaitRemovals(ctx)
	c.setPhase("")
	return c.Report()
}

func (c *Checker) setPhase(name string) { c.update(func(r *Report) { r.Phase = name }) }

// recount needs no confirmation, because a store captures its counts and its rows at the same moment.
func (c *Checker) recount(ctx context.Context, s *chain.Store) {
	switch name := "store " + s.ID.String(); s.State {
	case chain.StoreFailed:
		c.skip(name, errors.New("it has failed or is missing"))
	case chain.StoreLive:
		c.retry(ctx, name, func(*chain.Map) error {
			reply, err := c.call(ctx, Request{Op: OpRecount, Replica: chain.ReplicaID{Store: s.ID}})
			for _, line := range reply.Miscounts {
				c.add(Finding{Kind: WrongCount, Stores: []chain.StoreID{s.ID}, Detail: line})
			}
			return err
		})
	}
}
