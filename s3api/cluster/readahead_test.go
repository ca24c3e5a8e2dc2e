package cluster_test

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

const aheadSize, firstPiece = 3 * chain.MaxChunk, 320 << 10

var aheadContent = sync.OnceValue(func() []byte { return noise(1, aheadSize) })

// readCounts is the work of slowDisks. Each read costs a seek.
type readCounts struct {
	reads, bytes, largest, mostAtOnce int
}

// slowDisks delays and counts reads. Whole reads need extents that are not clones.
type slowDisks struct {
	cluster.Chunks
	cluster.Coder
	seek time.Duration
	rate time.Duration // in bytes per second
	// isCPUBound makes the processors the cause of the delay.
	isRemote, isCPUBound bool

	mu      sync.Mutex
	running int
	counts  readCounts
}

func (d *slowDisks) HasSlowDisk() bool               { return !d.isCPUBound }
func (d *slowDisks) IsLocal(tablet.Extent) bool      { return !d.isRemote }
func (d *slowDisks) PrefersWhole(tablet.Extent) bool { return d.isRemote }

func (d *slowDisks) wait(n int) {
	d.mu.Lock()
	d.running++
	d.counts = readCounts{d.counts.reads + 1, d.counts.bytes + n, max(d.counts.largest, n), max(d.counts.mostAtOnce, d.running)}
	d.mu.Unlock()
	time.Sleep(d.seek + time.Duration(n)*time.Second/d.rate)
	d.mu.Lock()
	d.running--
	d.mu.Unlock()
}

func (d *slowDisks) Read(ctx context.Context, e tablet.Extent, p []byte, off uint32) ([]byte, error) {
	d.wait(len(p))
	return d.Chunks.Read(ctx, e, p, off)
}

func (d *slowDisks) ReadWhole(ctx context.Context, e tablet.Extent, p []byte) ([]byte, error) {
	d.wait(len(p))
	_, err := d.Chunks.Read(ctx, e, p[:e.Length], 0)
	return p, err
}

// take waits for the reads in progress, and returns the work since the last call.
func (d *slowDisks) take() readCounts {
	time.Sleep(time.Minute)
	d.mu.Lock()
	defer d.mu.Unlock()
	counts := d.counts
	d.counts = readCounts{}
	return counts
}

// onHardDisks runs f with the default sizes and a fake clock.
func onHardDisks(t *testing.T, isCoded bool, f func(*testing.T, *fixture, *slowDisks), options ...func(*cluster.Config)) {
	synctest.Test(t, func(t *testing.T) {
		d := &slowDisks{seek: 12 * time.Millisecond, rate: 150e6}
		fix := newFixture(t, withCoding(isCoded), defaultSizes, func(c *cluster.Config) {
			d.Chunks, d.Coder, c.Chunks, c.Coder = c.Chunks, c.Coder, d, d
			for _, option := range options {
				option(c)
			}
		})
		f(t, fix, d)
		require.Zero(t, fix.ReadMemory())
	})
}

func TestSlowReadsAreLargeAndConcurrent(t *testing.T) {
	content := aheadContent()
	parts := slices.Collect(slices.Chunk(content, 6<<20))
	for name, c := range map[string]struct {
		isCoded    bool
		encryption objects.Encryption
		data       [][]byte
		// again is how many bytes may be asked for twice: the first piece of a whole chunk, or the blocks at the ends of ciphertext.
		reads, again int
	}{
		"coded":           {isCoded: true, data: [][]byte{content}, reads: 4, again: firstPiece},
		"coded parts":     {isCoded: true, data: parts, reads: 5, again: firstPiece},
		"copies":          {data: [][]byte{content}, reads: 4},
		"copies of parts": {data: parts, reads: 5},
		"encrypted":       {encryption: sseS3, data: [][]byte{content}, reads: 7, again: 4 * 64 << 10},
		"encrypted parts": {isCoded: true, encryption: sseS3, data: parts, reads: 29, again: 16 * 64 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			onHardDisks(t, c.isCoded, func(t *testing.T, f *fixture, d *slowDisks) {
				f.putWith(c.encryption, "k", c.data...)
				f.sameWith(c.encryption, "k", content)
				got := d.take()
				require.LessOrEqual(t, got.reads, c.reads)
				require.LessOrEqual(t, got.bytes, aheadSize+c.again)
				require.GreaterOrEqual(t, got.mostAtOnce, 2)
				require.LessOrEqual(t, got.mostAtOnce, 9)

				random := rand.New(rand.NewPCG(1, 2))
				for range 4 {
					off := random.IntN(aheadSize)
					n := 1 + random.IntN(aheadSize-off)
					b, err := readWith(f, c.encryption, "k", int64(off), int64(n))
					require.NoError(t, err)
					require.True(t, bytes.Equal(content[off:off+n], b), "%d bytes at %d", n, off)
					require.LessOrEqual(t, d.take().bytes, n+c.again+2<<20, "it reads nothing but the rest of whole chunks")
				}
			})
		})
	}
}

func TestQuickReadsStayShort(t *testing.T) {
	onHardDisks(t, true, func(t *testing.T, f *fixture, d *slowDisks) {
		f.put("k", aheadContent()[:chain.MaxChunk])
		want := readCounts{reads: 9, bytes: chain.MaxChunk, largest: 1 << 20, mostAtOnce: 1}
		d.isCPUBound = true
		f.read("k", 0, -1)
		require.Equal(t, want, d.take(), "the processors are busy")
		d.isCPUBound, d.seek, d.rate = false, 0, 2e9
		f.read("k", 0, -1)
		require.Equal(t, want, d.take(), "the object is cached")
	})
}

func TestClientsThatReadLittleOrSlowlyCauseNoReadingAhead(t *testing.T) {
	onHardDisks(t, true, func(t *testing.T, f *fixture, d *slowDisks) {
		f.put("k", aheadContent())
		r := f.begin("k", firstPiece)
		require.Equal(t, firstPiece, d.take().bytes)
		for range 4 {
			_, err := next(r)
			require.NoError(t, err)
			require.Equal(t, 64<<10, d.take().bytes)
		}
		require.NoError(t, r.Close())

		r = f.open("k")
		for range 4 { // at 8 MiB/s
			b, err := next(r)
			require.NoError(t, err)
			time.Sleep(time.Duration(len(b)) * time.Second / (8 << 20))
		}
		require.NoError(t, r.Close())
		require.Equal(t, 1<<20, d.take().largest)
	})
}

func TestReadingAheadStaysWithinTheBudget(t *testing.T) {
	for _, budget := range []int64{8 << 20, 64 << 20} {
		onHardDisks(t, true, func(t *testing.T, f *fixture, d *slowDisks) {
			f.put("k", aheadContent())
			var stalled []io.ReadCloser
			for range 6 {
				stalled = append(stalled, f.begin("k", 2<<20))
			}
			require.LessOrEqual(t, int64(d.take().bytes), budget+6*2<<20)
			require.LessOrEqual(t, f.ReadMemory(), budget)
			f.same("k", aheadContent())
			for _, r := range stalled {
				require.NoError(t, r.Close())
			}
		}, func(c *cluster.Config) { c.ReadBudget = budget })
	}
}

func TestLinksCarryShortPiecesAndOnlyAsManyAsArriveInTime(t *testing.T) {
	onHardDisks(t, false, func(t *testing.T, f *fixture, d *slowDisks) {
		f.put("k", aheadContent())
		d.isRemote = true
		f.same("k", aheadContent())
		got := d.take()
		require.Equal(t, 1<<20, got.largest)
		require.Equal(t, aheadSize, got.bytes)
		require.GreaterOrEqual(t, got.mostAtOnce, 8)
		d.rate = 2e6
		f.same("k", aheadContent())
		require.Equal(t, 1, d.take().mostAtOnce)
	})
}

func TestPiecesAheadAreReadAgainIfTheObjectMoves(t *testing.T) {
	onHardDisks(t, false, func(t *testing.T, f *fixture, d *slowDisks) {
		content := aheadContent()
		f.put("k", content)
		old := f.mem.ChunkIDs()
		r := f.begin("k", 1<<20)
		f.encryptAll("k")
		for _, id := range old {
			f.mem.RemoveChunk(id)
		}
		rest, err := io.ReadAll(r)
		require.NoError(t, err)
		require.True(t, bytes.Equal(content[1<<20:], rest))
		require.NoError(t, r.Close())
	}, func(c *cluster.Config) { c.ReadBudget = 16 << 20 })
}
