package store

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// putHeader writes both copies of a segment's header.
func putHeader(t *testing.T, f vfs.File, h segment.Header) {
	t.Helper()
	for off := range int64(2) {
		_, err := f.WriteAt(h.Encode(), off*format.Block)
		require.NoError(t, err)
	}
}

// appendRecord encodes a record and sets its number and location.
func appendRecord(b []byte, r *Record, no, useNum uint64, off int64) []byte {
	b, at := wal.AppendRecord(b, (*encoder)(r), no, useNum, off)
	(*encoder)(r).Placed(no, at)
	return b
}

// seglay describes a handwritten record segment.
type seglay struct {
	useNum  uint64
	batches []batchlay
	// marked writes the end mark of a segment without batches.
	marked bool
}

type batchlay struct {
	first, syncedTo uint64
	afterMark       bool
	recs            []Record
}

// lay creates a store directory with these record segments, in the files 1, 2, ...
func lay(t *testing.T, fs vfs.FS, segs ...seglay) {
	t.Helper()
	require.NoError(t, fs.MkdirAll("d/seg"))
	id := identity.Identity{Store: testStore, SegmentSize: MinSegmentSize}
	require.NoError(t, vfs.WriteFile(fs, "d", identity.FileName, id.Encode()))
	for i, l := range segs {
		f, err := fs.Create(vfs.Join("d/seg", segment.Name(uint32(i+1))))
		require.NoError(t, err)
		require.NoError(t, f.Preallocate(MinSegmentSize))
		putHeader(t, f, segment.Header{Kind: segment.Record, Size: MinSegmentSize, Store: testStore, FileNum: uint32(i + 1), UseNum: l.useNum})
		end := int64(segment.HeaderBytes)
		for _, b := range l.batches {
			buf := make([]byte, wal.BatchHeaderSize)
			for j := range b.recs {
				buf = appendRecord(buf, &b.recs[j], b.first+uint64(j), l.useNum, end)
			}
			h := wal.BatchHeader{Length: uint32(len(buf) - wal.BatchHeaderSize), Count: uint32(len(b.recs)), First: b.first, SyncedTo: b.syncedTo, AfterMark: b.afterMark}
			h.Put(buf, l.useNum, end)
			_, err := f.WriteAt(buf, end)
			require.NoError(t, err)
			end += format.Align(int64(len(buf)))
		}
		if l.marked {
			buf := binary.LittleEndian.AppendUint32(make([]byte, wal.BatchHeaderSize), format.Seed(l.useNum, uint64(end)))
			mark := wal.BatchHeader{Mark: true, Length: 4}
			mark.Put(buf, l.useNum, end)
			_, err := f.WriteAt(buf, end)
			require.NoError(t, err)
		}
		require.NoError(t, f.Sync())
		require.NoError(t, f.Close())
	}
	for _, d := range []string{"/", "d", "d/seg"} {
		require.NoError(t, fs.SyncDir(d))
	}
}
