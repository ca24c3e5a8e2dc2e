package store

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/space"
)

// countCheck verifies the stored counts that the start has used. Until it has, the store frees no chunk from before the start.
type countCheck struct {
	rows      *rowDB
	space     *space.Space
	free      *diskSpace
	positions *positions
	pins      *pins
	status    *status
	logger    *slog.Logger
	wake      wakeup
	// flush makes the rows durable.
	flush func() error

	// mu is held during the verification. isDue is set until it has ended.
	mu    sync.Mutex
	isDue atomic.Bool
	// requested holds a token if space waits for the verification.
	requested chan struct{}
}

var errWrongCounts = errors.New("the stored counts of chunks are wrong; restart the server to count them again")

// request starts the verification if space waits for it.
func (c *countCheck) request() {
	if c.isDue.Load() && (c.space.AwaitsRecount() || c.free.isNearlyFull()) {
		notify(c.requested)
	}
}

// serve waits for requests until the counts are verified, or quit is closed.
func (c *countCheck) serve(quit <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-quit:
		case <-c.status.Done():
		case <-ctx.Done():
		}
		cancel()
	}()
	for c.isDue.Load() {
		select {
		case <-c.requested:
		case <-ctx.Done():
			return
		}
		err := c.run(ctx)
		if err != nil && ctx.Err() == nil {
			c.logger.Warn("cannot verify the counts of chunks; will retry", slog.Any("err", err))
			c.status.pause(time.Minute, quit)
		}
	}
}

// run compares the stored counts of extents with the chunks, unless that was done since the start. It does not use the log, which may be
// waiting for the space. The counts in memory are right if the stored ones are, because both have had the same changes since the start.
func (c *countCheck) run(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isDue.Load() {
		return nil
	}
	c.logger.Info("verifying the counts of chunks; the space of deleted objects returns afterwards")
	began, snap := time.Now(), c.rows.Snapshot()
	defer snap.Close()
	stored, err := counts.ReadSummary(snap)
	if errors.Is(err, counts.ErrMalformed) {
		return c.discard()
	}
	counter := c.space.NewSmallCounter(stored.Shared)
	if err := cmp.Or(err, eachExtent(ctx, snap, counter.Add)); err != nil {
		return c.status.readError("count chunks", Key{}, err)
	}
	if found := counter.Counts(); !maps.Equal(found.Segments, stored.Segments) || !maps.Equal(found.Shared, stored.Shared) {
		return c.discard()
	}
	c.space.Confirm(counter, c.positions.publishing.Load(), c.pins.retire())
	c.isDue.Store(false)
	c.logger.Info("counts of chunks verified", slog.Duration("took", time.Since(began).Round(time.Millisecond)))
	c.wake.kick()
	return nil
}

// discard makes the next start scan the chunks. Until then, the store serves, but frees no chunk from before this start.
func (c *countCheck) discard() error {
	c.logger.Error("stored counts of chunks are wrong, so the space of deleted objects does not return; restart the server to count them again")
	c.rows.SetHasCounts(false)
	c.isDue.Store(false)
	return c.flush()
}
