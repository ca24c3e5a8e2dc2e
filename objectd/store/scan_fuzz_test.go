package store

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"catena/chain/codec"
)

// A scan frees the space that it finds in no row, so its short decoder must find the same extent as a read.
func FuzzAScanFindsTheExtentOfAChunk(f *testing.F) {
	for _, r := range fuzzRecords() {
		if c, ok := r.content.(*chunkRecord); ok {
			f.Add(encodeChunkRow(&r, c.chunk))
		}
	}
	f.Fuzz(func(t *testing.T, row []byte) {
		var got sealedChunk
		errScanned := got.parseSizes(row)
		want, _, _, err := parseChunkRow(row)
		if err != nil {
			return
		}
		require.NoError(t, errScanned)
		require.Equal(t, []any{want.extent, want.header.Size, want.clone}, []any{got.extent, got.header.Size, got.clone})
	})
}

func FuzzTheLastScanReadsBack(f *testing.F) {
	sizes := []scannedReplica{{key: ix, rest: 1 << 40, middle: Middle{Bytes: 7, Key: []byte("k")}}, {key: dt}}
	sample := lastScan{replicas: 1 << 63, sizes: sizes, live: liveness{count: 1, bytes: 2, rows: 3}, scanned: 4, dead: 5, took: time.Minute}
	f.Add(codec.Append(nil, &sample, lastScanSchema))
	f.Fuzz(func(t *testing.T, row []byte) {
		var scan, again lastScan
		if codec.Decode("scan", row, &scan, lastScanSchema) != nil {
			return
		}
		require.LessOrEqual(t, len(scan.sizes), len(row))
		require.NoError(t, codec.Decode("scan", codec.Append(nil, &scan, lastScanSchema), &again, lastScanSchema))
		require.Empty(t, cmp.Diff(scan, again, cmpopts.EquateEmpty(), cmp.AllowUnexported(scan, scan.live, scannedReplica{})))
	})
}
