package gc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/tablet/tablettest"
)

var ctx = context.Background()

var bucket = chain.BucketID{0xB0}

// chains simulates tablets and data chains in memory.
type chains struct {
	t       *testing.T
	mu      sync.Mutex
	now     time.Time
	tablets []*tablettest.Replica
	chunks  map[chain.ChunkID]data.Header
	on      map[chain.ChunkID]chain.ChainID
	op      int
	removes int
	queries int
	// fail holds errors for removals, by chain. doErr is the error for commands.
	fail  map[chain.ChainID]error
	doErr error
}

func newChains(t *testing.T) *chains {
	c := &chains{t: t, now: time.Now(), chunks: map[chain.ChunkID]data.Header{}, on: map[chain.ChunkID]chain.ChainID{}, fail: map[chain.ChainID]error{}}
	c.tablets = []*tablettest.Replica{tablettest.NewReplica(chain.Tablet{ID: 1, Generation: 1}, c.now.UnixMilli())}
	c.do("", &tablet.SetBucket{Row: tablet.BucketRow{Generation: 1}})
	return c
}

func (c *chains) find(owner []byte) *tablettest.Replica {
	for _, r := range c.tablets {
		if r.Tablet.Contains(owner) {
			return r
		}
	}
	return nil
}

func (c *chains) Do(_ context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.doErr != nil {
		return tablet.Answer{}, c.doErr
	}
	r := c.find(owner)
	r.WallMs = c.now.UnixMilli()
	cmd.Tablet, cmd.Generation = r.Tablet.ID, r.Tablet.Generation
	return r.Do(cmd)
}

func (c *chains) Query(_ context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.find(owner)
	c.queries++
	q.Tablet, q.Generation = r.Tablet.ID, r.Tablet.Generation
	return r.Query(q)
}

func (c *chains) Remove(_ context.Context, on chain.ChainID, ids []chain.ChunkID) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removes++
	if err := c.fail[on]; err != nil {
		return err
	}
	for _, id := range ids {
		if at, ok := c.on[id]; ok && at != on {
			return fmt.Errorf("chunk %s is on chain %d, not %d", id, at, on)
		}
		delete(c.chunks, id)
		delete(c.on, id)
	}
	return nil
}

func (c *chains) ListChunks(_ context.Context, on chain.ChainID, after chain.ChunkID, max int) (hs []data.Header, more bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, h := range c.chunks {
		if c.on[id] == on && id.Compare(after) > 0 {
			hs = append(hs, h)
		}
	}
	slices.SortFunc(hs, func(a, b data.Header) int { return a.ID.Compare(b.ID) })
	if len(hs) > max {
		return hs[:max], true, nil
	}
	return hs, false, nil
}

// do executes a command like a gateway that knows the tablet's time.
func (c *chains) do(key string, a tablet.Action) {
	c.t.Helper()
	c.op++
	r := c.find(chain.OwnerKey(bucket, key))
	cmd := tablet.Command{
		Op: chain.OpID{1, byte(c.op >> 16), byte(c.op >> 8), byte(c.op)}, ObservedTime: r.Applied.Time,
		Bucket: bucket, BucketGen: 1, Key: key, Action: a, Stamp: max(r.Applied.Time, 1),
	}
	ans, err := c.Do(ctx, cmd.Owner(), cmd)
	require.NoError(c.t, err)
	require.Equal(c.t, tablet.StatusOK, ans.Status, ans.Detail)
}

// blob creates the chunks of a blob.
func (c *chains) blob(n byte, key string, chunks int) (es []tablet.Extent) {
	r := c.find(chain.OwnerKey(bucket, key))
	for i := range chunks {
		id := chain.ChunkID{Blob: chain.BlobID{n}, Ordinal: uint32(i)}
		on := chain.ChainID(i%3 + 1)
		c.chunks[id] = data.Header{ID: id, Bucket: bucket, Key: key, Stamp: r.Applied.Time, Size: 1}
		c.on[id] = on
		es = append(es, tablet.Extent{Chain: on, Chunk: id, Length: 1})
	}
	return es
}

func (c *chains) put(n byte, key string, chunks int) {
	c.t.Helper()
	es := c.blob(n, key, chunks)
	a := &tablet.PutObject{Object: tablet.Object{Size: int64(chunks), VersionID: tablet.NullVersion}}
	if chunks <= tablet.MaxRowExtents {
		a.Object.Layout = tablet.Layout{Kind: tablet.LayoutExtents, Extents: es}
	} else {
		a.Object.Layout = tablet.Layout{Kind: tablet.LayoutManifest, Blob: chain.BlobID{n}}
		a.Manifest = &tablet.Manifest{Extents: es}
	}
	c.do(key, a)
}

func (c *chains) delete(key string) { c.do(key, &tablet.DeleteObject{}) }

func (c *chains) split(key string) {
	owner := chain.OwnerKey(bucket, key)
	i := slices.Index(c.tablets, c.find(owner))
	left, right, err := c.tablets[i].Split(owner, chain.TabletID(10+len(c.tablets)))
	require.NoError(c.t, err)
	c.tablets = slices.Replace(c.tablets, i, i+1, left, right)
}

func (c *chains) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.chunks)
}

// rows counts the rows of a kind in all tablets.
func (c *chains) rows(kind byte) (n int) {
	for _, r := range c.tablets {
		require.NoError(c.t, r.Rows.Scan([]byte{kind}, []byte{kind + 1}, func(_, _ []byte) bool { n++; return true }))
	}
	return n
}

const kindPart, kindManifest, kindRelease = 0x48, 0x50, 0x58

func (c *chains) worker(change ...func(*Config)) *Worker {
	cfg := Config{
		Index: c, Chunks: c, Lister: c, Grace: 15 * time.Minute,
		Now:        func() time.Time { return c.now },
		DataChains: func() []chain.ChainID { return []chain.ChainID{1, 2, 3} },
		Tablets: func() (ts []chain.Tablet) {
			for _, r := range c.tablets {
				ts = append(ts, r.Tablet)
			}
			return ts
		},
		Registry: prometheus.NewRegistry(),
	}
	for _, f := range change {
		f(&cfg)
	}
	w, err := New(cfg)
	require.NoError(c.t, err)
	return w
}

func TestChunksAreRemovedAfterTheGrace(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 5)
	c.put(2, "b", 40)
	c.put(3, "c", 2)
	c.delete("a")
	c.delete("b")
	w := c.worker()
	c.now = c.now.Add(15*time.Minute - time.Millisecond)
	s, err := w.Pass(ctx)
	require.NoError(t, err)
	require.Equal(t, Stats{}, s)
	require.Len(t, c.chunks, 47)

	c.now = c.now.Add(time.Millisecond)
	s, err = w.Pass(ctx)
	require.NoError(t, err)
	require.Equal(t, Stats{Releases: 2, Chunks: 45}, s)
	require.Len(t, c.chunks, 2, "referenced chunks are kept")
	require.Zero(t, c.rows(kindRelease)+c.rows(kindManifest))
	require.LessOrEqual(t, c.removes, 3, "one removal per chain")
}

// A client that overwrites one object must not fill the disks until the grace period ends.
func TestANearlyFullDiskReleasesWhatNobodyReads(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 5)
	c.put(2, "b", 40)
	c.delete("a")
	c.delete("b")
	full := false
	w := c.worker(func(cfg *Config) {
		cfg.NearlyFull = func() bool { return full }
		cfg.InUse = inUse{reading: chain.BlobID{2}}
	})
	pass := func(want Stats) {
		t.Helper()
		s, err := w.Pass(ctx)
		require.NoError(t, err)
		require.Equal(t, want, s)
	}
	pass(Stats{})
	full = true
	pass(Stats{Releases: 1, Chunks: 5})
	pass(Stats{})
	c.now = c.now.Add(FullGrace - time.Millisecond)
	pass(Stats{})
	c.now = c.now.Add(time.Millisecond)
	pass(Stats{Releases: 1, Chunks: 40}) // an idle reader must not keep a disk full
}

func TestWhileACodeIsLeftReleasesWaitOnlyForTheirReaders(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 5)
	c.put(2, "b", 40)
	c.delete("a")
	c.delete("b")
	pass := func(reads InUse, want Stats) {
		t.Helper()
		s, err := c.worker(func(cfg *Config) {
			cfg.Leaving = func() []chain.Code { return []chain.Code{chain.DefaultCode} }
			if reads != nil {
				cfg.InUse, cfg.NearlyFull = reads, func() bool { return false }
			}
		}).Pass(ctx)
		require.NoError(t, err)
		require.Equal(t, want, s)
	}
	pass(nil, Stats{}) // other gateways may read
	pass(inUse{reading: chain.BlobID{2}}, Stats{Releases: 1, Chunks: 5})
	c.now = c.now.Add(time.Hour)
	pass(inUse{reading: chain.BlobID{2}}, Stats{})
}

func TestALongReadOutlastsTheGraceUntilADiskIsNearlyFull(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 5)
	c.delete("a")
	c.now = c.now.Add(time.Hour)
	for want, full := range []bool{false, true} {
		s, err := c.worker(func(cfg *Config) {
			cfg.InUse, cfg.NearlyFull = inUse{reading: chain.BlobID{1}}, func() bool { return full }
		}).Pass(ctx)
		require.NoError(t, err)
		require.Equal(t, want, s.Releases)
	}
}

func TestLongReadIgnoresAFullDiskWithoutItsChunks(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 2)
	c.delete("a")
	c.now = c.now.Add(time.Hour)
	for want, full := range []chain.ChainID{3, 2} {
		s, err := c.worker(func(cfg *Config) {
			cfg.InUse, cfg.NearlyFull = inUse{reading: chain.BlobID{1}}, func() bool { return true }
			cfg.NearlyFullChains = func() map[chain.ChainID]bool { return map[chain.ChainID]bool{full: true} }
		}).Pass(ctx)
		require.NoError(t, err)
		require.Equal(t, want, s.Releases)
	}
}

// inUse is an InUse with one read in progress.
type inUse struct {
	reading chain.BlobID
	oldest  int64
}

func (u inUse) Reading(_ string, content chain.ID128) bool { return content == u.reading }
func (u inUse) OldestStamp() int64                         { return u.oldest }

// Unfinished uploads before a crash must not keep a disk full for a day.
func TestOrphansOfEarlierProcessesAreRemovedFromANearlyFullDisk(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 5)
	c.blob(2, "a", 3)
	c.blob(3, "b", 4)
	c.now = c.now.Add(time.Minute)
	c.put(4, "c", 1) // advances the tablet's time
	oldest := c.find(chain.OwnerKey(bucket, "a")).Applied.Time
	c.blob(5, "a", 2) // an upload in progress
	w := c.worker(func(cfg *Config) {
		cfg.NearlyFull = func() bool { return true }
		cfg.InUse = inUse{oldest: oldest}
	})
	before := c.find(chain.OwnerKey(bucket, "a")).Applied.Rev
	n, err := w.RemoveEarlierOrphans(ctx)
	require.NoError(t, err)
	require.Equal(t, 7, n)
	for id := range c.chunks {
		require.Contains(t, []byte{1, 4, 5}, id.Blob[0])
	}
	require.Greater(t, c.find(chain.OwnerKey(bucket, "a")).Applied.Rev, before, "earlier commands must be committed or discarded")
}

// An operator who deletes objects from a full disk can see how much space will be freed, and when.
func TestPendingRelease(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 5)
	c.put(2, "b", 40) // its extents are in a manifest
	c.put(3, "c", 2)
	w := c.worker()
	got, err := w.PendingRelease(ctx)
	require.NoError(t, err)
	require.Equal(t, PendingRelease{Bytes: map[chain.ChainID]int64{}}, got)

	deleted := c.now
	c.delete("a")
	c.now = c.now.Add(time.Minute)
	c.delete("b")
	got, err = w.PendingRelease(ctx)
	require.NoError(t, err)
	require.Equal(t, map[chain.ChainID]int64{1: 2 + 14, 2: 2 + 13, 3: 1 + 13}, got.Bytes)
	require.WithinDuration(t, deleted.Add(15*time.Minute), got.From, time.Second)
	require.WithinDuration(t, deleted.Add(17*time.Minute+30*time.Second), got.Until, time.Second, "the next pass may be a minute later")
	require.False(t, got.Partial)

	c.now = c.now.Add(time.Hour)
	_, err = w.Pass(ctx)
	require.NoError(t, err)
	got, err = w.PendingRelease(ctx)
	require.NoError(t, err)
	require.Empty(t, got.Bytes)
}

// Regression: PendingRelease queried every deleted large object on each call, so polling the status made tablets look busy.
func TestPendingReleaseAsksForEachRowOnce(t *testing.T) {
	c := newChains(t)
	w := c.worker()
	for i := range byte(10) {
		c.put(i+1, "k", 42)
		c.delete("k")
		c.queries = 0
		got, err := w.PendingRelease(ctx)
		require.NoError(t, err)
		require.Equal(t, 14*int64(i+1), got.Bytes[1])
		require.Equal(t, 2, c.queries, "one for the page of rows, and one for the new row")
	}
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	_, err := w.PendingRelease(cancelled)
	require.Error(t, err)
	require.Len(t, *w.sizes.Load(), 10, "an incomplete count evicts nothing")

	c.now = c.now.Add(time.Hour)
	_, err = w.Pass(ctx)
	require.NoError(t, err)
	got, err := w.PendingRelease(ctx)
	require.NoError(t, err)
	require.Empty(t, got.Bytes)
	require.Empty(t, *w.sizes.Load())
}

// Regression: the cached size of a deleted upload included unlisted parts that were already released.
func TestPendingReleaseForgetsUnlistedParts(t *testing.T) {
	c := newChains(t)
	w, up := c.worker(), chain.ID128{7}
	c.upload(up, 100)
	c.do("k", &tablet.Complete{
		Upload: up, Parts: []tablet.NamedPart{{Number: 1, Blob: chain.BlobID{9}}}, Object: tablet.Object{Size: 1, VersionID: tablet.NullVersion},
	})
	c.now = c.now.Add(14 * time.Minute)
	c.delete("k")
	_, err := w.PendingRelease(ctx)
	require.NoError(t, err)
	c.now = c.now.Add(2 * time.Minute)
	_, err = w.Pass(ctx)
	require.NoError(t, err)
	got, err := w.PendingRelease(ctx)
	require.NoError(t, err)
	require.Equal(t, map[chain.ChainID]int64{1: 1}, got.Bytes)
}

// upload creates an upload of the key "k" with parts of one byte.
func (c *chains) upload(up chain.ID128, parts int) {
	c.do("k", &tablet.CreateUpload{ID: up})
	for i := range parts {
		id := chain.ChunkID{Blob: chain.BlobID{9, byte(i >> 8), byte(i)}}
		c.chunks[id], c.on[id] = data.Header{ID: id, Bucket: bucket, Key: "k"}, 1
		c.do("k", &tablet.PutPart{Upload: up, Part: tablet.Part{
			Number: uint32(i + 1), Blob: id.Blob, Size: 1,
			Layout: tablet.Layout{Kind: tablet.LayoutExtents, Extents: []tablet.Extent{{Chain: 1, Chunk: id, Length: 1}}},
		}})
	}
}

func TestLargeUploadsAreReleasedInSteps(t *testing.T) {
	c := newChains(t)
	up := chain.ID128{7}
	c.upload(up, 1100)
	c.do("k", &tablet.Abort{Upload: up})
	c.now = c.now.Add(time.Hour)
	s, err := c.worker().Pass(ctx)
	require.NoError(t, err)
	require.Equal(t, Stats{Releases: 1, Chunks: 1100}, s)
	require.Empty(t, c.chunks)
	require.Zero(t, c.rows(kindPart)+c.rows(kindRelease))
}

func TestFailedChainKeepsItsReleaseRows(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 1) // on chain 1
	c.put(2, "b", 2) // on chains 1 and 2
	c.delete("a")
	c.delete("b")
	c.now = c.now.Add(time.Hour)
	c.fail[2] = errors.New("down")
	w := c.worker()
	s, err := w.Pass(ctx)
	require.ErrorContains(t, err, "down")
	require.Equal(t, 1, s.Releases)
	require.Equal(t, 1, c.rows(kindRelease))
	delete(c.fail, 2)
	s, err = w.Pass(ctx)
	require.NoError(t, err)
	require.Equal(t, 1, s.Releases)
	require.Empty(t, c.chunks)
}

func TestInterruptedReleaseIsRepeated(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 3)
	c.delete("a")
	c.now = c.now.Add(time.Hour)
	c.doErr = errors.New("lost")
	_, err := c.worker().Pass(ctx)
	require.Error(t, err)
	require.Empty(t, c.chunks)
	require.Equal(t, 1, c.rows(kindRelease))
	c.doErr = nil
	_, err = c.worker().Pass(ctx)
	require.NoError(t, err)
	require.Zero(t, c.rows(kindRelease))
}

func TestManyReleasesAndSplitTablets(t *testing.T) {
	c := newChains(t)
	for i := range 300 {
		key := fmt.Sprintf("%c%d", 'a'+i%26, i)
		c.put(byte(i%250+1), key, 1)
		c.delete(key)
	}
	old := c.worker().cfg.Tablets() // the tablets before the splits
	c.split("f")
	c.split("r")
	c.now = c.now.Add(time.Hour)
	s, err := c.worker(func(cfg *Config) { cfg.Tablets = func() []chain.Tablet { return old } }).Pass(ctx)
	require.NoError(t, err)
	require.Equal(t, 300, s.Releases)
	require.Zero(t, c.rows(kindRelease))
}

func TestOrphansAcrossASplit(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 2)
	c.put(2, "y", 30) // its extents are in a manifest
	c.put(3, "z", 2)
	c.delete("z") // a release row still refers to the chunks
	c.blob(4, "a", 3)
	c.blob(5, "y", 4)
	c.split("m")
	c.now = c.now.Add(24*time.Hour + time.Second)
	n, err := c.worker().RemoveOrphans(ctx)
	require.NoError(t, err)
	require.Equal(t, 3+4, n)
	for id := range c.chunks {
		require.Less(t, id.Blob[0], byte(4))
	}
}

func TestOrphans(t *testing.T) {
	c := newChains(t)
	c.put(1, "a", 5)
	c.put(2, "b", 30)
	c.put(3, "c", 2)
	c.delete("c") // a release row still refers to the chunks
	c.blob(4, "a", 3)
	c.blob(5, "nothing", 4)
	w := c.worker()
	n, err := w.RemoveOrphans(ctx)
	require.NoError(t, err)
	require.Zero(t, n, "a request for them may still be running")

	c.now = c.now.Add(24*time.Hour + time.Second)
	c.blob(6, "a", 1) // new, but has an old stamp, so the tablet decides
	n, err = w.RemoveOrphans(ctx)
	require.NoError(t, err)
	require.Equal(t, 8, n, "the time of an idle tablet is advanced first")
	for id := range c.chunks {
		require.Contains(t, []byte{1, 2, 3}, id.Blob[0])
	}
	require.Len(t, c.chunks, 37)
}

func TestOrphanIsKeptIfItsOwnerDoesNotConfirm(t *testing.T) {
	c := newChains(t)
	c.blob(4, "a", 3)
	c.now = c.now.Add(25 * time.Hour)
	c.doErr = errors.New("unreachable")
	n, err := c.worker().RemoveOrphans(ctx)
	require.Error(t, err)
	require.Zero(t, n)
	require.Len(t, c.chunks, 3)

	// The tablet's clock is behind this node's clock.
	c.doErr = nil
	w := c.worker(func(cfg *Config) { cfg.Now = func() time.Time { return c.now.Add(24 * time.Hour) } })
	c.now = c.now.Add(-20 * time.Hour)
	n, err = w.RemoveOrphans(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
	require.Len(t, c.chunks, 3)
}

func TestRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChains(t)
		c.put(1, "a", 3)
		c.delete("a")
		c.blob(2, "b", 1)
		w := c.worker(func(cfg *Config) {
			cfg.Now = func() time.Time {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.now = time.Now() // the fake clock of the bubble
				return c.now
			}
		})
		ctx, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		go func() { w.Run(ctx); close(done) }()
		time.Sleep(14 * time.Minute)
		synctest.Wait()
		require.Equal(t, 4, c.count())
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		require.Equal(t, 1, c.count())
		time.Sleep(31 * time.Hour)
		synctest.Wait()
		require.Zero(t, c.count())
		cancel()
		<-done
	})
}

func TestConfigReportsAllErrors(t *testing.T) {
	_, err := New(Config{DataChains: func() []chain.ChainID { return nil }, Grace: -1})
	for _, want := range []string{"no Index", "no Chunks", "no Tablets", "Lister", "negative"} {
		require.ErrorContains(t, err, want)
	}
}

// Regression: each status allocated a map for each small row.
func TestTheSizeOfASmallRowNeedsNoAllocation(t *testing.T) {
	sizes, out := newChains(t).worker().beginSizeScan(), PendingRelease{Bytes: map[chain.ChainID]int64{}}
	item := &tablet.ReleaseItem{Row: []byte("row")}
	item.Release.Layout.Extents = []tablet.Extent{{Chain: 1, Length: 5}, {Chain: 2, Length: 7}, {Chain: 1, Length: 1}}
	count := func() {
		clear(out.Bytes)
		size, _ := sizes.visit(ctx, item)
		out.add(size)
	}
	require.Zero(t, testing.AllocsPerRun(10, count))
	require.Equal(t, map[chain.ChainID]int64{1: 6, 2: 7}, out.Bytes)
}

func TestARequestedPassDoesNotWaitForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChains(t)
		c.put(1, "a", 3)
		c.delete("a")
		c.now = c.now.Add(time.Hour)
		w := c.worker(func(*Config) {})
		go w.Run(t.Context())
		time.Sleep(10 * time.Second)
		require.Equal(t, 3, c.count())
		w.RequestPass()
		time.Sleep(2 * time.Second)
		require.Zero(t, c.count())
	})
}
