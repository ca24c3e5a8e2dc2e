package openchunk

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/data"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// newWriter returns a writer, and a channel with the calls to its disk that match.
func newWriter(t *testing.T, match func(vfs.Op) bool) (*Writer, chan vfs.Op) {
	ops := make(chan vfs.Op, 100)
	disk := &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if match(op) {
			ops <- op
		}
		return nil
	}}
	require.NoError(t, disk.MkdirAll("seg"))
	failure := storeerr.NewFailure("seg", func(err *storeerr.Error) { t.Error(err) })
	segs, err := segment.Open(segment.Config{FS: disk, Path: "seg", Size: 16 << 20, MaxOpen: 8, Floor: func() uint64 { return 1 }, Failure: failure})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, segs.Close()) })
	return NewWriter(space.New(space.Config{Segments: segs, Wake: func() {}, Failure: failure}), failure, nil), ops
}

// write reserves a chunk, and writes its first n bytes.
func write(t *testing.T, w *Writer, size, n uint32, isDirect bool) {
	c, err := w.Reserve(storeerr.Key{}, data.Header{Size: size}, isDirect)
	for off := uint32(0); off < n && err == nil; off += vfs.BlockSize {
		_, err = c.Write(off, make([]byte, vfs.BlockSize), func() {})
	}
	require.NoError(t, err)
}

// The chunks of 64 uploads reached the disk only when they were sealed, all at once. Other clients'
// uploads waited for seconds.
func TestLongChunksAreWrittenBackBeforeTheirSeal(t *testing.T) {
	w, started := newWriter(t, func(op vfs.Op) bool { return op.Kind == vfs.OpWriteBack })
	write(t, w, writeBackSize, writeBackSize, false)
	require.Empty(t, started, "the seal follows immediately")
	write(t, w, 3*writeBackSize, 3*writeBackSize, false)
	require.Len(t, started, 2)
	first, second := <-started, <-started
	require.Equal(t, first.Off+first.N, second.Off)
	require.GreaterOrEqual(t, first.N+second.N, int64(2*writeBackSize))
}

func TestAStalledChunkIsWrittenAfterTheBatchDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, writes := newWriter(t, func(op vfs.Op) bool { return op.Direct })
		write(t, w, 200_000, 2*vfs.BlockSize, true)
		synctest.Wait()
		require.Empty(t, writes)
		time.Sleep(MaxBatchDelay)
		synctest.Wait()
		require.Len(t, writes, 1)
		require.Empty(t, w.queued)
	})
}
