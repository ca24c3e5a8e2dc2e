package store

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// These scenarios broke earlier versions of the rules for recovery and reuse. D4 concerns
// the end of the log (D1 to D3 are in internal/wal), C1 to C4 the rebuild of the rows. Some start
// with a handwritten log, such as a crash may leave if the disk loses unsynced data or the writer
// has a bug.

func created() Record { return CreateReplica(ix, chain.KindIndex) }

// mark returns a state record of the index replica that contains the number i.
func mark(i int) Record { return State(ix, chain.KindIndex, fmt.Appendf(nil, "state %d", i)) }

func stateOf(t *testing.T, s *Store) string {
	t.Helper()
	for _, f := range s.Replicas() {
		if f.Key == ix {
			return string(f.State)
		}
	}
	return "no replica"
}

func TestD4CrashesDuringRecoveryKeepTheEnd(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	// The first segment lost its end, but the second still has record 3. It must never be used,
	// whichever call of the recovery another crash interrupts, and whatever that crash keeps.
	crashes := 0
	for _, percent := range []int{0, 50, 100} {
		for i := 0; ; i++ {
			fs := vfs.NewMem()
			lay(t, fs,
				seglay{useNum: 1, batches: []batchlay{{first: 1, recs: []Record{created(), mark(1)}}}},
				seglay{useNum: 2, batches: []batchlay{{first: 3, syncedTo: 2, recs: []Record{mark(3)}}}})
			n := 0
			var crashed *vfs.Mem
			var mu sync.Mutex
			hook := &vfs.Hook{FS: fs, Before: func(op vfs.Op) error {
				mu.Lock()
				defer mu.Unlock()
				if op.Kind&vfs.OpMutating != 0 && crashed == nil {
					if n == i {
						crashed = fs.CrashClone(percent, uint64(i))
					}
					n++
				}
				return nil
			}}
			s := open(t, hook)
			mu.Lock()
			done := crashed == nil
			mu.Unlock()
			require.NoError(t, s.Close())
			if done {
				break
			}
			crashes++
			s = open(t, crashed)
			require.Equal(t, "state 1", stateOf(t, s))
			require.NoError(t, appendAll(s, mark(2)))
			s = open(t, crashed.CrashClone(0, 1))
			require.Equal(t, "state 2", stateOf(t, s))
			require.NoError(t, s.Close())
		}
	}
	require.Greater(t, crashes, 60)
}

func TestLogThatEndsBeforeTheRowsIsDamage(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, fs)
	require.NoError(t, appendAll(s, created(), mark(1)))
	require.NoError(t, s.Close())
	require.NoError(t, fs.RemoveAll("d/seg"))
	require.NoError(t, fs.MkdirAll("d/seg"))
	_, err := Open(testConfig(fs))
	require.ErrorIs(t, err, ErrDamaged)
}

// fill appends records until the next segment becomes active.
func fill(t *testing.T, s *Store) {
	t.Helper()
	was := len(s.log.Ended(math.MaxUint64))
	for len(s.log.Ended(math.MaxUint64)) == was {
		require.NoError(t, appendAll(s, State(dt, chain.KindData, make([]byte, 30_000))))
	}
}

// rebuiltRows deletes the rows after a crash, and returns the rebuilt ones.
func rebuiltRows(t *testing.T, fs *vfs.Mem) (map[string]string, Recovered) {
	t.Helper()
	c := fs.CrashClone(0, 1)
	require.NoError(t, c.RemoveAll("d/rows"))
	s := open(t, c)
	defer func() { require.NoError(t, s.Close()) }()
	for _, f := range s.Replicas() {
		if f.Key == ix {
			return readRows(t, s, ix), f
		}
	}
	t.Fatal("replica not found")
	return nil, Recovered{}
}

func begin(t *testing.T) (*vfs.Mem, *Store) {
	fs := vfs.NewMem()
	s := open(t, fs)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, appendAll(s, created()))
	return fs, s
}

func TestC1TruncationOutlivesTheRecordsItDiscards(t *testing.T) {
	mem := vfs.NewMem()
	var crashes []*vfs.Mem
	take := false
	var mu sync.Mutex
	hook := &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if take && op.Kind&vfs.OpMutating != 0 && (strings.HasSuffix(op.Name, ".seg") || op.Kind == vfs.OpRename) {
			crashes = append(crashes, mem.CrashClone(0, 1))
		}
		return nil
	}}
	s := open(t, hook)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, appendAll(s, created()))
	require.NoError(t, appendAll(s, Entry(ix, entryOf(1, putRow("k", "v1"), nil)), Entry(ix, entryOf(2, putRow("k", "v2"), nil))))
	fill(t, s)
	require.NoError(t, appendAll(s, Truncate(ix, 0, 1)))
	fill(t, s)
	e := entryOf(1, putRow("k", "v4"), nil)
	e.Epoch.N = 2
	commit(t, s, ix, e)
	mu.Lock()
	take = true
	mu.Unlock()
	old := oldestUse(s)
	fill(t, s)
	require.NoError(t, s.Maintain())
	require.NoError(t, s.Maintain())
	require.Greater(t, oldestUse(s), old, "segments were freed")
	require.NoError(t, s.Close())
	require.Greater(t, len(crashes), 10)
	for i, c := range crashes {
		rows, f := rebuiltRows(t, c)
		if f.Applied.Seq == 0 { // without an image, the entry is pending
			require.Empty(t, rows)
			require.Equal(t, "v4", string(mustRows(t, f.Entries[0]).Puts[0].Value), "crash %d", i)
			continue
		}
		require.Equal(t, map[string]string{"k": "v4"}, rows, "crash %d", i)
	}
}

func mustRows(t *testing.T, e *index.Entry) tablet.Rows {
	r, err := decodeRows(e.Body)
	require.NoError(t, err)
	return r
}

// openRebuilt opens a store with a handwritten log. It sets the floor in a header, so that Open
// considers the rows lost and rebuilds them.
func openRebuilt(t *testing.T, fs *vfs.Mem) *Store {
	t.Helper()
	f, err := fs.OpenRW("d/seg/" + segment.Name(1))
	require.NoError(t, err)
	putHeader(t, f, segment.Header{Kind: segment.Record, Size: MinSegmentSize, Store: testStore, FileNum: 1, UseNum: 1, Floor: 2})
	return open(t, fs)
}

func TestC2CopiedTruncationDiscardsOnlyRecordsBeforeTheOriginal(t *testing.T) {
	fs := vfs.NewMem()
	e2 := entryOf(1, putRow("k", "v2"), nil)
	e2.Epoch.N = 2
	forward := Truncate(ix, 0, 1)
	forward.origin = 3
	image := Record{key: ix, content: &imageRecord{of: chain.KindIndex, applied: after(e2)}}
	lay(t, fs, seglay{useNum: 1, batches: []batchlay{{first: 1, recs: []Record{
		created(), Entry(ix, entryOf(1, putRow("k", "v1"), nil)), Truncate(ix, 0, 1), Entry(ix, e2), forward, image}}}})
	s := openRebuilt(t, fs)
	require.Equal(t, map[string]string{"k": "v2"}, readRows(t, s, ix))
	require.NoError(t, s.Close())
}

func TestC2CopiedRowKeepsItsRecordNumber(t *testing.T) {
	// The copy of the row follows the truncation, but the original record precedes it.
	fs := vfs.NewMem()
	row := pageRow{key: []byte("k"), value: []byte("old"), rev: 2, origin: 2}
	copyOf := Record{key: ix, content: &pageRecord{[]pageRow{row}}, origin: 2}
	e := entryOf(1, putRow("j", "new"), nil)
	image := Record{key: ix, content: &imageRecord{of: chain.KindIndex, applied: after(e)}}
	lay(t, fs, seglay{useNum: 1, batches: []batchlay{{first: 1, recs: []Record{
		created(), Entry(ix, entryOf(1, putRow("k", "old"), nil)), Truncate(ix, 0, 1), copyOf, Entry(ix, e), image}}}})
	s := openRebuilt(t, fs)
	require.Equal(t, map[string]string{"j": "new"}, readRows(t, s, ix))
	require.NoError(t, s.Close())
}

func TestC3PendingEntryDoesNotReplaceARow(t *testing.T) {
	fs, s := begin(t)
	commit(t, s, ix, entryOf(1, putRow("k", "v1"), nil))
	fill(t, s)
	require.NoError(t, appendAll(s, Entry(ix, entryOf(2, putRow("k", "v2"), nil))))
	fill(t, s)
	require.NoError(t, s.Maintain())
	require.NoError(t, s.Maintain())
	require.NoError(t, appendAll(s, Truncate(ix, 1, 2)))
	require.Equal(t, map[string]string{"k": "v1"}, readRows(t, s, ix))
	rows, f := rebuiltRows(t, fs)
	if f.Applied.Seq == 0 {
		require.Equal(t, "v1", string(mustRows(t, f.Entries[0]).Puts[0].Value))
	} else {
		require.Equal(t, map[string]string{"k": "v1"}, rows)
	}
	require.NoError(t, s.Close())
}

func TestC4SnapshotReplacesAllRows(t *testing.T) {
	fs, s := begin(t)
	commit(t, s, ix, entryOf(1, putRow("k", "v1"), nil))
	require.NoError(t, appendAll(s, BeginInstall(ix)))
	page := index.Page{Rows: []index.Row{{Key: []byte("j"), Value: []byte("snap")}}}
	require.NoError(t, wait(func(done func(error)) { s.InstallPage(ix, page, done) }))
	require.NoError(t, s.EndInstall(ix, index.Applied{Epoch: chain.Epoch{N: 1}, Seq: 9, Rev: 9}))
	want := map[string]string{"j": "snap"}
	require.Equal(t, want, readRows(t, s, ix))
	rows, f := rebuiltRows(t, fs)
	require.EqualValues(t, 9, f.Applied.Seq)
	require.Equal(t, want, rows)
	require.NoError(t, s.Close())
}
