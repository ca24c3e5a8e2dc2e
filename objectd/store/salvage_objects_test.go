package store

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/store/internal/logend"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

var salvageSeeds = flag.Uint64("salvage-seeds", 16, "number of random histories to salvage")

func salvageWith(policy UncertainPolicy, fs vfs.FS) (Report, error) {
	return Rebuild(testConfig(fs), RebuildOptions{Salvage: true, Uncertain: policy})
}

var keepAll = RebuildOptions{Salvage: true, Uncertain: KeepUncertain}

func objectRow(key string) string {
	return string(tablet.ObjectRowKey(chain.BucketID{1}, key, 0, true))
}

func objectDeletion(key string) tablet.Rows {
	return tablet.Rows{Deletes: [][]byte{[]byte(objectRow(key))}}
}

func uncertainKeys(r Report) []string { return keysWith(problemUncertain, r) }

func keysWith(problem string, r Report) (keys []string) {
	for _, o := range r.Objects {
		if o.Problem == problem {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// salvagedRows returns the rows of ix. They must survive another loss of the index.
func salvagedRows(t *testing.T, mem *vfs.Mem) map[string]string {
	s, found := openApplied(t, mem)
	if _, ok := found[ix]; !ok {
		require.NoError(t, s.Close())
		return nil
	}
	rows := readRows(t, s, ix)
	finishRepair(t, s)
	require.NoError(t, s.Close())
	requireNoFindings(t, mem)
	require.NoError(t, mem.RemoveAll("d/rows"))
	s, _ = openApplied(t, mem)
	require.Equal(t, rows, readRows(t, s, ix))
	require.NoError(t, s.Close())
	return rows
}

// storeWithLostDelete returns a store without rows that has lost the delete of b. With isLast, only an image follows the gap,
// from before the delete was applied.
func storeWithLostDelete(t *testing.T, isLast bool) *vfs.Mem {
	mem, s := beginWithoutCompaction(t)
	commit(t, s, ix, entryOf(1, putRow(objectRow("a"), "1"), nil))
	commit(t, s, ix, entryOf(2, putRow(objectRow("b"), "2"), nil))
	lost := entryOf(3, objectDeletion("b"), nil)
	copy(lost.OpID[:], "victim")
	require.NoError(t, appendAll(s, Entry(ix, lost)))
	require.NoError(t, s.maintenance.round(duty{images: true}))
	if !isLast {
		require.NoError(t, appendAll(s, Entry(ix, entryOf(4, putRow(objectRow("c"), "4"), nil))))
	}
	require.NoError(t, appendAll(s, mark(2)))
	require.NoError(t, s.Close())
	damagePayload(t, mem, []byte("victim"))
	require.NoError(t, mem.RemoveAll("d/rows"))
	return mem.CrashClone(100, 1)
}

func TestUncertainObjectsNeedADecision(t *testing.T) {
	longtest.Skip(t)
	mem := storeWithLostDelete(t, false)
	for range 2 {
		report, err := salvageWith(ListUncertain, mem)
		require.ErrorIs(t, err, ErrUncertain)
		require.Equal(t, []string{"a", "b"}, uncertainKeys(report))
	}
	_, err := Open(testConfig(mem.CrashClone(100, 1)))
	require.ErrorIs(t, err, ErrDamaged)
	kept := mem.CrashClone(100, 1)
	_, err = salvageWith(KeepUncertain, kept)
	require.NoError(t, err)
	require.Len(t, salvagedRows(t, kept), 3)
	for i, crashed := range rebuildWithCrashes(t, mem) {
		_, err := salvageWith(OmitUncertain, crashed)
		require.NoError(t, err, i)
		s := open(t, crashed)
		require.Equal(t, map[string]string{objectRow("c"): "4"}, readRows(t, s, ix), i)
		require.NoError(t, s.Close())
	}
}

func TestImageDoesNotRuleOutAPendingDelete(t *testing.T) {
	_, err := salvageWith(ListUncertain, storeWithLostDelete(t, true))
	require.ErrorIs(t, err, ErrUncertain)
}

func TestSalvageReplacesALostState(t *testing.T) {
	mem, s := begin(t)
	commit(t, s, ix, entryOf(1, putRow(objectRow("a"), "1"), nil))
	require.NoError(t, appendAll(s, State(ix, chain.KindIndex, nil)))
	require.NoError(t, writeChunk(s, dt, 101, 1000))
	commit(t, s, ix, entryOf(2, putRow(objectRow("b"), "2"), nil))
	require.NoError(t, s.Close())
	damagePayload(t, mem, []byte("key101"))
	require.NoError(t, mem.RemoveAll("d/rows"))
	report, err := salvageWith(OmitUncertain, mem)
	require.NoError(t, err)
	require.Empty(t, uncertainKeys(report), "the gap has no entry")
	s, found := openApplied(t, mem)
	require.Len(t, readRows(t, s, ix), 2)
	_, err = index.UnmarshalState(found[ix].State)
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

// Regression: the rows had never been flushed, and the tablet was neither restored nor listed.
func TestSalvageFindsATabletThatEmptyRowsLack(t *testing.T) {
	mem := storeWithLostDelete(t, false)
	require.NoError(t, offline(testConfig(mem), func(s *Store) (err error) { err = s.rows.open("d/rows"); return err }))
	zeroBytes(t, mem, "d/"+segmentFile(1), segment.HeaderBytes, vfs.BlockSize)
	_, err := salvageWith(OmitUncertain, mem)
	require.NoError(t, err)
	require.Equal(t, map[string]string{objectRow("c"): "4"}, salvagedRows(t, mem))
}

// crashWithDamage returns a crash image of a store with one damaged log segment. log.end rules out a loss that looks like a torn write.
func crashWithDamage(t *testing.T, rng *rand.Rand, mem *vfs.Mem, s *Store) *vfs.Mem {
	s.maintenance.mu.Lock()
	end := s.positions.completed.Load()
	crashed, log := mem.CrashClone(0, 1), s.segs.ByKind(segment.Record)
	s.maintenance.mu.Unlock()
	require.NoError(t, vfs.WriteFile(crashed, "d", logend.File, fmt.Append(nil, end)))
	name := "d/" + segmentFile(log[rng.IntN(max(len(log)-1, 1))].FileNum) // the last one may be newer than the image
	switch rng.IntN(6) {
	case 0:
		require.NoError(t, crashed.Remove(name))
	case 1:
		require.NoError(t, truncateToHeader(crashed, name))
	default:
		zeroBytes(t, crashed, name, rng.Int64N(16)*vfs.BlockSize, 2*vfs.BlockSize)
	}
	if rng.IntN(4) > 0 {
		require.NoError(t, crashed.RemoveAll("d/rows"))
	}
	return crashed
}

// churnObjects puts and deletes objects with compaction. It returns the final rows, whose values are the seqs of their entries.
func churnObjects(t *testing.T, rng *rand.Rand, s *Store) map[string]string {
	final, last := map[string]string{}, 20+rng.Uint64N(500)
	for seq := uint64(1); seq <= last; seq++ {
		key := fmt.Sprint(rng.IntN(80))
		final[objectRow(key)] = fmt.Sprint(seq)
		rows := putRow(objectRow(key), fmt.Sprint(seq))
		if rng.IntN(3) == 0 {
			rows = objectDeletion(key)
			delete(final, objectRow(key))
		}
		commit(t, s, ix, entryOf(seq, rows, nil))
		if rng.IntN(60) == 0 {
			require.NoError(t, s.Maintain())
		}
	}
	return final
}

// survivingRows returns the final rows that a valid record has. The value is true if no gap follows that record.
func survivingRows(t *testing.T, mem *vfs.Mem, final map[string]string) map[string]bool {
	found, cfg := map[string]uint64{}, testConfig(mem)
	in, err := inspect(cfg, false)
	require.NoError(t, err)
	note := func(r *Record, row, value []byte) {
		if final[string(row)] == string(value) {
			found[string(row)] = r.no
		}
	}
	eachValidRecord(t, mem, func(r *Record) {
		switch c := r.content.(type) {
		case *entryRecord:
			for _, p := range mustRows(t, r.entry()).Puts {
				note(r, p.Key, p.Value)
			}
		case *pageRecord:
			for _, p := range c.rows {
				note(r, p.key, p.value)
			}
		}
	})
	rows, gaps := map[string]bool{}, in.survey.Gaps
	for row, no := range found {
		rows[row] = len(gaps) == 0 || in.survey.HasEnd && no >= gaps[len(gaps)-1].To
	}
	return rows
}

func TestSalvageAfterCompactionReturnsNothingDeleted(t *testing.T) {
	longtest.Skip(t)
	for seed := range *salvageSeeds {
		rng := rand.New(rand.NewPCG(seed, 1))
		mem, s := begin(t)
		final := churnObjects(t, rng, s)
		mem = crashWithDamage(t, rng, mem, s)
		require.NoError(t, s.Close())
		surviving := survivingRows(t, mem, final)
		report, err := salvageWith(OmitUncertain, mem)
		require.NoError(t, err, seed)
		got := salvagedRows(t, mem)
		for row, value := range got {
			require.Equal(t, final[row], value, "seed %d: %q was deleted or replaced", seed, row)
			delete(surviving, row)
		}
		for _, key := range uncertainKeys(report) {
			require.False(t, surviving[objectRow(key)], "seed %d: %s is certain", seed, key)
			delete(surviving, objectRow(key))
		}
		require.Empty(t, surviving, "seed %d: neither back nor listed", seed)
	}
}

func TestSalvageOfSplitTablets(t *testing.T) {
	longtest.Skip(t)
	compared := 0
	for seed := range *salvageSeeds / 2 {
		mem, rng := vfs.NewMem(), rand.New(rand.NewPCG(seed, 2))
		f := newFamily(t, mem, mem)
		f.addRoot()
		for range 30 {
			f.step(rng)
		}
		crashes := rebuildWithCrashes(t, crashWithDamage(t, rng, f.mem, f.s))
		mem = crashes[rng.IntN(len(crashes))]
		_, err := salvageWith(OmitUncertain, mem)
		require.NoError(t, err, seed)
		found := f.restartOn(mem, false)
		for _, r := range f.members {
			if _, ok := found[r.key]; ok {
				compared += f.requireOnlyCurrent(r, seed)
			}
		}
	}
	require.Positive(t, compared, "no object survived")
}

// requireOnlyCurrent checks that a member has no deleted or replaced object. It returns the number of its objects.
func (f *family) requireOnlyCurrent(r *relative, seed uint64) (objects int) {
	got := readRows(f.t, f.s, r.key)
	for n := r.start; n < r.end; n++ {
		if current, _ := rowsOf(n); got[current] != "" {
			require.Equal(f.t, r.rows[current], got[current], "seed %d, replica %s", seed, r.key)
			objects++
		}
	}
	return objects
}

func TestSalvageDoesNotCountOmittedObjectsAsKept(t *testing.T) {
	for policy, kept := range map[UncertainPolicy]int{KeepUncertain: 3, OmitUncertain: 1} {
		report, err := salvageWith(policy, storeWithLostDelete(t, false))
		require.NoError(t, err)
		versions := 0
		for _, r := range report.Replicas {
			versions += r.Versions
		}
		require.Equal(t, kept, versions)
		require.Equal(t, 3-kept, report.RemovedKeys)
	}
}

func TestInterruptedSalvageWarnsAboutRestoredFiles(t *testing.T) {
	mem := storeWithLostDelete(t, false)
	require.NoError(t, vfs.WriteFile(mem, "d", salvageFile, nil))
	report, err := salvageWith(ListUncertain, mem)
	require.ErrorIs(t, err, ErrUncertain)
	require.Contains(t, fmt.Sprint(report.Findings), "put back since then may be ignored")
}
