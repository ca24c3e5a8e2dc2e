package cluster_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// chunkMeter records the reads of chunks.
type chunkMeter struct {
	cluster.Chunks
	mu    sync.Mutex
	reads []uint32
}

func (m *chunkMeter) Read(ctx context.Context, e tablet.Extent, p []byte, off uint32) ([]byte, error) {
	m.mu.Lock()
	m.reads = append(m.reads, uint32(len(p)))
	m.mu.Unlock()
	return m.Chunks.Read(ctx, e, p, off)
}

// take returns the sum and the maximum of the reads since the last call.
func (m *chunkMeter) take() (total int64, largest uint32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range m.reads {
		total += int64(n)
		largest = max(largest, n)
	}
	m.reads = nil
	return total, largest
}

const (
	readPiece  = 256 << 10
	readBudget = 1 << 20
	readSize   = 2 << 20
)

// metered returns a backend that reads pieces of the given size and records its reads. It has an
// object "k".
func metered(t *testing.T, piece int) (*fixture, *chunkMeter) {
	meter := &chunkMeter{}
	f := newFixture(t, func(c *cluster.Config) {
		meter.Chunks = c.Chunks
		c.Chunks, c.ChunkSize, c.ReadPiece, c.ReadBudget = meter, 1<<20, piece, readBudget
	})
	f.put("k", noise(1, readSize))
	return f, meter
}

func (f *fixture) open(key string) io.ReadCloser {
	o, err := f.Get(ctx, "b", key, "")
	require.NoError(f.t, err)
	r, err := o.Range(ctx, 0, o.Info().Size)
	require.NoError(f.t, err)
	return r
}

// Clients that disconnected early once kept the processors busy: for each of them, 2 MiB were read.
func TestADownloadThatIsAbortedEarlyReadsLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, meter := metered(t, 1<<20)
		r := f.open("k").(interface {
			io.ReadCloser
			Next() ([]byte, error)
		})
		first, err := r.Next()
		require.NoError(t, err)
		synctest.Wait()
		total, _ := meter.take()
		require.EqualValues(t, 320<<10, total, "nothing is prefetched")

		second, err := r.Next()
		require.NoError(t, err)
		synctest.Wait()
		total, _ = meter.take()
		require.EqualValues(t, len(second), total, "nothing is prefetched yet")
		require.EqualValues(t, 1<<20, len(first)+len(second), "it ends with the chunk")

		require.NoError(t, r.Close())
	})
}

func TestReadersThatStopHoldTheBudgetAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, meter := metered(t, readPiece)
		const readers = 100
		var stopped []io.ReadCloser
		for range readers {
			stopped = append(stopped, f.open("k"))
		}
		synctest.Wait()
		held, _ := meter.take()
		require.LessOrEqual(t, held, int64(readBudget+readers*64<<10))

		f.same("k", noise(1, readSize))
		_, largest := meter.take()
		require.EqualValues(t, 64<<10, largest, "other clients get small pieces")

		for _, r := range stopped {
			require.NoError(t, r.Close())
		}
		require.Zero(t, f.ReadMemory())
		f.same("k", noise(1, readSize))
		_, largest = meter.take()
		require.EqualValues(t, readPiece, largest)
	})
}

// Chunks are removed early if no read may use them. One slow reader must not keep later versions.
func TestAReadUsesOneVersion(t *testing.T) {
	inUse := &cluster.InUse{}
	f := newFixture(t, func(c *cluster.Config) { c.InUse = inUse })
	put := func(seed uint64) chain.BlobID {
		before := f.mem.ChunkIDs()
		f.put("k", noise(seed, 350_000))
		added := slices.DeleteFunc(f.mem.ChunkIDs(), func(id chain.ChunkID) bool { return slices.Contains(before, id) })
		require.NotEmpty(t, added)
		return added[0].Blob
	}
	first := put(1)
	require.False(t, inUse.Reading("k", first))
	asked := false
	f.mem.OnQuery = func(q tablet.Query) error {
		if _, ok := q.Ask.(tablet.AskObject); ok && q.Key == "k" {
			require.True(t, inUse.Reading("k", chain.ID128{9}), "before it has the row, a read may use each version")
			asked = true
		}
		return nil
	}
	_, err := f.Get(ctx, "b", "missing", "")
	f.kind(objects.KindNoSuchKey, err)
	require.False(t, inUse.Reading("missing", first))
	o, err := f.Get(ctx, "b", "k", "")
	require.NoError(t, err)
	_, err = f.Copy(ctx, objects.Copy{SourceBucket: "b", SourceKey: "k", Bucket: "b", Key: "copy"})
	require.NoError(t, err)
	second := put(2)
	require.True(t, inUse.Reading("k", first))
	require.False(t, inUse.Reading("k", second))
	require.NoError(t, o.Close())
	require.NoError(t, o.Close())
	require.False(t, inUse.Reading("k", first))
	_, err = f.Copy(ctx, objects.Copy{SourceBucket: "b", SourceKey: "k", Bucket: "b", Key: "copy"})
	require.NoError(t, err)
	require.False(t, inUse.Reading("k", second))
	require.True(t, asked)
}

func TestASlowReaderGetsSmallPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, meter := metered(t, readPiece)
		r := f.open("k").(interface {
			io.ReadCloser
			Next() ([]byte, error)
		})
		defer r.Close()
		for range 6 {
			_, err := r.Next()
			require.NoError(t, err)
			time.Sleep(time.Second)
		}
		synctest.Wait()
		meter.take()
		_, err := r.Next()
		require.NoError(t, err)
		synctest.Wait()
		total, _ := meter.take()
		require.EqualValues(t, 64<<10, total, "one small piece, and no prefetching")
		for range 2 {
			_, err = r.Next()
			require.NoError(t, err)
		}
		synctest.Wait()
		_, largest := meter.take()
		require.EqualValues(t, readPiece, largest, "the client is fast again")
	})
}

// Regression: a read of an object whose data was lost failed with an internal error, and nothing counted that. So a
// recovery seemed complete. If the data was missing after the first piece, the log did not name the object either.
func TestReadsOfMissingDataAreCounted(t *testing.T) {
	var log bytes.Buffer
	f := newFixture(t, func(c *cluster.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	f.put("first", noise(1, 50_000))
	f.put("second", noise(2, 150_000))
	f.same("first", noise(1, 50_000))
	require.Zero(t, f.MissingReads())
	for _, id := range f.mem.ChunkIDs() {
		if h := f.mem.Header(id); h.Key == "first" || h.ID.Ordinal > 0 {
			f.mem.RemoveChunk(id)
		}
	}
	for range 2 {
		o, err := f.Get(ctx, "b", "first", "")
		require.NoError(t, err)
		_, err = o.Range(ctx, 0, 50_000)
		f.kind(objects.KindDamaged, err)
		require.NoError(t, o.Close())
	}
	r := f.open("second")
	_, err := io.Copy(io.Discard, r)
	f.kind(objects.KindDamaged, err)
	require.NoError(t, r.Close())
	require.EqualValues(t, 3, f.MissingReads())
	_, err = f.Copy(ctx, objects.Copy{SourceBucket: "b", SourceKey: "first", Bucket: "b", Key: "copy", Algorithm: checksum.SHA256})
	f.kind(objects.KindDamaged, err)
	require.EqualValues(t, 4, f.MissingReads(), "the copy is not repeated")
	require.Equal(t, 1, strings.Count(log.String(), `msg="object data missing" bucket=b key=first`), "once for each object")
	require.Equal(t, 1, strings.Count(log.String(), `msg="object data missing" bucket=b key=second`))
}
