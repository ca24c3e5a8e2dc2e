package store

import (
	"testing"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

func TestContentsFollowEveryRecord(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, fs)
	check := func(chunks, bytes int64) {
		t.Helper()
		got := s.Contents()[dt]
		require.Equal(t, [2]int64{chunks, bytes}, [2]int64{got.Chunks, got.Bytes})
	}
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, s.Maintain())
	for n := 1; n <= 4; n++ {
		require.NoError(t, writeChunk(s, dt, n, n*10_000))
	}
	h := data.Header{ID: chunkID(5), Key: "clone", Size: 7000}
	require.NoError(t, wait(func(done func(error)) { require.NoError(t, s.Clone(dt, h, chunkID(1), 0, done)) }))
	check(5, 107_000)
	require.InDelta(t, 100_000, s.Contents()[dt].Size, 2000)
	require.InDelta(t, 100_000, s.ChainSizes()[dt.Chain], 2000, "new chunks count before the next scan")

	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(2), chunkID(2), chunkID(9)})))
	check(4, 87_000)
	require.NoError(t, wait(func(done func(error)) { s.Quarantine(dt, []chain.ChunkID{chunkID(3), chunkID(9)}, "test", done) }))
	check(3, 57_000)

	s.damage.Chunks.Note(dt, chunkID(4), "test")
	require.EqualValues(t, 1, s.Contents()[dt].Damaged)
	require.NoError(t, writeChunk(s, dt, 4, 40_000))
	check(3, 57_000)

	require.NoError(t, s.Close())
	s = open(t, fs)
	check(3, 57_000)
	require.NoError(t, s.Close())
}
