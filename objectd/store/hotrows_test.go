package store

import (
	"strconv"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/vfs"
)

const bucketRowKey = "\x10bucket"

func openWithIndex(t *testing.T) *Store {
	s := open(t, vfs.NewMem())
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	require.NoError(t, appendAll(s, CreateReplica(ix, chain.KindIndex)))
	return s
}

// readBucketRow returns the position of a new reader, and its bucket row.
func readBucketRow(t *testing.T, s *Store) (seq uint64, row string) {
	r, err := s.Reader(ix)
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	v, _, err := r.Get([]byte(bucketRowKey))
	require.NoError(t, err)
	return r.Applied().Seq, string(v)
}

func TestCachedRowsFollowEveryChange(t *testing.T) {
	s := openWithIndex(t)
	want := func(wantSeq uint64, wantRow string) {
		t.Helper()
		for range 2 { // the first read fills the cache
			seq, row := readBucketRow(t, s)
			require.Equal(t, wantSeq, seq)
			require.Equal(t, wantRow, row)
		}
	}
	want(0, "")
	commit(t, s, ix, entryOf(1, putRow(bucketRowKey, "a"), nil))
	want(1, "a")
	commit(t, s, ix, entryOf(2, putRow("object", "x"), nil))
	want(2, "a")
	commit(t, s, ix, entryOf(3, tablet.Rows{Deletes: [][]byte{[]byte(bucketRowKey)}}, nil))
	want(3, "")
	commit(t, s, ix, entryOf(4, putRow(bucketRowKey, "b"), nil))
	want(4, "b")

	require.NoError(t, appendAll(s, BeginInstall(ix)))
	want(0, "")
	page := index.Page{Rows: []index.Row{{Key: []byte(bucketRowKey), Value: []byte("c")}}}
	require.NoError(t, wait(func(done func(error)) { s.InstallPage(ix, page, done) }))
	want(0, "c")
	require.NoError(t, s.EndInstall(ix, index.Applied{Seq: 9}))
	want(9, "c")

	rep, err := s.replicas.find("test", ix, chain.KindIndex) // as by a reader that is about to take its snapshot
	require.NoError(t, err)
	require.NoError(t, appendAll(s, DropReplica(ix, chain.KindIndex)))
	snap, hot := rep.cache.snapshot(s.rows)
	require.NoError(t, snap.Close())
	require.Nil(t, hot)
}

func TestAnOldReaderDoesNotFillTheCacheOfNewOnes(t *testing.T) {
	s := openWithIndex(t)
	commit(t, s, ix, entryOf(1, putRow(bucketRowKey, "old"), nil))
	old, err := s.Reader(ix)
	require.NoError(t, err)
	defer old.Close()
	commit(t, s, ix, entryOf(2, putRow(bucketRowKey, "new"), nil))
	v, _, err := old.Get([]byte(bucketRowKey))
	require.NoError(t, err)
	require.Equal(t, "old", string(v))
	_, row := readBucketRow(t, s)
	require.Equal(t, "new", row)
}

// Each entry writes its position to a row that is not cached. A reader's cached position must always match it.
func TestCachedRowsMatchTheSnapshot(t *testing.T) {
	s := openWithIndex(t)
	commit(t, s, ix, entryOf(1, putRow("seq", "1"), nil))
	const last = 3000
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for seq := uint64(0); seq < last && !t.Failed(); {
				r, _ := s.Reader(ix)
				v, _, _ := r.Get([]byte("seq"))
				if seq = r.Applied().Seq; string(v) != strconv.FormatUint(seq, 10) {
					t.Errorf("position %d, but the row of entry %s", seq, v)
				}
				r.Close()
			}
		})
	}
	var entries []Committed
	var records []Record
	for seq := uint64(2); seq <= last; seq++ {
		rows := putRow("seq", strconv.FormatUint(seq, 10))
		e := entryOf(seq, rows, nil)
		entries, records = append(entries, Committed{Entry: e, Rows: rows, After: after(e)}), append(records, Entry(ix, e))
	}
	require.NoError(t, appendAll(s, records...))
	for _, e := range entries {
		require.NoError(t, s.Apply(ix, e))
	}
	readers.Wait()
}

func TestEntriesOfOneBatchApplyInOrder(t *testing.T) {
	s := openWithIndex(t)
	var batch []Committed
	for i, rows := range []tablet.Rows{bodyRow("a"), putRow("b", "1"), {Deletes: [][]byte{[]byte("b")}}, bodyRow("c"), putRow("d", "1"), putRow("d", "2")} {
		e := entryOf(uint64(i+1), rows, make([]byte, 600+i)) // too long to be stored in a row
		require.NoError(t, appendAll(s, Entry(ix, e)))
		batch = append(batch, Committed{Entry: e, Rows: rows, After: after(e)})
	}
	require.NoError(t, s.Apply(ix, batch...))
	payload := func(n int) string { return "payload:" + string(make([]byte, n)) }
	require.Equal(t, map[string]string{"a": payload(600), "c": payload(603), "d": "2"}, readRows(t, s, ix))
	seq, _ := readBucketRow(t, s)
	require.EqualValues(t, 6, seq)
	require.ErrorIs(t, s.Apply(ix, batch[5]), ErrInvalid, "it is no longer pending")
}

// Between Pebble's commit and the end of DB.Commit, readers still get the previous snapshot. A scan with a newer one freed
// segments that they then read.
func TestTheScanSeesNoNewerRowsThanReaders(t *testing.T) {
	s := openWithIndex(t)
	commit(t, s, ix, entryOf(1, bodyRow("a"), make([]byte, 2000)))
	readBucketRow(t, s)
	require.NoError(t, s.rows.Delete(append(replicaKey(ix, subRows), 'a'), pebble.NoSync))
	_, live, err := s.maintenance.liveSegments()
	require.NoError(t, err)
	_, visible := readRows(t, s, ix)["a"]
	require.Equal(t, visible, len(live) > 0)
}
