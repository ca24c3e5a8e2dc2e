package store

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/openchunk"
	"catena/objectd/vfs"
)

// openDirect opens a store with a data replica, which writes chunks from 10,000 bytes on directly.
func openDirect(t *testing.T, fs vfs.FS, dir string) *Store {
	cfg := testConfig(fs)
	cfg.Dir, cfg.SegmentSize, cfg.minDirect = dir, 8<<20, 10_000
	s, err := Open(cfg)
	require.NoError(t, err)
	if len(s.Replicas()) == 0 {
		require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	}
	return s
}

// writeFrames writes b to a reserved chunk, in frames of the sizes that next returns. It destroys each released frame.
func writeFrames(t *testing.T, s *Store, id chain.ChunkID, b []byte, next func() int) (sums data.Sums) {
	for off := 0; off < len(b); {
		n := min(next(), len(b)-off)
		var err error
		frame := slices.Clone(b[off : off+n])
		sums, err = s.WriteFrame(dt, id, uint32(off), frame, func() { clear(frame) })
		require.NoError(t, err)
		off += n
	}
	return sums
}

// slowFrames returns the frame sizes of a client that is too slow for batches.
func slowFrames(size int) func() int {
	return func() int {
		time.Sleep(2 * openchunk.MaxBatchDelay)
		return size
	}
}

func requireChunk(t *testing.T, s *Store, n, size int) {
	t.Helper()
	b, err := readChunk(s, dt, chunkID(n), 0, uint32(size))
	require.NoError(t, err)
	require.True(t, string(chunkBytes(n, size)) == string(b), "content of chunk %d", n)
}

// slowDirect is a disk whose direct writes wait for a token.
type slowDirect struct {
	vfs.Hook
	tokens chan struct{}
	writes atomic.Int32
}

func newSlowDirect(fs vfs.FS) *slowDirect {
	d := &slowDirect{tokens: make(chan struct{})}
	d.Hook = vfs.Hook{FS: fs, Before: func(op vfs.Op) error {
		if op.Direct {
			d.writes.Add(1)
			<-d.tokens
		}
		return nil
	}}
	return d
}

func TestDirectWritesAcceptFramesOfAnySize(t *testing.T) {
	for dir, fs := range map[string]vfs.FS{"d": vfs.NewMem(), t.TempDir() + "/d": vfs.NewOS()} {
		disk := newSlowDirect(fs)
		close(disk.tokens)
		s, rnd := openDirect(t, disk, dir), rand.New(rand.NewPCG(1, 2))
		sizes := []int{10_000, 3 * vfs.BlockSize, 3*vfs.BlockSize + 1, 700_001, 5 << 20}
		for n, size := range sizes {
			h := headerOf(n, size)
			require.NoError(t, s.Reserve(dt, h))
			sums := writeFrames(t, s, h.ID, chunkBytes(n, size), func() int { return 1 + rnd.IntN(1<<rnd.IntN(19)) })
			require.NoError(t, wait(func(done func(error)) { s.Seal(dt, h, sums, done) }))
		}
		for n, size := range sizes {
			requireChunk(t, s, n, size)
		}
		require.GreaterOrEqual(t, int(disk.writes.Load()), len(sizes))
		require.NoError(t, s.Close())
	}
}

func TestASealWaitsForTheDirectWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		disk := newSlowDirect(mem)
		s, h := openDirect(t, disk, "d"), headerOf(1, 200_000)
		require.NoError(t, s.Reserve(dt, h))
		sums := writeFrames(t, s, h.ID, chunkBytes(1, 200_000), slowFrames(10_000))
		sealed := make(chan error, 1)
		s.Seal(dt, h, sums, func(err error) { sealed <- err })
		for range 2 {
			synctest.Wait()
			require.Empty(t, sealed)
			disk.tokens <- struct{}{}
		}
		require.NoError(t, <-sealed)
		require.EqualValues(t, 2, disk.writes.Load(), "the frames that arrive during a write form the next one")

		after := openDirect(t, mem.CrashClone(0, 1), "d")
		requireChunk(t, after, 1, 200_000)
		require.NoError(t, after.Close())
		require.NoError(t, s.Close())
	})
}

// openFastDirect is openDirect with a disk that only counts its direct writes.
func openFastDirect(t *testing.T) (*Store, *atomic.Int32) {
	disk := newSlowDirect(vfs.NewMem())
	close(disk.tokens)
	return openDirect(t, disk, "d"), &disk.writes
}

// beginChunk reserves a chunk, and writes some of its frames.
func beginChunk(t *testing.T, s *Store, n, frames int) {
	require.NoError(t, s.Reserve(dt, headerOf(n, 200_000)))
	writeFrames(t, s, chunkID(n), chunkBytes(n, frames*vfs.BlockSize), func() int { synctest.Wait(); return vfs.BlockSize })
	synctest.Wait()
}

// Regression: a store wrote each frame from the network separately, at six times the CPU time of a single process.
func TestFramesThatArriveOneByOneShareAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 2*openchunk.BatchBytes + 300_000
		s, writes := openFastDirect(t)
		h, began := headerOf(1, size), time.Now()
		require.NoError(t, s.Reserve(dt, h))
		sums := writeFrames(t, s, h.ID, chunkBytes(1, size), func() int { synctest.Wait(); return chain.MaxFrame })
		require.NoError(t, wait(func(done func(error)) { s.Seal(dt, h, sums, done) }))
		require.EqualValues(t, 3, writes.Load())
		require.Zero(t, time.Since(began), "the last frame waits for no others")
		requireChunk(t, s, 1, size)
		require.NoError(t, s.Close())
	})
}

func TestRequestFlushWritesWithoutDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, writes := openFastDirect(t)
		beginChunk(t, s, 1, 1)
		s.RequestFlush(dt, chunkID(2))
		synctest.Wait()
		require.Zero(t, writes.Load())
		s.RequestFlush(dt, chunkID(1))
		synctest.Wait()
		require.EqualValues(t, 1, writes.Load())
		require.NoError(t, s.Close())
	})
}

func TestStalledChunksDoNotBlockWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := openFastDirect(t)
		began := time.Now()
		for n := range openchunk.MaxQueuedFrames {
			beginChunk(t, s, n, 2)
		}
		require.NoError(t, writeChunk(s, dt, openchunk.MaxQueuedFrames, 200_000))
		for n := range openchunk.MaxQueuedFrames - 1 {
			s.Release(dt, chunkID(n))
		}
		synctest.Wait()
		require.EqualValues(t, 200_000, s.Stats().ReservedBytes)
		beginChunk(t, s, openchunk.MaxQueuedFrames+1, 1)
		require.NoError(t, s.Close())
		require.Zero(t, time.Since(began))
	})
}

// Regression: while stalled chunks held half of the queue, each frame of another chunk was written separately.
func TestStalledChunksDoNotPreventBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, writes := openFastDirect(t)
		for n := range openchunk.MaxQueuedFrames / 2 {
			beginChunk(t, s, n, 1)
		}
		const frames = 10
		beginChunk(t, s, openchunk.MaxQueuedFrames, frames)
		require.EqualValues(t, frames, writes.Load(), "each frame evicts a stalled chunk")
		time.Sleep(openchunk.MaxBatchDelay)
		synctest.Wait()
		require.EqualValues(t, openchunk.MaxQueuedFrames/2+1, writes.Load(), "one write for each chunk")
		require.NoError(t, s.Close())
	})
}

// A late write of a released chunk must not overwrite the next one.
func TestSpaceIsReleasedOnlyAfterItsDirectWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newSlowDirect(vfs.NewMem())
		s, h := openDirect(t, disk, "d"), headerOf(1, 200_000)
		require.NoError(t, s.Reserve(dt, h))
		writeFrames(t, s, h.ID, chunkBytes(1, 100_000), slowFrames(50_000))
		s.Release(dt, h.ID)
		require.EqualValues(t, 200_000, s.Stats().ReservedBytes)
		require.NoError(t, writeChunk(s, dt, 2, 5000))
		close(disk.tokens)
		synctest.Wait()
		require.Zero(t, s.Stats().ReservedBytes)
		require.EqualValues(t, 1, disk.writes.Load(), "queued frames are dropped")
		requireChunk(t, s, 2, 5000)
		require.NoError(t, s.Close())
	})
}

func TestASlowDiskLimitsTheQueuedFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newSlowDirect(vfs.NewMem())
		s, h := openDirect(t, disk, "d"), headerOf(1, 200*vfs.BlockSize)
		require.NoError(t, s.Reserve(dt, h))
		var begun atomic.Int32
		go writeFrames(t, s, h.ID, chunkBytes(1, int(h.Size)), func() int { begun.Add(1); return vfs.BlockSize })
		synctest.Wait()
		require.EqualValues(t, openchunk.MaxQueuedFrames+1, begun.Load())
		close(disk.tokens)
		synctest.Wait()
		require.EqualValues(t, 200, begun.Load())
		require.NoError(t, s.Close())
	})
}

func TestAFailedDirectWriteFailsTheSeal(t *testing.T) {
	disk := vfs.NewFault(vfs.NewMem())
	s := openDirect(t, disk, "d")
	disk.Fail(vfs.OpWrite, func(op vfs.Op) bool { return op.Direct }, 0, false, vfs.ErrIO)
	require.ErrorIs(t, writeChunk(s, dt, 1, 50_000), ErrFailed)
	require.ErrorIs(t, s.Close(), vfs.ErrIO)
}

// Regression: Close waited for a direct write that hung, even after the store had failed.
func TestAFailureEndsTheWaitForADirectWrite(t *testing.T) {
	disk := newSlowDirect(vfs.NewMem())
	defer close(disk.tokens)
	s, h := openDirect(t, disk, "d"), headerOf(1, 200_000)
	require.NoError(t, s.Reserve(dt, h))
	writeFrames(t, s, h.ID, chunkBytes(1, 200_000), func() int { return 200_000 })
	for disk.writes.Load() == 0 {
		runtime.Gosched()
	}
	closed := make(chan error)
	go func() { closed <- s.Close() }()
	<-s.tasks.quit
	s.tasks.running.Wait() // Close waits for the write next
	for range 100 {
		runtime.Gosched()
	}
	require.Error(t, s.Fail(vfs.ErrIO))
	require.ErrorIs(t, <-closed, ErrFailed)
}

func TestDirectAndBufferedWritesDoNotShareASegment(t *testing.T) {
	s := openDirect(t, vfs.NewMem(), "d")
	segmentOf := func(n, size int) uint32 {
		require.NoError(t, s.Reserve(dt, headerOf(n, size)))
		return s.replicas.get(dt).open[chunkID(n)].Extent.FileNum
	}
	direct, buffered := segmentOf(1, 50_000), segmentOf(2, 5000)
	require.NotEqual(t, direct, buffered)
	require.Equal(t, direct, segmentOf(3, 50_000))
	require.Equal(t, buffered, segmentOf(4, 5000))
	require.NoError(t, s.Close())
}

// A disk with little space must not keep the rest of a direct segment unused.
func TestBufferedWritesTakeOverAnIdleDirectSegment(t *testing.T) {
	s := openDirect(t, vfs.NewMem(), "d")
	require.NoError(t, writeChunk(s, dt, 1, 50_000))
	require.NoError(t, writeChunk(s, dt, 2, 5000))
	require.Equal(t, 1, s.Stats().ChunkSegments)
	require.NoError(t, writeChunk(s, dt, 3, 50_000))
	require.Equal(t, 2, s.Stats().ChunkSegments)
	require.NoError(t, s.Close())
}

// Regression: a segment of 64 MiB had room for its header and only seven chunks of 8 MiB.
func TestLargeChunksFillADefaultSegment(t *testing.T) {
	cfg := testConfig(vfs.NewOS())
	cfg.Dir, cfg.SegmentSize = t.TempDir()+"/d", 0
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	for n := range 8 {
		require.NoError(t, s.Reserve(dt, headerOf(n, chain.MaxChunk)))
	}
	require.Equal(t, 1, s.Stats().ChunkSegments)
	require.NoError(t, s.Close())
}
