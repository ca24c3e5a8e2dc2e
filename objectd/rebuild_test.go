package objectd

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
)

// Two disk images can begin with the same bytes, and two stores can have the same name for different bytes.
func TestChunksThatAgreeInOneShardAreNotCloned(t *testing.T) {
	positions := []chain.ChainID{1, 2, 3, 4, 5}
	contentOf := func(lastSum uint32, extent uint64) string {
		return sharedContent(chain.DefaultCode, data.Header{}, positions, func(id chain.ChainID) data.Chunk {
			shard := data.Chunk{Sums: data.Sums{1}, Content: data.ContentID{Extent: [3]uint64{extent}}}
			if id == 4 {
				shard.Sums[0] = lastSum
			}
			return shard
		})
	}
	require.NotEmpty(t, contentOf(1, 7))
	require.Equal(t, contentOf(1, 7), contentOf(1, 7))
	require.NotEqual(t, contentOf(1, 7), contentOf(2, 7))
	require.Empty(t, contentOf(1, 0), "no other chunk shares its bytes")
}

func TestSharedContentNeedsAnyKShardsOfTheChunk(t *testing.T) {
	h := data.Header{Size: 1}
	contentWithout := func(others ...chain.ChainID) string {
		return sharedContent(chain.DefaultCode, h, []chain.ChainID{1, 2, 3, 4, 5}, func(id chain.ChainID) data.Chunk {
			shard := data.Chunk{Header: h, Sums: data.Sums{1}, Content: data.ContentID{Extent: [3]uint64{7}}}
			if slices.Contains(others, id) {
				shard.Header.Size++
			}
			return shard
		})
	}
	require.NotEmpty(t, contentWithout(1))
	require.NotEqual(t, contentWithout(1), contentWithout(2), "the checksums of different positions are not comparable")
	require.Empty(t, contentWithout(1, 5), "three shards do not determine the chunk")
}
