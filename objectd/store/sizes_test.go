package store

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/bubbletest"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// The masters move a replica only to a store that has room for it.
func TestChainSizes(t *testing.T) {
	s := open(t, vfs.NewMem())
	size := func(k Key) int64 {
		t.Helper()
		require.NoError(t, s.Maintain())
		return s.ChainSizes()[k.Chain]
	}
	require.NoError(t, appendAll(s, CreateReplica(ix, chain.KindIndex), CreateReplica(dt, chain.KindData)))
	require.Zero(t, size(ix)+size(dt))

	commit(t, s, ix, entryOf(1, bodyRow("a"), chunkBytes(1, 50_000)))
	commit(t, s, ix, entryOf(2, bodyRow("b"), chunkBytes(2, 20_000)))
	require.InDelta(t, 70_000, size(ix), 500)
	commit(t, s, ix, entryOf(3, bodyRow("a"), chunkBytes(3, 10_000)))
	require.InDelta(t, 30_000, size(ix), 500, "an overwritten row no longer counts")

	require.NoError(t, writeChunk(s, dt, 1, 150_000))
	require.NoError(t, writeChunk(s, dt, 2, 100_000))
	h := data.Header{ID: chunkID(3), Key: "clone", Size: 150_000}
	require.NoError(t, wait(func(done func(error)) { require.NoError(t, s.Clone(dt, h, chunkID(1), 0, done)) }))
	require.InDelta(t, 250_000, size(dt), 1000, "a clone needs no space for its content")
	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(1), chunkID(2)})))
	require.InDelta(t, 150_000, size(dt), 1000, "the clone still needs the content")
	require.NoError(t, appendAll(s, DropReplica(ix, chain.KindIndex)))
	require.Nil(t, s.ChainSizes(), "its space is not free yet")
	free := s.free.last.Swap(&freeSpace{})
	require.NotEmpty(t, s.ChainSizes(), "a full disk may never have the space to measure again")
	s.free.last.Store(free)
	require.Zero(t, size(ix))
	require.NoError(t, s.Close())
}

// If a disk was lost soon after a start, the replicas had no sizes yet, and filled the other disks.
func TestSizesAreKnownSoonAfterTheStart(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, fs)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 150_000))
	require.NoError(t, s.Close())
	s = open(t, fs)
	require.Eventually(t, func() bool { return s.ChainSizes()[dt.Chain] > 0 }, time.Minute, time.Millisecond)
	require.NoError(t, s.Close())
}

// Regression: a store with a long log scanned all rows for their sizes, and then again for dead segments.
func TestStartScansTheRowsOnce(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := open(t, fs)
		require.NoError(t, appendAll(s, CreateReplica(ix, chain.KindIndex)))
		for seq := uint64(1); s.log.Written() < (scanFirst+2)*MinSegmentSize; seq++ {
			commit(t, s, ix, entryOf(seq, bodyRow(fmt.Sprint(seq)), chunkBytes(1, 50_000)))
		}
		require.NoError(t, s.Close())
		s = open(t, fs)
		defer s.Close()
		synctest.Wait()
		require.Positive(t, s.ChainSizes()[ix.Chain])
		require.EqualValues(t, 1, s.pins.retire(), "each scan begins a generation")
	})
}
