package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/vfs"
)

// The chunks of 64 uploads reached the disk only when they were sealed, all at once. Other clients'
// uploads waited for seconds.
func TestLongChunksAreWrittenBackBeforeTheirSeal(t *testing.T) {
	var started []vfs.Op
	cfg := testConfig(&vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpWriteBack {
			started = append(started, op)
		}
		return nil
	}})
	cfg.SegmentSize, cfg.minDirect = 16<<20, chain.MaxChunk
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, writeBackSize))
	require.Empty(t, started, "the seal follows immediately")
	require.NoError(t, writeChunk(s, dt, 2, 3*writeBackSize))
	require.Len(t, started, 2)
	require.Equal(t, started[0].Off+started[0].N, started[1].Off)
	require.GreaterOrEqual(t, started[0].N+started[1].N, int64(2*writeBackSize))
	require.NoError(t, s.Close())
}
