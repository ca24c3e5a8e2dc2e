package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

func requireNoFindings(t *testing.T, mem *vfs.Mem) {
	t.Helper()
	report, err := Check(testConfig(mem))
	require.NoError(t, err)
	require.Empty(t, report.Findings)
}

func finishRepair(t *testing.T, s *Store) {
	for i := 0; s.IsRepairingLog(); i++ {
		require.Less(t, i, 50)
		s.maintenance.mu.Lock()
		s.maintenance.copiedAt = time.Time{} // a background round may have met pending entries, which delays the next copy
		s.maintenance.mu.Unlock()
		require.NoError(t, s.Maintain())
	}
}

func TestRepairSegment(t *testing.T) {
	for _, isActive := range []bool{true, false} {
		mem, s := beginWithoutCompaction(t)
		commit(t, s, ix, entryOf(1, putRow("a", "1"), nil))
		commit(t, s, ix, entryOf(2, bodyRow("b"), chunkBytes(2, 1000)))
		require.NoError(t, writeChunk(s, dt, 1, 1000))
		if !isActive {
			fill(t, s)
		}
		want := readRows(t, s, ix)
		for kind, n := range map[segment.Kind]int64{segment.Chunk: 2, segment.Record: 5} {
			g := s.segs.ByKind(kind)[0]
			zeroBytes(t, mem, "d/"+segmentFile(g.FileNum), 0, n*vfs.BlockSize)
			require.NoError(t, s.RepairSegment(g.FileNum, g.UseNum, kind == segment.Record))
		}
		finishRepair(t, s)
		require.NoError(t, s.Close())
		requireNoFindings(t, mem)
		got, _ := rebuiltRows(t, mem)
		require.Equal(t, want, got)
	}
}

func TestOpenSkipsDamageThatTheRowsReflect(t *testing.T) {
	mem, s := beginWithoutCompaction(t)
	commit(t, s, ix, entryOf(1, putRow("a", "victim"), nil))
	commit(t, s, ix, entryOf(2, putRow("b", "2"), nil))
	require.NoError(t, s.Close())
	damagePayload(t, mem, []byte("victim"))
	s = open(t, mem)
	require.True(t, s.HadDamage())
	require.False(t, s.Replicas()[0].Salvaged)
	finishRepair(t, s)
	require.NoError(t, s.Close())
	got, _ := rebuiltRows(t, mem)
	require.Equal(t, map[string]string{"a": "victim", "b": "2"}, got)
}
