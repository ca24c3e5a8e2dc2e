package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

// writeMeter counts the bytes written to chunks.
type writeMeter struct {
	cluster.Chunks
	written atomic.Int64
}

func (m *writeMeter) Create(ctx context.Context, h data.Header, avoid []chain.ChainID) (cluster.ChunkWriter, error) {
	w, err := m.Chunks.Create(ctx, h, avoid)
	return meteredWriter{w, m}, err
}

type meteredWriter struct {
	cluster.ChunkWriter
	m *writeMeter
}

func (w meteredWriter) Write(ctx context.Context, p []byte) error {
	w.m.written.Add(int64(len(p)))
	return w.ChunkWriter.Write(ctx, p)
}

// gate blocks the end of a reader until the channel is closed.
type gate chan struct{}

func (g gate) Read([]byte) (int, error) {
	<-g
	return 0, io.EOF
}

const (
	unsizedChunk  = 2 << 20
	unsizedBudget = 4 << 20
)

func unsizedBody(data []byte, between ...io.Reader) *body {
	b := newBody(data)
	half := len(data) / 2
	b.r = io.MultiReader(append(append([]io.Reader{bytes.NewReader(data[:half])}, between...), bytes.NewReader(data[half:]))...)
	b.size = -1
	return b
}

func TestStalledBodiesWithoutLengthHoldTheBudgetAtMost(t *testing.T) {
	longtest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		meter := &writeMeter{}
		f := newFixture(t, func(c *cluster.Config) {
			meter.Chunks = c.Chunks
			c.Chunks, c.ChunkSize, c.HoldBudget = meter, unsizedChunk, unsizedBudget
		})
		const stalled = 40
		content := noise(1, 2*unsizedChunk-600_000) // stalls shortly before the first chunk is full
		stall := make(gate)
		resume := sync.OnceFunc(func() { close(stall) })
		defer resume()
		ended := make(chan error, stalled)
		for i := range stalled {
			go func() {
				_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: string(rune('A' + i))}, unsizedBody(content, stall))
				ended <- err
			}()
		}
		synctest.Wait()
		held := int64(stalled*len(content)/2) - meter.written.Load()
		require.LessOrEqual(t, held, int64(unsizedBudget+stalled*cluster.SmallFrame))
		require.LessOrEqual(t, f.HoldMemory(), int64(unsizedBudget))

		other := noise(2, 3*unsizedChunk)
		f.put("sized", other)
		f.same("sized", other)
		_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "unsized"}, unsizedBody(other))
		require.NoError(t, err)
		f.same("unsized", other)

		resume()
		for range stalled {
			require.NoError(t, <-ended)
		}
		for i := range stalled {
			f.same(string(rune('A'+i)), content)
		}
		require.Zero(t, f.HoldMemory())
		require.Zero(t, f.mem.Open())
	})
}

// TestBodiesNeedFewChunks stores bodies while the budget is exhausted.
func TestBodiesNeedFewChunks(t *testing.T) {
	longtest.Skip(t)
	const frame = chain.MaxFrame
	for _, size := range []int{1001, frame - 1, frame, frame + 1, 2 * frame, 2*frame + 1, unsizedChunk, 20*unsizedChunk + 5} {
		f := newFixture(t, func(c *cluster.Config) { c.ChunkSize, c.HoldBudget = unsizedChunk, 1 })
		content := noise(3, size)
		f.put("sized", content)
		f.same("sized", content)
		require.LessOrEqual(t, len(f.mem.ChunkIDs()), size/unsizedChunk+4, "%d bytes", size)
		require.EqualValues(t, size, f.mem.Written())

		f = newFixture(t, func(c *cluster.Config) { c.ChunkSize, c.HoldBudget = unsizedChunk, 1 })
		_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k"}, unsizedBody(content))
		require.NoError(t, err)
		f.same("k", content)
		require.LessOrEqual(t, len(f.mem.ChunkIDs()), size/unsizedChunk+6, "%d bytes", size)
		require.LessOrEqual(t, f.mem.Written(), int64(2*size), "%d bytes", size)

		_, err = f.Copy(ctx, objects.Copy{SourceBucket: "b", SourceKey: "k", Bucket: "b", Key: "copy"})
		require.NoError(t, err)
		f.same("copy", content)
	}
}

// TestAnUploadReservesAtMostTwiceWhatArrived cuts bodies off. An open chunk has its whole size
// reserved on every replica.
func TestAnUploadReservesAtMostTwiceWhatArrived(t *testing.T) {
	longtest.Skip(t)
	const frame = chain.MaxFrame
	for _, budget := range []int64{1, unsizedBudget} {
		for _, arrived := range []int{1, frame - 1, frame, 3 * frame, unsizedChunk, unsizedChunk + frame, 3*unsizedChunk + 1} {
			f := newFixture(t, func(c *cluster.Config) { c.ChunkSize, c.HoldBudget = unsizedChunk, budget })
			var reserved atomic.Int64
			f.mem.SetFault(func(s clustertest.Step, _ chain.ChainID, h data.Header) (error, bool) {
				if s == clustertest.StepCreate {
					reserved.Add(int64(h.Size))
				}
				return nil, false
			})
			b := newBody(noise(4, 4*unsizedChunk))
			b.r, b.cut = bytes.NewReader(b.data[:arrived]), errors.New("the client is too slow")
			_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k"}, b)
			require.ErrorIs(t, err, b.cut)
			require.LessOrEqual(t, reserved.Load(), int64(max(2*arrived, 512<<10)), "%d bytes arrived, budget %d", arrived, budget)
			require.Zero(t, f.HoldMemory())
		}
	}
}

// The status of a disk that such uploads had filled advised deleting objects, and did not mention them.
func TestUploadsInProgressAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		content := noise(1, 500_000)
		stalled, stall := newBody(content), make(gate)
		stalled.r = io.MultiReader(bytes.NewReader(content[:210_000]), stall)
		ended := make(chan error, 1)
		go func() {
			_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "stalled"}, stalled)
			ended <- err
		}()
		f.put("finished", content)
		synctest.Wait()
		require.EqualValues(t, 200_000, f.InflightBytes(), "two chunks")
		close(stall)
		require.Error(t, <-ended)
		require.Zero(t, f.InflightBytes())
	})
}

// Slow clients must not fill the budget with the frames that they are sending, or fast ones would get small
// frames and no retries.
func TestSlowClientsHoldOnlySmallFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, func(c *cluster.Config) { c.ChunkSize, c.HoldBudget = unsizedChunk, unsizedBudget })
		content := noise(1, unsizedChunk)
		slow, stall := newBody(content), make(gate)
		slow.r = io.MultiReader(pacedReader{bytes.NewReader(content[:100_000])}, stall)
		ended := make(chan error, 1)
		go func() {
			_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "slow"}, slow)
			ended <- err
		}()
		time.Sleep(time.Minute)
		require.EqualValues(t, cluster.SmallFrame, f.HoldMemory(), "only the frame that is complete")
		close(stall)
		require.Error(t, <-ended)
		require.Zero(t, f.HoldMemory())
	})
}

// pacedReader returns 1,000 bytes every 100 ms.
type pacedReader struct{ r io.Reader }

func (p pacedReader) Read(b []byte) (int, error) {
	time.Sleep(100 * time.Millisecond)
	return p.r.Read(b[:min(len(b), 1000)])
}
