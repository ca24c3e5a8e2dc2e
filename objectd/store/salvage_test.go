package store

import (
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/vfs"
)

// beginWithoutCompaction returns a store with two replicas that copies records only for a repair.
func beginWithoutCompaction(t *testing.T) (*vfs.Mem, *Store) {
	mem := vfs.NewMem()
	cfg := testConfig(mem)
	cfg.forwardFrom = 1000
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, appendAll(s, created(), mark(1)))
	// The first round after a write adds images. In the background, it would do so after an arbitrary entry.
	require.NoError(t, s.maintenance.round(duty{}))
	return mem, s
}

// openApplied opens a store and applies the pending entries of ix, if it has that replica.
func openApplied(t *testing.T, mem *vfs.Mem) (*Store, map[Key]Recovered) {
	s, found := open(t, mem), map[Key]Recovered{}
	for _, r := range s.Replicas() {
		found[r.Key] = r
	}
	for _, e := range found[ix].Entries {
		require.NoError(t, applyOne(s, ix, e, after(e), mustRows(t, e)))
	}
	return s, found
}

// storeWithGaps returns a disk whose store has lost its rows, the seal of chunk 101, the content of chunk 102, and entry 4.
func storeWithGaps(t *testing.T) *vfs.Mem {
	mem, s := beginWithoutCompaction(t)
	commit(t, s, ix, entryOf(1, putRow("deleted", "1"), nil))
	require.NoError(t, s.maintenance.round(duty{images: true}))
	for n := 100; n < 104; n++ {
		require.NoError(t, writeChunk(s, dt, n, 1000))
	}
	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(100)})))
	commit(t, s, ix, entryOf(2, tablet.Rows{Deletes: [][]byte{[]byte("deleted")}}, nil))
	commit(t, s, ix, entryOf(3, putRow("kept", "3"), nil))
	commit(t, s, ix, entryOf(4, putRow("lost", "victim"), nil))
	commit(t, s, ix, entryOf(5, bodyRow("late"), chunkBytes(5, 1000)))
	at := s.chunkExtent(t, dt, chunkID(102))
	require.NoError(t, s.Close())
	damagePayload(t, mem, []byte("key101"))
	damagePayload(t, mem, []byte("victim"))
	zeroBytes(t, mem, "d/"+segmentFile(at.FileNum), at.Off, 100)
	require.NoError(t, mem.RemoveAll("d/rows"))
	return mem.CrashClone(100, 1)
}

func requireSalvaged(t *testing.T, mem *vfs.Mem) {
	s, found := openApplied(t, mem)
	require.True(t, found[ix].Salvaged && found[dt].Salvaged)
	require.Equal(t, "state 1", string(found[ix].State))
	require.Equal(t, []string{"kept", "late"}, slices.Sorted(maps.Keys(readRows(t, s, ix))))
	late, _ := s.FindPayload(ix.Chain, []byte("late"))
	require.Equal(t, chunkBytes(5, 1000), late)
	require.Equal(t, 1, s.Stats().Chunks)
	requireChunk(t, s, 103, 1000)
	require.NoError(t, s.Close())
}

func TestSalvageKeepsWhatVerifies(t *testing.T) {
	mem := storeWithGaps(t)
	trace := vfs.NewTrace(mem, vfs.OpMutating)
	checked, err := Check(testConfig(trace))
	require.NoError(t, err)
	require.Len(t, checked.Findings, 4, "the rows, two gaps and a chunk")
	_, err = Rebuild(testConfig(trace), RebuildOptions{})
	require.ErrorIs(t, err, ErrNeedsSalvage)
	require.Empty(t, trace.Take())

	report, err := Rebuild(testConfig(mem), keepAll)
	require.NoError(t, err)
	require.Equal(t, checked.Findings, report.Findings)
	require.Equal(t, []SalvagedReplica{
		{Chain: 1, Incarnation: 1, CanStart: true, MayLackRows: true, Seq: 5}, {Chain: 2, Incarnation: 1, CanStart: true, Chunks: 1},
	}, report.Replicas)
	requireNoFindings(t, mem)
	requireSalvaged(t, mem)
	require.NoError(t, mem.RemoveAll("d/rows"))
	requireSalvaged(t, mem)
}

// rebuildWithCrashes rebuilds a store, and returns one crash image per sync.
func rebuildWithCrashes(t *testing.T, mem *vfs.Mem) (crashes []*vfs.Mem) {
	var mu sync.Mutex
	_, err := salvageWith(OmitUncertain, &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind&vfs.OpSyncs != 0 {
			crashes = append(crashes, mem.CrashClone(len(crashes)%3*50, uint64(len(crashes))))
		}
		return nil
	}})
	require.NoError(t, err)
	return crashes
}

func TestSalvageSurvivesCrashes(t *testing.T) {
	longtest.Skip(t)
	for i, crashed := range rebuildWithCrashes(t, storeWithGaps(t)) {
		_, err := Rebuild(testConfig(crashed), keepAll)
		require.NoError(t, err, i)
		requireSalvaged(t, crashed)
	}
}

func TestSalvagedStateCannotBeDecoded(t *testing.T) {
	_, err := index.UnmarshalState([]byte(salvagedPrefix))
	require.Error(t, err)
	_, err = data.UnmarshalState([]byte(salvagedPrefix))
	require.Error(t, err)
}

func TestRebuildRestoresIdentityAndRowsWithoutLoss(t *testing.T) {
	mem, s := beginWithoutCompaction(t)
	commit(t, s, ix, entryOf(1, putRow("a", "1"), nil))
	_, err := Check(testConfig(mem))
	require.ErrorIs(t, err, ErrLocked)
	require.NoError(t, s.Close())
	trace := vfs.NewTrace(mem, vfs.OpMutating)
	_, err = Check(testConfig(trace))
	require.NoError(t, err)
	require.Empty(t, trace.Take())

	zeroBytes(t, mem, "d/STORE", 0, 4)
	damageRows(t, mem, rowDamages()["cut short"])
	cfg := testConfig(mem)
	cfg.StoreID[0]++
	_, err = Rebuild(cfg, keepAll)
	require.ErrorIs(t, err, ErrIdentity)
	cfg.StoreID = chain.StoreID{}
	_, err = Rebuild(cfg, RebuildOptions{})
	require.NoError(t, err)
	s, found := openApplied(t, mem)
	require.False(t, found[ix].Salvaged)
	require.Equal(t, map[string]string{"a": "1"}, readRows(t, s, ix))
	require.NoError(t, s.Close())
}
