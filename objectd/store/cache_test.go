package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/objectd/vfs"
)

// Regression: Pebble reserves its memtables in the block cache. Those of three stores took all of it, so every query
// read its blocks from the files again.
func TestMemtablesLeaveRoomInTheCache(t *testing.T) {
	cfg := testConfig(vfs.NewMem())
	cfg.MemTableBytes, cfg.Cache = 0, NewCache(CacheBytes(1, 100<<10))
	defer cfg.Cache.Close()
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created()))
	key := []byte("key")
	commit(t, s, ix, entryOf(1, tablet.Rows{Puts: []tablet.Put{{Key: key, Value: key}}}, nil))
	require.NoError(t, s.rows.Flush())
	hitsAfterRead := func() int64 {
		r, err := s.Reader(ix)
		require.NoError(t, err)
		_, ok, err := r.Get(key)
		require.NoError(t, err)
		require.True(t, ok)
		require.NoError(t, r.Close())
		return s.rows.Metrics().BlockCache.Hits
	}
	first := hitsAfterRead()
	// A compaction after the flush may replace the file between two reads.
	for deadline := time.Now().Add(time.Minute); hitsAfterRead() == first; {
		require.True(t, time.Now().Before(deadline), "no read finds its blocks in the cache")
	}
	require.NoError(t, s.Close())
}
