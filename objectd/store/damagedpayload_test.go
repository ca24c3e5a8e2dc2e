package store

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// Regression: after one payload in the log was damaged, the rows could not be rebuilt, and the whole store was
// lost. Only the rows with a damaged payload may be unreadable, and no other replica may get it. Intact rows have
// short payloads, but a rebuild must not copy damaged ones.
func TestDamagedPayloadsCostOnlyTheirRows(t *testing.T) {
	payloads := map[string][]byte{"short": []byte("a short payload"), "long": bytes.Repeat([]byte("a long payload"), 100), "intact": []byte("unharmed")}
	mem, s := begin(t)
	for i, key := range []string{"short", "long", "intact"} {
		commit(t, s, ix, entryOf(uint64(i+1), bodyRow(key), payloads[key]))
	}
	require.NoError(t, s.maintenance.round(duty{images: true}))
	require.NoError(t, s.Close())
	damagePayload(t, mem, payloads["short"])
	damagePayload(t, mem, payloads["long"])
	for _, damaged := range [][]string{{"long"}, {"long", "short"}} {
		s = open(t, mem)
		for _, r := range s.Replicas() {
			require.NoError(t, r.Err)
			require.Empty(t, r.Entries)
			for _, e := range r.Retained {
				require.Equal(t, payloads["intact"], e.Payload)
			}
		}
		r, err := s.Reader(ix)
		require.NoError(t, err)
		for key, payload := range payloads {
			b, _, err := r.Payload([]byte(key))
			if slices.Contains(damaged, key) {
				require.ErrorIs(t, err, ErrDamaged, key)
				continue
			}
			require.NoError(t, err)
			require.Equal(t, payload, b)
		}
		require.NoError(t, r.Close())
		require.NoError(t, s.Close())
		require.NoError(t, vfs.WriteFile(mem, "d", damagedRowsFile, nil)) // the next start rebuilds the rows
	}
}

// A replica needs the payloads of its pending entries to continue. If one is damaged, the others of the store
// are not affected.
func TestReplicaWithADamagedPendingEntryIsLost(t *testing.T) {
	mem, s := begin(t)
	other := Key{Chain: ix.Chain + 100, Incarnation: 1}
	require.NoError(t, appendAll(s, CreateReplica(other, chain.KindIndex)))
	payload := []byte("the payload of a pending entry")
	require.NoError(t, appendAll(s, Entry(ix, entryOf(1, bodyRow("key"), payload))))
	require.NoError(t, appendAll(s, Entry(other, entryOf(1, bodyRow("key"), []byte("intact")))))
	require.NoError(t, s.Close())
	damagePayload(t, mem, payload)
	s = open(t, mem)
	for _, r := range s.Replicas() {
		if r.Key == ix {
			require.ErrorIs(t, r.Err, ErrDamaged)
		} else {
			require.NoError(t, r.Err)
		}
	}
	require.Positive(t, s.Stats().DamagedReads, "the disk may have more damage")
	require.NoError(t, s.Close())
}

// Regression: damage in the last write before a clean stop looked like an interrupted write, and the store did not open.
func TestDamageInTheLastWriteCostsOnlyItsRow(t *testing.T) {
	mem, s := begin(t)
	require.NoError(t, s.maintenance.round(duty{})) // no images follow the entry
	payload := chunkBytes(7, 1000)
	commit(t, s, ix, entryOf(1, bodyRow("k"), payload))
	require.NoError(t, s.Close())
	damagePayload(t, mem, payload)
	s = open(t, mem)
	require.NoError(t, s.Replicas()[0].Err)
	require.True(t, s.segReader.isRowDamaged(s.replicas.get(ix), []byte("k")))
	require.NoError(t, s.Close())
}

// The newest images determine which entries are pending after a rebuild. Few entries follow them, so damage to
// their payloads rarely costs a replica.
func TestImagesAreWrittenWhileEntriesAreApplied(t *testing.T) {
	mem, s := begin(t)
	require.NoError(t, s.maintenance.round(duty{})) // the next images would follow after ReplayBytes
	commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
	require.NoError(t, s.maintenance.round(duty{images: true}))
	require.NoError(t, vfs.WriteFile(mem, "d", damagedRowsFile, nil))
	_, f := rebuiltRows(t, mem)
	require.Empty(t, f.Entries)
	written := s.log.Written()
	require.NoError(t, s.maintenance.round(duty{images: true}))
	require.Equal(t, written, s.log.Written(), "an idle store writes none")
	require.NoError(t, s.Close())
}

// If both the log and the rows are damaged, the rows cannot be rebuilt. The store used to stay closed, although
// only some reads need the damaged part of the rows. Without the rows, it must stay closed.
func TestDamagedRowsAreUsedIfTheLogIsDamagedToo(t *testing.T) {
	mem, s := begin(t)
	commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
	fill(t, s) // the next start replays only later segments
	fill(t, s)
	require.NoError(t, s.Close())
	log, err := mem.OpenRW(vfs.Join("d", segDir, segment.Name(1)))
	require.NoError(t, err)
	_, err = log.WriteAt([]byte{0xff}, segment.HeaderBytes+wal.BatchHeaderSize)
	require.NoError(t, err)
	require.NoError(t, log.Close())
	require.NoError(t, vfs.WriteFile(mem, "d", damagedRowsFile, nil))
	for range 2 {
		fails := make(chan error, 1)
		cfg := testConfig(mem)
		cfg.OnFail = func(err error) { fails <- err }
		s, err = Open(cfg)
		require.NoError(t, err)
		require.Equal(t, "v", readRows(t, s, ix)["k"])
		copied := mem.CrashClone(100, 1)
		require.ErrorIs(t, s.Fail(pebble.ErrCorruption), ErrFailed)
		err = <-fails
		require.True(t, IsDamage(err))
		require.False(t, IsRebuilt(err), "a restart does not help")
		mem = copied
	}
	require.NoError(t, mem.RemoveAll(vfs.Join("d", rowsDir)))
	_, err = Open(testConfig(mem))
	require.ErrorIs(t, err, ErrDamaged)
}
