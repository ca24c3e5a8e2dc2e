package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/objectd/store/internal/rows"
	"catena/objectd/vfs"
)

// Regression: each listing of a prefix whose keys were deleted stepped over all of them again.
func TestAScanOverDeletedRowsRemovesThem(t *testing.T) {
	for _, flushed := range []bool{false, true} {
		cfg := testConfig(vfs.NewMem())
		cfg.MemTableBytes = 16 << 20
		s, err := Open(cfg)
		require.NoError(t, err)
		require.NoError(t, appendAll(s, created()))
		const batches = 100
		for i := range 2 * batches {
			var change tablet.Rows
			for k := range 100 {
				key := fmt.Appendf(nil, "key %d %d", i%batches, k)
				if i < batches {
					change.Puts = append(change.Puts, tablet.Put{Key: key, Value: key})
				} else {
					change.Deletes = append(change.Deletes, key)
				}
			}
			commit(t, s, ix, entryOf(uint64(i+1), change, nil))
			if flushed && i == batches-1 {
				require.NoError(t, s.rows.Flush())
			}
		}
		cluttered := func() bool {
			it, err := s.rows.NewIter(&pebble.IterOptions{LowerBound: replicaKey(ix, subRows), UpperBound: replicaKey(ix, subRows+1)})
			require.NoError(t, err)
			defer it.Close()
			require.False(t, it.First())
			return rows.HasManyTombstones(it)
		}
		require.True(t, cluttered())
		require.Eventually(t, func() bool { return len(readRows(t, s, ix)) == 0 && !cluttered() }, time.Minute, 10*time.Millisecond)
		require.NoError(t, s.Close())
	}
}
