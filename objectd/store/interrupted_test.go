package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Regression: the space of an interrupted upload was not freed until its whole segment was dead.
func TestInterruptedWritesFreeTheirSpace(t *testing.T) {
	cfg := testConfig(vfs.NewOS())
	cfg.Dir, cfg.SegmentSize = t.TempDir()+"/d", 4<<20
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	const n = 12
	for i := range n { // a sealed chunk follows each interrupted one
		require.NoError(t, s.Reserve(dt, headerOf(1000+i, 1<<20)))
		_, err := s.WriteFrame(dt, chunkID(1000+i), 0, chunkBytes(i, 100_000), keepFrame)
		require.NoError(t, err)
		require.NoError(t, writeChunk(s, dt, i, 100_000))
	}
	before := s.Stats()
	require.EqualValues(t, n<<20, before.ReservedBytes)
	for i := range n {
		s.Release(dt, chunkID(1000+i))
	}
	s.chunks.Wait() // a chunk's writer releases its space
	require.Zero(t, s.Stats().ReservedBytes)
	require.NoError(t, s.Maintain())
	require.Less(t, s.Stats().Used, before.Used-(n-1)<<20, "the rows need some space")
	for i := range n {
		b, err := readChunk(s, dt, chunkID(i), 0, 100_000)
		require.NoError(t, err)
		require.Equal(t, chunkBytes(i, 100_000), b)
	}
	require.NoError(t, s.Close())
}

// Regression: if a process ended before it had punched the holes of removed or unsealed chunks, their space stayed in use
// until the whole segment was dead. After a hundred power cuts, 140 MB of objects took 1.1 GB.
func TestARestartFreesTheSpaceBetweenChunks(t *testing.T) {
	cfg := testConfig(vfs.NewOS())
	cfg.Dir, cfg.SegmentSize = t.TempDir()+"/d", 4<<20
	punching := false
	cfg.FS = &vfs.Hook{FS: cfg.FS, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpPunch && !punching {
			return vfs.ErrUnsupported
		}
		return nil
	}}
	cfg.minDirect = chain.MaxChunk // all chunks share segments
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	const n = 6
	for i := range n {
		if i%2 == 0 {
			require.NoError(t, s.Reserve(dt, headerOf(1000+i, 1<<20)))
		} else {
			require.NoError(t, writeChunk(s, dt, 1000+i, 1<<20))
			require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(1000 + i)})))
		}
		require.NoError(t, writeChunk(s, dt, i, 100_000))
	}
	require.NoError(t, s.Close())

	punching = true
	for range 2 {
		s, err = Open(cfg)
		require.NoError(t, err)
		require.NoError(t, s.Maintain())
		for i := range n {
			b, err := readChunk(s, dt, chunkID(i), 0, 100_000)
			require.NoError(t, err)
			require.Equal(t, chunkBytes(i, 100_000), b)
		}
		require.NoError(t, s.Close())
	}
	s, err = Open(cfg)
	require.NoError(t, err)
	require.False(t, s.space.CanReclaim(), "old holes are not punched again")
	for _, g := range s.segs.ByKind(segment.Chunk) {
		allocated, err := s.segs.AllocatedBytes(g)
		require.NoError(t, err)
		require.Less(t, allocated, int64(1<<20))
	}
	require.NoError(t, s.Close())
}
