package store

import (
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/vfs"
)

// The rows are several times the size of the cache, and in the last level, like most rows of a full disk.
func TestANewChunkReadsNoRows(t *testing.T) {
	const old, added = 4000, 400
	var reads atomic.Int64
	cfg := testConfig(&vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".sst") {
			reads.Add(1)
		}
		return nil
	}})
	cfg.Cache = NewCache(2*cfg.MemTableBytes + 512<<10)
	defer cfg.Cache.Close()
	s, err := Open(cfg)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 100))
	random, name := rand.NewChaCha8([32]byte{}), make([]byte, 500)
	var cloning sync.WaitGroup
	for n := 2; n <= old; n++ {
		h := headerOf(n, 100)
		_, _ = random.Read(name)
		h.Key = hex.EncodeToString(name)
		cloning.Add(1)
		require.NoError(t, s.Clone(dt, h, chunkID(1), 0, func(error) { cloning.Done() }))
	}
	cloning.Wait()
	require.NoError(t, s.rows.Compact(t.Context(), []byte{0}, []byte{0xff}, false /* parallelize */))

	s.maintenance.mu.Lock() // The growth of the log would cause a scan.
	defer s.maintenance.mu.Unlock()
	for n := old + 1; n <= old+2*added; n++ {
		if n == old+added { // The tables are open now, and their filters cached.
			reads.Store(0)
		}
		has, err := s.HasChunk(dt, chunkID(n))
		require.NoError(t, err)
		require.False(t, has)
		require.NoError(t, writeChunk(s, dt, n, 100))
	}
	t.Logf("%d reads of tables for %d chunks", reads.Load(), added)
	require.Less(t, reads.Load(), int64(added/4))
	for n := 1; n <= old+added; n += 97 {
		require.ErrorIs(t, s.Reserve(dt, headerOf(n, 100)), ErrInvalid)
	}
}
