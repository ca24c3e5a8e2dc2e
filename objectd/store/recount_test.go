package store

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/counts"
	"catena/objectd/vfs"
)

func TestRecount(t *testing.T) {
	s := open(t, vfs.NewMem())
	recount := func() []string {
		wrong, err := s.Recount(t.Context())
		require.NoError(t, err)
		return wrong
	}
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	s.damage.Chunks.Note(dt, chunkID(1), "bad block")
	require.NoError(t, writeChunk(s, dt, 1, 1000)) // quarantines the first copy
	var writes sync.WaitGroup
	done := func(err error) { assert.NoError(t, err); writes.Done() }
	for i := 10; i < 60; i++ {
		writes.Add(2)
		require.NoError(t, s.Clone(dt, data.Header{ID: chunkID(i), Size: 1000}, chunkID(1), 0, done))
		s.Append(done, Remove(dt, []chain.ChunkID{chunkID(i - 3)}))
		require.Empty(t, recount())
	}
	writes.Wait()

	c, err := s.rows.chunkAt(chunkRowKey(dt, chunkID(1)))
	require.NoError(t, err)
	s.space.Ref(c.extent)
	require.Empty(t, recount(), "a clone in progress")
	s.space.SealClone(c.extent)
	s.replicas.get(dt).addToTally(counts.Tally{Bytes: 1})
	wrong := recount()
	require.Len(t, wrong, 2)
	require.Contains(t, wrong[0], "by +1 in total")
	require.Contains(t, wrong[1], "with 4001 bytes")
	require.NoError(t, s.Close())
}
