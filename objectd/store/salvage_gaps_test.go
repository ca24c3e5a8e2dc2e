package store

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

func objectPut(key string) tablet.Rows { return putRow(objectRow(key), key) }

// secondEpoch returns an entry of epoch 2, which began with the seq first.
func secondEpoch(first, seq uint64, rows tablet.Rows) *index.Entry {
	e := entryOf(seq, rows, nil)
	e.Epoch.N = 2
	if seq > first {
		e.PrevEpoch.N = 2
	}
	return e
}

// withClosedStore calls read with a read-only store whose segments are open.
func withClosedStore(t *testing.T, mem *vfs.Mem, read func(*Store) error) {
	cfg := testConfig(mem)
	require.NoError(t, cfg.Validate())
	cfg.readOnly = true
	require.NoError(t, offline(cfg, func(s *Store) error {
		require.NoError(t, s.loadSegments(false /* useCatalog */))
		return read(s)
	}))
}

func eachValidRecord(t *testing.T, mem *vfs.Mem, visit func(*Record)) {
	withClosedStore(t, mem, func(s *Store) error {
		_, err := wal.Walk(s.segs, 0, decoding(func(r *Record) error { visit(r); return nil }))
		return err
	})
}

// loseRecords damages the matching records of a closed store.
func loseRecords(t *testing.T, mem *vfs.Mem, matches func(*Record) bool) {
	var places []wal.Place
	eachValidRecord(t, mem, func(r *Record) {
		if matches(r) {
			places = append(places, r.at)
		}
	})
	for _, at := range places {
		overwriteBytes(t, mem, "d/"+segmentFile(at.FileNum), at.Off-4, []byte("lost"))
	}
}

func isTruncation(r *Record) bool { _, ok := r.content.(*truncateRecord); return ok }
func isSeal(r *Record) bool       { _, ok := r.content.(*chunkRecord); return ok }

// crashAndLose closes a store. It returns two crash images that have lost records, with and without the rows.
func crashAndLose(t *testing.T, mem *vfs.Mem, s *Store, matches func(*Record) bool) []*vfs.Mem {
	require.NoError(t, appendAll(s, mark(2))) // proves that the earlier records were durable
	with := mem.CrashClone(100, 1)
	require.NoError(t, s.Close())
	loseRecords(t, with, matches)
	without := with.CrashClone(100, 1)
	require.NoError(t, without.RemoveAll("d/rows"))
	return []*vfs.Mem{with, without}
}

// requireObjects salvages a copy of a store, and checks the values of its rows.
func requireObjects(t *testing.T, mem *vfs.Mem, policy UncertainPolicy, want ...string) Report {
	t.Helper()
	mem = mem.CrashClone(100, 1)
	report, err := salvageWith(policy, mem)
	require.NoError(t, err)
	require.Equal(t, want, slices.Sorted(maps.Values(salvagedRows(t, mem))))
	return report
}

// beginWithObjects returns a store whose flushed rows have an object for each key.
func beginWithObjects(t *testing.T, keys ...string) (*vfs.Mem, *Store) {
	mem, s := beginWithoutCompaction(t)
	for i, key := range keys {
		commit(t, s, ix, entryOf(uint64(i+1), objectPut(key), nil))
	}
	require.NoError(t, s.maintenance.round(duty{flush: true}))
	return mem, s
}

func TestSalvageAppliesATruncationAfterAForeignGap(t *testing.T) {
	mem, s := beginWithObjects(t, "old", "deleted")
	require.NoError(t, writeChunk(s, dt, 101, 1000))
	require.NoError(t, appendAll(s, Entry(ix, entryOf(3, objectPut("discarded"), nil)), Truncate(ix, 2, 3)))
	commit(t, s, ix, secondEpoch(3, 3, objectPut("new")))
	commit(t, s, ix, secondEpoch(3, 4, objectDeletion("deleted")))
	for _, mem := range crashAndLose(t, mem, s, isSeal) {
		requireObjects(t, mem, KeepUncertain, "new", "old")
		requireObjects(t, mem, OmitUncertain, "new", "old")
	}
}

func TestSalvageAppliesASnapshotAfterAGap(t *testing.T) {
	mem, s := beginWithObjects(t, "replaced")
	require.NoError(t, writeChunk(s, dt, 101, 1000))
	require.NoError(t, appendAll(s, BeginInstall(ix)))
	require.NoError(t, appendAll(s, pageRecords(ix, []index.Row{{Key: []byte(objectRow("copied")), Value: []byte("copied")}}, s.cfg.SegmentSize)...))
	require.NoError(t, s.EndInstall(ix, after(entryOf(5, tablet.Rows{}, nil))))
	commit(t, s, ix, entryOf(6, objectPut("new"), nil))
	for _, mem := range crashAndLose(t, mem, s, isSeal) {
		requireObjects(t, mem, OmitUncertain, "copied", "new")
	}
}

func TestSalvageInfersALostTruncation(t *testing.T) {
	mem, s := beginWithObjects(t, "k")
	require.NoError(t, appendAll(s, Entry(ix, entryOf(2, objectPut("discarded"), nil)), Entry(ix, entryOf(3, objectDeletion("k"), nil)), Truncate(ix, 1, 2)))
	for i, key := range []string{"k", "m", "n"} {
		commit(t, s, ix, secondEpoch(2, uint64(2+i), objectPut(key)))
	}
	for _, mem := range crashAndLose(t, mem, s, isTruncation) {
		requireObjects(t, mem, KeepUncertain, "k", "m", "n")
		requireObjects(t, mem, OmitUncertain, "k", "m", "n")
	}
}

// The entry that took the place of the delete is lost too, so no rev repeats.
func TestSalvageListsADeleteThatMayBeDiscarded(t *testing.T) {
	mem, s := beginWithObjects(t, "k")
	require.NoError(t, appendAll(s, Entry(ix, entryOf(2, objectDeletion("k"), nil)), Truncate(ix, 1, 2)))
	commit(t, s, ix, secondEpoch(2, 2, objectPut("victim")))
	commit(t, s, ix, secondEpoch(2, 3, objectPut("n")))
	for _, mem := range crashAndLose(t, mem, s, isTruncation) {
		loseRecords(t, mem, entryWith("victim"))
		require.Equal(t, []string{"k"}, keysWith(problemUnconfirmed, requireObjects(t, mem, OmitUncertain, "n")))
	}
}

func entryWith(text string) func(*Record) bool {
	return func(r *Record) bool { return r.entry() != nil && bytes.Contains(r.entry().Body, []byte(text)) }
}

func TestListingIsADryRun(t *testing.T) {
	mem, s := beginWithObjects(t, "a")
	commit(t, s, ix, entryOf(2, objectPut("victim"), nil))
	commit(t, s, ix, entryOf(3, objectPut("z"), nil))
	for _, mem := range crashAndLose(t, mem, s, entryWith("victim")) {
		trace := vfs.NewTrace(mem, vfs.OpMutating&^vfs.OpSyncs)
		report, err := salvageWith(ListUncertain, trace)
		require.ErrorIs(t, err, ErrUncertain)
		for _, op := range trace.Take() {
			require.Contains(t, op, "rows.tmp")
		}
		_, err = mem.Stat("d/rows.tmp")
		require.Error(t, err)
		final := requireObjects(t, mem, OmitUncertain, "z")
		require.Equal(t, report.Findings, final.Findings)
		require.Equal(t, report.Objects, final.Objects)
	}
}

func TestSegmentIsPutBackAfterListing(t *testing.T) {
	mem, s := beginWithObjects(t, "a", "deleted")
	fill(t, s)
	commit(t, s, ix, entryOf(3, objectPut("victim"), nil))
	commit(t, s, ix, entryOf(4, objectDeletion("deleted"), nil))
	fill(t, s)
	commit(t, s, ix, entryOf(5, objectPut("z"), nil))
	require.NoError(t, s.Close())
	require.NoError(t, mem.RemoveAll("d/rows"))
	var name string
	eachValidRecord(t, mem, func(r *Record) {
		if entryWith("victim")(r) {
			name = "d/" + segmentFile(r.at.FileNum)
		}
	})
	require.NoError(t, mem.Rename(name, "d/away"))
	_, err := salvageWith(ListUncertain, mem)
	require.ErrorIs(t, err, ErrUncertain)
	require.NoError(t, mem.Rename("d/away", name))
	require.False(t, requireObjects(t, mem, OmitUncertain, "a", "victim", "z").Salvaged)
}

func TestDamagedSalvageFileMakesEverythingUncertain(t *testing.T) {
	mem := storeWithLostDelete(t, false)
	in, err := inspect(testConfig(mem), false)
	require.NoError(t, err)
	require.NoError(t, offline(testConfig(mem), func(s *Store) error {
		v := newSalvager(s, in, keepAll)
		return v.run(v.findBounds, v.saveBounds, v.openFiles)
	}))
	b, err := vfs.ReadFile(mem, "d/"+salvageFile, maxSalvageFile)
	require.NoError(t, err)
	b[bytes.Index(b, []byte(ix.String()))] ^= 4
	require.NoError(t, vfs.WriteFile(mem, "d", salvageFile, b))
	require.Equal(t, []string{"a", "b", "c"}, uncertainKeys(requireObjects(t, mem, OmitUncertain)))
}

func TestSalvageFindsATabletCreatedAfterAGap(t *testing.T) {
	mem, s := beginWithObjects(t, "a")
	late := Key{Chain: 9, Incarnation: 1}
	require.NoError(t, writeChunk(s, dt, 101, 1000))
	require.NoError(t, appendAll(s, CreateReplica(late, chain.KindIndex), State(late, chain.KindIndex, []byte("state"))))
	commit(t, s, late, entryOf(1, objectPut("b"), nil))
	commit(t, s, ix, entryOf(2, objectPut("c"), nil))
	for _, mem := range crashAndLose(t, mem, s, isSeal) {
		report := requireObjects(t, mem, OmitUncertain, "a", "c")
		require.Contains(t, report.Replicas, SalvagedReplica{Chain: 9, Incarnation: 1, CanStart: true, Versions: 1, Seq: 1})
	}
}
