package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/objects"
	"catena/s3api/space"
)

// longChunk is long enough for reused memory.
const longChunk = 1 << 20

func longChunks(c *cluster.Config) { c.ChunkSize = longChunk }

// lateReader is a body that reads its bytes again as late as objects.Retainer permits.
type lateReader struct {
	*body
	mu      sync.Mutex
	kept    [][]byte
	checked int64
	changed bool
}

func (b *lateReader) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.kept = append(b.kept, p[:n])
	return n, err
}

func (b *lateReader) Retain() func(int64) { return b.check }

func (b *lateReader) check(end int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for ; b.checked < end && len(b.kept) > 0; b.kept = b.kept[1:] {
		b.changed = b.changed || !bytes.HasPrefix(b.data[b.checked:], b.kept[0])
		b.checked += int64(len(b.kept[0]))
	}
}

func TestMemoryIsReusedOnlyAfterTheBodyHasReleasedIt(t *testing.T) {
	f := newFixture(t, longChunks)
	content := noise(1, 20*longChunk+77)
	for _, size := range []int64{int64(len(content)), -1} {
		b := &lateReader{body: newBody(content)}
		b.size = size
		_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k"}, b)
		require.NoError(t, err)
		require.EqualValues(t, 20*longChunk, b.checked, "all long chunks were released")
		b.check(int64(len(content)))
		require.False(t, b.changed)
		f.same("k", content)
		require.Zero(t, f.HoldMemory())
	}
}

func TestAbortedUploadsReuseTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in which every client is fast
		f := newFixture(t, func(c *cluster.Config) { c.ChunkSize = chain.MaxChunk })
		content := noise(1, 2*chain.MaxFrame)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		const uploads = 60
		for range uploads {
			b := &lateReader{body: newBody(content)}
			b.size = chain.MaxChunk
			_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k"}, b)
			require.Error(t, err)
			require.EqualValues(t, len(content), b.checked)
		}
		runtime.ReadMemStats(&after)
		// With the race detector, a sync.Pool drops a quarter of its items.
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(uploads*chain.MaxChunk*3/4))
	})
}

// drip returns one byte every 16 s.
type drip struct{ io.Reader }

func (d drip) Read(p []byte) (int, error) {
	time.Sleep(16 * time.Second)
	return d.Reader.Read(p[:1])
}

// Each byte of a slow upload kept a whole frame alive, because the body had not hashed it yet.
func TestShortFramesAreReleasedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, longChunks)
		b := &lateReader{body: newBody(noise(1, longChunk))}
		b.r = drip{bytes.NewReader(b.data[:10])}
		_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k"}, b)
		require.Error(t, err)
		require.EqualValues(t, 10, b.checked)
	})
}

func TestFramesTakeTurnsAndCountAsWaitingForDisks(t *testing.T) {
	var usage space.Usage
	turns, held := 0, 0
	f := newFixture(t, longChunks, func(c *cluster.Config) {
		c.AdmitFrame = func(context.Context) func() {
			require.True(t, usage.IsWriting())
			require.Zero(t, held)
			turns, held = turns+1, held+1
			return func() { held-- }
		}
	})
	_, err := f.Put(space.With(ctx, &usage), objects.Put{Bucket: "b", Key: "k"}, newBody(noise(1, longChunk)))
	require.NoError(t, err)
	require.GreaterOrEqual(t, turns, longChunk/chain.MaxFrame)
	require.False(t, usage.IsWriting())
}

// laggingChain fails the first seal, and keeps the frames of that chunk like a replica that has not written them yet.
type laggingChain struct {
	cluster.Chunks
	cluster.ChunkWriter
	frames [][]byte
}

func (l *laggingChain) Create(ctx context.Context, h data.Header, avoid []chain.ChainID) (cluster.ChunkWriter, error) {
	w, err := l.Chunks.Create(ctx, h, avoid)
	if l.ChunkWriter != nil {
		return w, err
	}
	l.ChunkWriter = w
	return l, err
}

func (l *laggingChain) Write(_ context.Context, p []byte) error {
	l.frames = append(l.frames, p)
	return nil
}

func (l *laggingChain) Seal(context.Context) (tablet.Extent, error) {
	return tablet.Extent{}, errors.New("timeout")
}

func TestMemoryOfAFailedAttemptIsNotReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lagging := &laggingChain{}
		f := newFixture(t, longChunks, func(c *cluster.Config) { lagging.Chunks, c.Chunks = c.Chunks, lagging })
		for i := range uint64(10) {
			f.put("k", noise(i, longChunk))
		}
		require.True(t, bytes.Equal(noise(0, longChunk), bytes.Join(lagging.frames, nil)))
	})
}

// A fast client gets the memory for a whole chunk early. Those that stall then must leave half of the budget to others.
func TestPreallocationTakesHalfOfTheBudgetAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const budget, clients = 16 * longChunk, 20
		f := newFixture(t, longChunks, func(c *cluster.Config) { c.HoldBudget = budget })
		content, stall := noise(1, longChunk), make(gate)
		var all sync.WaitGroup
		for i := range clients {
			b := newBody(content)
			b.r = io.MultiReader(bytes.NewReader(content[:70_000]), stall, bytes.NewReader(content[70_000:]))
			all.Go(func() {
				if _, err := f.Put(ctx, objects.Put{Bucket: "b", Key: string(rune('A' + i))}, b); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		held := f.HoldMemory()
		close(stall)
		all.Wait()
		require.EqualValues(t, budget/2+(clients-8)*chain.MaxFrame, held)
		for i := range clients {
			f.same(string(rune('A'+i)), content)
		}
		require.Zero(t, f.HoldMemory())
	})
}
