package stopped

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/tablet"
)

// The second sort joins a bookmark from several records, which must give the version all of its chunks in order.
func FuzzABookmarkIsJoinedFromItsRecords(f *testing.F) {
	f.Add("a/b", []byte("row"), []byte("reference"), []byte{0, 0, 0, 1, 3}, uint8(3))
	f.Add("\xff\x00", []byte{}, []byte{}, []byte{}, uint8(0))
	f.Fuzz(func(t *testing.T, key string, row, ref, note []byte, count uint8) {
		var joined [][]byte
		o := diskOrder{byPosition: func(record []byte) { joined = append(joined, bytes.Clone(record)) }}
		var chunks []carriedChunk
		for i := range count % (maxCarriedChunks + 1) {
			one := []carriedChunk{{on: chain.ChainID(i), id: chain.ChunkID{Ordinal: uint32(i)}, dir: int(i), ref: ref}}
			require.NoError(t, o.join(codec.Append(versionRecord(1, i, position{dir: int(i)}), &one, chunksSchema)))
			chunks = append(chunks, one...)
		}
		mark := bookmark{key: key, listed: tablet.Result{Object: &tablet.ObjectResult{}}, rows: []carriedRow{{ref, row, true}}, note: note}
		require.NoError(t, o.join(codec.Append(versionRecord(1, bookmarkIndex, position{}), &mark, bookmarkSchema)))
		require.Len(t, joined, 1)
		require.Equal(t, position{}.encode(), joined[0][:positionBytes], "the first chunk has the position")

		v, gotNote, err := reopen(joined[0][positionBytes+numberBytes:], []*span{{complete: []*replica{{}}}})
		require.NoError(t, err)
		want, got := []any{key, note, mark.rows, chunks}, []any{v.Key, gotNote, v.carried, v.chunks}
		require.Empty(t, cmp.Diff(want, got, cmpopts.EquateEmpty(), cmp.AllowUnexported(carriedRow{}, carriedChunk{})))
	})
}
