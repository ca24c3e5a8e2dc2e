package gc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

// runFull runs a worker on a nearly full disk for a time, in a bubble.
func runFull(c *chains, d time.Duration, change ...func(*Config)) {
	w := c.worker(append([]func(*Config){func(cfg *Config) {
		cfg.Every = time.Minute
		cfg.NearlyFull = func() bool { return true }
		cfg.InUse = inUse{oldest: math.MaxInt64} // this process has written nothing yet
		cfg.Now = func() time.Time {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.now = time.Now()
			return c.now
		}
	}}, change...)...)
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { w.Run(ctx); close(done) }()
	time.Sleep(d)
	synctest.Wait()
	cancel()
	<-done
}

// The control: a crash, and a restart one hour later.
func TestOrphansAfterAShortOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChains(t)
		c.blob(1, "a", 3)
		time.Sleep(time.Hour)
		runFull(c, 5*time.Minute)
		require.Zero(t, c.count())
	})
}

// A crash, and a restart more than a day later. The orphans are older than StampAge, so
// RemoveEarlierOrphans leaves them to Orphans, which first runs 6 h after the start.
func TestOrphansAfterALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChains(t)
		c.blob(1, "a", 3)
		time.Sleep(25 * time.Hour)
		runFull(c, 5*time.Hour)
		require.Zero(t, c.count(), "the disk is still full 5 h after the restart")
	})
}

// The masters publish no map in the first two minutes. A scan of no chains must not count.
func TestOrphansWithoutAMapAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChains(t)
		c.blob(1, "a", 3)
		time.Sleep(time.Hour)
		start := time.Now()
		runFull(c, 5*time.Hour, func(cfg *Config) {
			all := cfg.DataChains
			cfg.DataChains = func() []chain.ChainID {
				if time.Since(start) < 2*time.Minute {
					return nil
				}
				return all()
			}
		})
		require.Zero(t, c.count())
	})
}

// Regression: after a crash on a disk full of orphans, writes got 507 until the first periodic pass.
func TestARefusedWriteRemovesEarlierOrphans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChains(t)
		id := chain.ChunkID{Blob: chain.BlobID{7}}
		c.blobAt(id, "a")
		h := c.chunks[id]
		h.Size = chain.MaxChunk
		c.chunks[id] = h
		w := c.worker(func(cfg *Config) {
			cfg.InUse, cfg.NearlyFull = inUse{oldest: math.MaxInt64}, func() bool { return true }
		})
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go w.Run(ctx)
		require.True(t, w.MakeRoom(ctx), "the write should wait for the space")
		synctest.Wait()
		require.Zero(t, c.count())
	})
}

// listerFunc is a Lister.
type listerFunc func(context.Context, chain.ChainID, chain.ChunkID, int) ([]data.Header, bool, error)

func (f listerFunc) ListChunks(ctx context.Context, c chain.ChainID, after chain.ChunkID, max int) ([]data.Header, bool, error) {
	return f(ctx, c, after, max)
}

// Regression: if the first scan failed because a chain did not serve yet, the next one came a minute later.
func TestAFailedScanIsRepeatedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChains(t)
		c.blob(1, "a", 3)
		start := time.Now()
		runFull(c, 5*time.Second, func(cfg *Config) {
			working := cfg.Lister
			cfg.Lister = listerFunc(func(ctx context.Context, on chain.ChainID, after chain.ChunkID, max int) ([]data.Header, bool, error) {
				if time.Since(start) < 1500*time.Millisecond {
					return nil, false, errors.New("not ready")
				}
				return working.ListChunks(ctx, on, after, max)
			})
		})
		require.Zero(t, c.count())
	})
}

// Regression: during a long scan, every refused write waited for roomWait.
func TestRefusedWritesDoNotWaitForALongScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newChains(t).worker(func(cfg *Config) {
			cfg.InUse, cfg.NearlyFull, cfg.Now = inUse{}, func() bool { return true }, time.Now
			cfg.Lister = listerFunc(func(context.Context, chain.ChainID, chain.ChunkID, int) ([]data.Header, bool, error) {
				time.Sleep(100 * time.Millisecond)
				return []data.Header{{}}, true, nil
			})
		})
		ctx, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		go func() { w.Run(ctx); close(done) }()
		defer func() { cancel(); <-done }()
		time.Sleep(10 * time.Second)
		began := time.Now()
		require.False(t, w.MakeRoom(ctx))
		require.Less(t, time.Since(began), time.Second)
	})
}

func TestAScanThatHangsHoldsUpNoRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChains(t)
		c.put(1, "a", 3)
		c.delete("a")
		ctx, cancel := context.WithTimeout(ctx, 20*time.Minute)
		defer cancel()
		c.worker(func(cfg *Config) {
			cfg.Now, cfg.OrphansEvery = time.Now, time.Second
			cfg.Lister = listerFunc(func(ctx context.Context, _ chain.ChainID, _ chain.ChunkID, _ int) ([]data.Header, bool, error) {
				<-ctx.Done()
				return nil, false, ctx.Err()
			})
		}).Run(ctx)
		require.Zero(t, c.count())
	})
}

// blobAt creates a chunk on chain 1.
func (c *chains) blobAt(id chain.ChunkID, key string) {
	c.chunks[id] = data.Header{ID: id, Bucket: bucket, Key: key, Stamp: c.find(chain.OwnerKey(bucket, key)).Applied.Time, Size: 1}
	c.on[id] = 1
}

// slowIndex takes a millisecond for AskUnreferenced, as with a cold cache.
type slowIndex struct{ *chains }

func (s slowIndex) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	if _, ok := q.Ask.(tablet.AskUnreferenced); ok {
		time.Sleep(time.Millisecond)
	}
	return s.chains.Query(ctx, owner, q)
}

// The scan queries each key that was written in the last day, one after the other. Meanwhile the
// worker releases nothing, although the disk is nearly full.
func TestScanDelaysReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChains(t)
		const keys = 20_000
		for i := range keys {
			key := fmt.Sprint("k", i)
			id := chain.ChunkID{Blob: chain.BlobID{7, byte(i >> 16), byte(i >> 8), byte(i)}}
			e := tablet.Extent{Chain: 1, Chunk: id, Length: 1}
			c.blobAt(id, key)
			c.do(key, &tablet.PutObject{Object: tablet.Object{Size: 1, VersionID: tablet.NullVersion,
				Layout: tablet.Layout{Kind: tablet.LayoutExtents, Extents: []tablet.Extent{e}}}})
		}
		time.Sleep(time.Hour)
		go func() {
			time.Sleep(2 * time.Second) // the scan has begun
			c.mu.Lock()
			c.now = time.Now()
			c.mu.Unlock()
			c.delete("k1")
		}()
		runFull(c, 7*time.Second, func(cfg *Config) { cfg.Index = slowIndex{c} })
		require.Equal(t, keys-1, c.count(), "the deleted object is released within 5 s")
	})
}
