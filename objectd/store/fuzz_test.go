package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
	"catena/chain/index"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/wal"
)

func fuzzRecords() []Record {
	return []Record{
		created(), mark(1), DropReplica(dt, chain.KindData), Truncate(ix, 3, 4), BeginInstall(ix),
		Entry(ix, entryOf(1, putRow("a", "b"), []byte("pay"))), Entry(ix, entryOf(2, putRow("a", "b"), nil)),
		Remove(dt, []chain.ChunkID{chunkID(1), chunkID(2)}),
		{key: ix, origin: 7, content: &pageRecord{rows: []pageRow{{key: []byte("k"), value: []byte("v")}, {key: []byte("b"), payload: []byte("pay"), hasPayload: true, rev: 3, origin: 2}}}},
		{key: ix, content: &endInstallRecord{index.Applied{Epoch: chain.Epoch{Recovery: 1, N: 2}, Seq: 3, Digest: 4, Rev: 5, Time: 6}}},
		{key: dt, content: &chunkRecord{chunk: &sealedChunk{header: data.Header{ID: chunkID(1), Bucket: chain.BucketID{1}, Key: "k", Stamp: 2, Size: 70_000}, extent: space.Extent{FileNum: 1, UseNum: 2, Off: 8192, N: 70_000}, sums: data.Sums{1, 2}}}},
		{key: dt, content: &chunkRecord{chunk: &sealedChunk{header: data.Header{ID: chunkID(1), Size: 10}, extent: space.Extent{FileNum: 1, UseNum: 2, Off: 8192, N: 70_000}, sums: data.Sums{1, 2}, offset: 5, clone: true}}},
		{key: dt, content: &chunkRecord{chunk: &sealedChunk{header: data.Header{ID: chunkID(1), Size: 10}, extent: space.Extent{FileNum: 1, UseNum: 2, Off: 8192, N: 10}, sums: data.Sums{1}}, replaced: fuzzQuarantine()}},
		{key: dt, content: &quarantineRecord{copy: fuzzQuarantine()}}, {key: dt, content: &quarantineRecord{}}, {key: dt, origin: 7, content: &quarantineRecord{copy: fuzzQuarantine()}},
		{key: dt, content: &dropQuarantineRecord{ids: []chain.ChunkID{chunkID(1)}, no: 9}}, {key: dt, content: &dropQuarantineRecord{}},
		{key: ix, content: &imageRecord{of: chain.KindIndex, state: []byte("s"), applied: index.Applied{Seq: 9}}},
	}
}

func fuzzQuarantine() *quarantinedCopy {
	return &quarantinedCopy{why: "why", chunk: &sealedChunk{header: data.Header{ID: chunkID(1), Size: 10}, extent: space.Extent{FileNum: 1, UseNum: 1, Off: 4096, N: 10}, sums: data.Sums{2}}}
}

// Every kind of record decodes to what was encoded.
func TestRecordRoundTrip(t *testing.T) {
	for _, r := range fuzzRecords() {
		b := appendRecord(make([]byte, 48), &r, 12, 34, 8192)
		raw, n := wal.ReadRecord(b[48:], 12, 34, 8192+48)
		require.Equal(t, len(b)-48, n)
		got, err := decodeRecord(raw)
		require.NoError(t, err)
		require.LessOrEqual(t, int64(n), r.size())
		again := appendRecord(make([]byte, 48), &got, 12, 34, 8192)
		require.Equal(t, b, again)
		for _, wrong := range []struct{ no, useNum, off uint64 }{{13, 34, 8240}, {12, 35, 8240}, {12, 34, 8241}} {
			_, n := wal.ReadRecord(b[48:], wrong.no, wrong.useNum, int64(wrong.off))
			require.False(t, n > 0 && wrong.off == 8240, "the checksum depends on the record number and the incarnation")
		}
	}
}

// FuzzRecord decodes the fields of records with valid checksums. Decoding must not panic, and a
// decoded record must survive another round trip.
func FuzzRecord(f *testing.F) {
	for _, r := range fuzzRecords() {
		f.Add((*encoder)(&r).AppendFields(nil, 1, 0), []byte("payload"))
	}
	f.Fuzz(func(t *testing.T, head, pay []byte) {
		r, err := decodeFields(head, pay)
		if err != nil {
			return
		}
		b := appendRecord(nil, &r, 1, 1, 0)
		raw, n := wal.ReadRecord(b, 1, 1, 0)
		require.Equal(t, len(b), n)
		again, err := decodeRecord(raw)
		require.NoError(t, err)
		require.Equal(t, b, appendRecord(nil, &again, 1, 1, 0))
	})
}

// FuzzDisk decodes the other structures that are read from a disk.
func FuzzDisk(f *testing.F) {
	id := identity.Identity{Store: testStore, SegmentSize: MinSegmentSize}
	f.Add(id.Encode())
	f.Add(appendPlace(appendRowHead(nil, rowHead{tag: tagPlace, useNum: 1, rev: 2, origin: 3}), wal.Place{FileNum: 1, Off: 2, N: 3, CRC: 4}))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = identity.Decode(b)
		if rh, rest, err := parseRowHead(b); err == nil {
			_, _ = parsePlace(rest, rh.useNum)
		}
		_, _, _, _ = parseChunkRow(b)
		_, _ = parseQuarantineRow(quarantineKey(dt, chunkID(1), 2), b)
		_, _, _, _ = parseQuarantineKey(b)
		_, _ = parseUvarint(b)
		_ = codec.Decode("scan", b, &lastScan{}, lastScanSchema)
	})
}
