package objectd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
)

// Two disk images can begin with the same bytes, and two stores can have the same name for different bytes.
func TestChunksThatAgreeInOneShardAreNotCloned(t *testing.T) {
	holders := []chain.ChainID{5, 1, 2, 3, 4}
	contentOf := func(lastSum uint32, extent uint64) string {
		return sharedContent(chain.DefaultCode, holders, func(id chain.ChainID) data.Chunk {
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
