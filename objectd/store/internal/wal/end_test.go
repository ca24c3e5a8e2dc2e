package wal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// These scenarios broke earlier versions of the rules for the end of the log. They start with a
// handwritten log, such as a crash may leave if the disk loses unsynced data or the writer has a
// bug.

// seglay describes a handwritten record segment.
type seglay struct {
	useNum  uint64
	batches []batchlay
	marked  bool
	// garbage is written at the position of the next batch.
	garbage []byte
}

type batchlay struct {
	first, syncedTo uint64
	afterMark       bool
	records         []text
}

// lay creates record segments in the files 1, 2, ...
func lay(t *testing.T, fs vfs.FS, segs ...seglay) {
	t.Helper()
	require.NoError(t, fs.MkdirAll("seg"))
	for i, l := range segs {
		f, err := fs.Create(vfs.Join("seg", segment.Name(uint32(i+1))))
		require.NoError(t, err)
		require.NoError(t, f.Preallocate(segmentSize))
		putHeader(t, f, segment.Header{Kind: segment.Record, Size: segmentSize, Store: store, FileNum: uint32(i + 1), UseNum: l.useNum})
		g := newLogSegment(&segment.File{File: f, FileNum: uint32(i + 1), UseNum: l.useNum})
		for _, b := range l.batches {
			buf := make([]byte, BatchHeaderSize)
			for j, r := range b.records {
				buf, _ = AppendRecord(buf, r, b.first+uint64(j), l.useNum, g.end)
			}
			h := BatchHeader{Length: uint32(len(buf) - BatchHeaderSize), Count: uint32(len(b.records)), First: b.first, SyncedTo: b.syncedTo, AfterMark: b.afterMark}
			h.Put(buf, l.useNum, g.end)
			_, err := f.WriteAt(buf, g.end)
			require.NoError(t, err)
			g.noteBatch(h, g.end, segmentSize)
			g.end += format.Align(int64(len(buf)))
		}
		if l.marked {
			require.NoError(t, (&Log{}).mark(g, 0))
		}
		if l.garbage != nil {
			_, err := f.WriteAt(l.garbage, g.end)
			require.NoError(t, err)
		}
		require.NoError(t, f.Sync())
		require.NoError(t, f.Close())
	}
	for _, d := range []string{"/", "seg"} {
		require.NoError(t, fs.SyncDir(d))
	}
}

func putHeader(t *testing.T, f vfs.File, h segment.Header) {
	t.Helper()
	for off := range int64(2) {
		_, err := f.WriteAt(h.Encode(), off*format.Block)
		require.NoError(t, err)
	}
}

// overwrite changes bytes of the first segment.
func overwrite(t *testing.T, fs vfs.FS, fileNum uint32, off int64, b []byte) {
	t.Helper()
	f, err := fs.OpenRW(vfs.Join("seg", segment.Name(fileNum)))
	require.NoError(t, err)
	_, err = f.WriteAt(b, off)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
}

func TestD1RecordsBeyondTheEndDoNotComeBack(t *testing.T) {
	// Records 1 and 2 in the first segment and 3 in the second were not synced. A crash kept
	// only 3.
	fs := vfs.NewMem()
	lay(t, fs, seglay{useNum: 1}, seglay{useNum: 2, batches: []batchlay{{first: 3, records: []text{"old 3"}}}})
	l := open(t, fs)
	require.Empty(t, l.got, "the log ends before record 3")
	require.NoError(t, l.append("1"))
	require.NoError(t, l.append("2"))
	l = open(t, fs.CrashClone(0, 1))
	require.Equal(t, []string{"1", "2"}, l.got, "the old record 3 does not follow the new 1 and 2")
	l.close(t)
}

func TestD2TheEndThatAReplayFoundIsFinal(t *testing.T) {
	// The first segment ends with a torn record after a crash. Then a new record 3 is
	// acknowledged in the second segment.
	fs := vfs.NewMem()
	lay(t, fs, seglay{useNum: 1, batches: []batchlay{{first: 1, records: []text{"1", "2"}}}, garbage: []byte("torn")})
	l := open(t, fs)
	require.NoError(t, l.append("3"))
	l = open(t, fs.CrashClone(0, 1))
	require.Equal(t, []string{"1", "2", "3"}, l.got)
	l.close(t)
}

// Regression: the first batch of the last segment was torn. Open wrote an end mark after it,
// and neither this empty segment nor any later one was ever recycled.
func TestSegmentWithOnlyATornBatchIsFreed(t *testing.T) {
	fs := vfs.NewMem()
	lay(t, fs, seglay{useNum: 1, marked: true, batches: []batchlay{{first: 1, records: []text{"1", "2"}}}},
		seglay{useNum: 2, batches: []batchlay{{first: 3, syncedTo: 2, afterMark: true, records: []text{"torn"}}}})
	overwrite(t, fs, 2, segment.HeaderBytes+BatchHeaderSize, make([]byte, 8))
	l := open(t, fs)
	require.Equal(t, []string{"1", "2"}, l.got)
	require.Nil(t, l.dir.Get(2, 2), "the segment was freed")
	l.close(t)
}

func TestD3AnEmptySegmentDoesNotEndTheLog(t *testing.T) {
	// The second segment was prepared but is empty. Later records are in other segments.
	fs := vfs.NewMem()
	lay(t, fs, seglay{useNum: 1, batches: []batchlay{{first: 1, records: []text{"1", "2"}}}}, seglay{useNum: 2})
	want := []string{"1", "2"}
	for _, next := range []text{"3", "4", "5", "6"} {
		l := open(t, fs)
		require.Equal(t, want, l.got)
		require.NoError(t, l.append(next))
		want = append(want, string(next))
		fs = fs.CrashClone(0, 1)
	}
	l := open(t, fs)
	require.Equal(t, want, l.got)
	l.close(t)
}

// Regression: if the log was recycled and an empty segment preceded the oldest record, the log
// seemed to begin at record 1.
func TestFirstRecordAfterAnEmptySegment(t *testing.T) {
	fs := vfs.NewMem()
	lay(t, fs, seglay{useNum: 1, marked: true},
		seglay{useNum: 2, batches: []batchlay{{first: 5, syncedTo: 4, afterMark: true, records: []text{"5"}}}})
	l := open(t, fs)
	require.EqualValues(t, 5, l.First())
	require.Equal(t, []string{"5"}, l.got)
	l.close(t)
}

func TestLostEndMarkAloneIsSkipped(t *testing.T) {
	fs := vfs.NewMem()
	lay(t, fs,
		seglay{useNum: 1, batches: []batchlay{{first: 1, records: []text{"1", "2"}}}},
		seglay{useNum: 2, batches: []batchlay{{first: 3, syncedTo: 2, afterMark: true, records: []text{"3"}}}})
	l := open(t, fs)
	require.Equal(t, []string{"1", "2", "3"}, l.got)
	require.Equal(t, 1, l.skipped)
	l.close(t)
}

func TestLostEndMarkAndRecordIsDamage(t *testing.T) {
	fs := vfs.NewMem()
	lay(t, fs,
		seglay{useNum: 1, batches: []batchlay{{first: 1, records: []text{"1", "2"}}}},
		seglay{useNum: 2, batches: []batchlay{{first: 4, syncedTo: 2, afterMark: true, records: []text{"4"}}}})
	_, err := tryOpen(t, fs)
	require.ErrorIs(t, err, storeerr.Damaged)
	require.ErrorContains(t, err, "end mark is missing")
}

func TestInvalidSyncedRecordIsDamage(t *testing.T) {
	fs := vfs.NewMem()
	lay(t, fs, seglay{useNum: 1, batches: []batchlay{
		{first: 1, records: []text{"1"}}, {first: 2, syncedTo: 1, records: []text{"2"}}, {first: 3, syncedTo: 2, records: []text{"3"}}}})
	overwrite(t, fs, 1, segment.HeaderBytes+format.Block+BatchHeaderSize+recordHeader, []byte{0xff})
	_, err := tryOpen(t, fs)
	require.ErrorIs(t, err, storeerr.Damaged)
	require.ErrorContains(t, err, "later record 2 was synced")
}

func TestMissingRecordBeforeAnEndMarkIsDamage(t *testing.T) {
	fs := vfs.NewMem()
	lay(t, fs, seglay{useNum: 1, marked: true, batches: []batchlay{
		{first: 1, records: []text{"1"}}, {first: 2, records: []text{"2"}}}})
	// The mark's syncedTo is 0 here, so only the gap shows the damage.
	overwrite(t, fs, 1, segment.HeaderBytes+format.Block, make([]byte, format.Block))
	_, err := tryOpen(t, fs)
	require.ErrorIs(t, err, storeerr.Damaged)
}

func TestBatchesOfAnEarlierUseAreInvalid(t *testing.T) {
	// The old batches are at the right offsets and have the expected record numbers. Only the
	// use number is different.
	fs := vfs.NewMem()
	lay(t, fs, seglay{useNum: 7, batches: []batchlay{{first: 1, records: []text{"1", "2"}}}})
	f, err := fs.OpenRW(vfs.Join("seg", segment.Name(1)))
	require.NoError(t, err)
	putHeader(t, f, segment.Header{Kind: segment.Record, Size: segmentSize, Store: store, FileNum: 1, UseNum: 8})
	l := open(t, fs)
	require.Empty(t, l.got)
	l.close(t)
}

func TestHeaderIsSyncedBeforeTheFirstBatch(t *testing.T) {
	// Otherwise a crash could lose the header but keep a batch, and the use number would be
	// used twice.
	tr := vfs.NewTrace(vfs.NewMem(), vfs.OpWrite|vfs.OpSyncs)
	l := open(t, tr)
	tr.Take()
	require.NoError(t, l.append("1"))
	name := vfs.Join("seg", segment.Name(1))
	require.Equal(t, []string{
		"write " + name + " 0+8192", "sync " + name + " 0+0", "syncdir seg 0+0", // preallocated, with zeros for the header
		"write " + name + " 0+4096", "syncdata " + name + " 0+0", // two copies of the header
		"write " + name + " 4096+4096", "syncdata " + name + " 0+0",
		"write " + name + " 8192+4096", "syncdata " + name + " 0+0", // the batch
	}, tr.Take())
	require.NoError(t, l.append("2", "3"))
	require.Equal(t, []string{"write " + name + " 12288+4096", "syncdata " + name + " 0+0"}, tr.Take(), "one write and one sync per batch")
	l.close(t)
}
