package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/segment"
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
func storeWithGaps(t *testing.T) *vfs.Mem { return storeWithGapsAndRound(t, duty{}) }

// storeWithGapsAndRound is like storeWithGaps. due selects the maintenance that follows entry 1.
func storeWithGapsAndRound(t *testing.T, due duty) *vfs.Mem {
	mem, s := beginWithoutCompaction(t)
	commit(t, s, ix, entryOf(1, putRow("deleted", "1"), nil))
	require.NoError(t, s.maintenance.round(due))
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
	zeroBytes(t, mem, "d/"+segmentFile(at.Slot), at.Off, 100)
	require.NoError(t, mem.RemoveAll("d/rows"))
	return mem.CrashClone(100, 1)
}

func requireSalvaged(t *testing.T, mem *vfs.Mem) {
	s, found := openApplied(t, mem)
	require.True(t, found[ix].Salvaged && found[dt].Salvaged)
	require.Equal(t, "state 1", string(found[ix].State))
	require.Equal(t, map[string]string{"kept": "3"}, readRows(t, s, ix))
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
	_, err = Rebuild(testConfig(trace), false)
	require.ErrorIs(t, err, ErrNeedsSalvage)
	require.Empty(t, trace.Take())

	report, err := Rebuild(testConfig(mem), true)
	require.NoError(t, err)
	require.Equal(t, checked.Findings, report.Findings)
	require.Equal(t, []SalvagedReplica{
		{Chain: 1, Incarnation: 1, CanStart: true, Seq: 3, Omitted: 1}, {Chain: 2, Incarnation: 1, CanStart: true, Chunks: 1},
	}, report.Replicas)
	requireNoFindings(t, mem)
	requireSalvaged(t, mem)
	require.NoError(t, mem.RemoveAll("d/rows"))
	requireSalvaged(t, mem)
}

// The image makes entry 1 applied. Compaction cannot copy its row while entry 2, which deletes it, is pending.
func TestLogRepairAfterSalvageWaitsForPendingEntries(t *testing.T) {
	mem := storeWithGapsAndRound(t, duty{images: true})
	_, err := Rebuild(testConfig(mem), true)
	require.NoError(t, err)
	report, err := Check(testConfig(mem))
	require.NoError(t, err)
	require.NotEmpty(t, report.Findings)
	s, _ := openApplied(t, mem)
	finishRepair(t, s)
	require.NoError(t, s.Close())
	requireNoFindings(t, mem)
	requireSalvaged(t, mem)
}

// rebuildWithCrashes rebuilds a store, and returns one crash image per sync.
func rebuildWithCrashes(t *testing.T, mem *vfs.Mem) (crashes []*vfs.Mem) {
	var mu sync.Mutex
	_, err := Rebuild(testConfig(&vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind&vfs.OpSyncs != 0 {
			crashes = append(crashes, mem.CrashClone(len(crashes)%3*50, uint64(len(crashes))))
		}
		return nil
	}}), true)
	require.NoError(t, err)
	return crashes
}

func TestSalvageSurvivesCrashes(t *testing.T) {
	for i, crashed := range rebuildWithCrashes(t, storeWithGaps(t)) {
		_, err := Rebuild(testConfig(crashed), true)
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
	_, err = Rebuild(cfg, true)
	require.ErrorIs(t, err, ErrIdentity)
	cfg.StoreID = chain.StoreID{}
	_, err = Rebuild(cfg, false)
	require.NoError(t, err)
	s, found := openApplied(t, mem)
	require.False(t, found[ix].Salvaged)
	require.Equal(t, map[string]string{"a": "1"}, readRows(t, s, ix))
	require.NoError(t, s.Close())
}

// churnRows puts and deletes rows with compaction, crashes, and damages one log segment. It returns the rows after each entry.
func churnRows(t *testing.T, rng *rand.Rand) (*vfs.Mem, []map[string]string) {
	mem, s := begin(t)
	states := []map[string]string{{}}
	for seq, end := uint64(1), 20+rng.Uint64N(250); seq < end; seq++ {
		key, next := fmt.Sprint(rng.IntN(40)), maps.Clone(states[seq-1])
		next[key] = fmt.Sprint(seq)
		rows := putRow(key, next[key])
		if rng.IntN(3) == 0 {
			rows = tablet.Rows{Deletes: [][]byte{[]byte(key)}}
			delete(next, key)
		}
		commit(t, s, ix, entryOf(seq, rows, nil))
		states = append(states, next)
		if rng.IntN(40) == 0 {
			require.NoError(t, s.Maintain())
		}
	}
	s.maintenance.mu.Lock()
	crashed, log := mem.CrashClone(0, 1), s.segs.ByKind(segment.Record)
	s.maintenance.mu.Unlock()
	require.NoError(t, s.Close())
	switch name := "d/" + segmentFile(log[rng.IntN(len(log))].Slot); rng.IntN(4) {
	case 0:
		require.NoError(t, crashed.Remove(name))
	case 1:
		require.NoError(t, truncateToHeader(crashed, name))
	default:
		zeroBytes(t, crashed, name, rng.Int64N(16)*vfs.BlockSize, 2*vfs.BlockSize)
	}
	return crashed, states
}

func TestSalvageRestoresEarlierState(t *testing.T) {
	compared := 0
	for seed := range uint64(20) {
		mem, states := churnRows(t, rand.New(rand.NewPCG(seed, 1)))
		if seed%2 == 0 {
			require.NoError(t, mem.RemoveAll("d/rows"))
		}
		_, err := Rebuild(testConfig(mem), true)
		require.NoError(t, err, seed)
		for range 2 {
			s, found := openApplied(t, mem)
			if at, err := s.Applied(ix); err == nil {
				require.Equal(t, states[at.Seq], readRows(t, s, ix), seed)
				compared++
			}
			finishRepair(t, s)
			require.NoError(t, s.Close())
			requireNoFindings(t, mem)
			if len(found) > 0 {
				require.NoError(t, mem.RemoveAll("d/rows"))
			}
		}
	}
	require.GreaterOrEqual(t, compared, 10, "too few replicas survived")
}

func TestSalvageOfSplitTablets(t *testing.T) {
	compared := 0
	for seed := range uint64(8) {
		mem, rng := vfs.NewMem(), rand.New(rand.NewPCG(seed, 2))
		f, states := newFamily(t, mem, mem), map[string]map[string]string{}
		f.addRoot()
		for range 30 {
			f.step(rng)
			for _, r := range f.members {
				states[fmt.Sprint(r.key, r.seq)] = maps.Clone(r.rows)
			}
		}
		f.s.maintenance.mu.Lock()
		mem, log := f.mem.CrashClone(0, 1), f.s.segs.ByKind(segment.Record)
		f.s.maintenance.mu.Unlock()
		zeroBytes(t, mem, "d/"+segmentFile(log[max(len(log)-1-rng.IntN(2), 0)].Slot), (2+rng.Int64N(12))*vfs.BlockSize, 8)
		if seed%2 == 0 {
			require.NoError(t, mem.RemoveAll("d/rows"))
		}
		crashes := rebuildWithCrashes(t, mem)
		mem = crashes[rng.IntN(len(crashes))]
		_, err := Rebuild(testConfig(mem), true)
		require.NoError(t, err, seed)
		f.restartOn(mem, false)
		compared += f.checkEarlierStates(states)
	}
	require.GreaterOrEqual(t, compared, 4, "too few replicas survived")
}

// checkEarlierStates checks that each member has the objects that it had at its position, by replica and seq.
// It returns the number of members that it compared.
func (f *family) checkEarlierStates(states map[string]map[string]string) (compared int) {
	for _, r := range f.members {
		at, _ := f.s.Applied(r.key)
		want := states[fmt.Sprint(r.key, at.Seq)]
		if want == nil { // it is gone, or older than the first state
			continue
		}
		got := readRows(f.t, f.s, r.key)
		for n := r.start; n < r.end; n++ {
			current, _ := rowsOf(n)
			require.Equal(f.t, want[current], got[current], r.key)
		}
		compared++
	}
	return compared
}
