package gc

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
)

// A chunk that came out of the sort with another key would be taken for an orphan.
func FuzzAListedChunkReadsBack(f *testing.F) {
	f.Add("a/b", []byte("a bucket and a blob, 16 bytes each"), uint32(1), uint64(2), int64(1_700_000_000_123), uint32(4096))
	f.Add("", []byte{}, uint32(1<<31), uint64(1<<63), int64(-1), uint32(1<<31))
	f.Fuzz(func(t *testing.T, key string, ids []byte, ordinal uint32, on uint64, stamp int64, size uint32) {
		want := listedChunk{data.Header{ID: chain.ChunkID{Ordinal: ordinal}, Key: key, Stamp: stamp, Size: size}, chain.ChainID(on)}
		n := copy(want.Bucket[:], ids)
		copy(want.ID.Blob[:], ids[n:])
		require.Equal(t, want, decodeListed(appendListed(nil, want)))
	})
}
