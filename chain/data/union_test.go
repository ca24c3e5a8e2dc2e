package data

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// The union has chunks that only one list has, and skips none although the pages end at different ids.
func TestUnionEndsWithTheShortestUnfinishedPage(t *testing.T) {
	header := func(n byte) Header { return Header{ID: chain.ChunkID{Blob: chain.BlobID{n}}} }
	var u Union[string]
	chunks, more := u.Page()
	require.Empty(t, chunks)
	require.False(t, more)

	u.Add("a", []Header{header(1), header(3)}, false)
	_, more = u.Page()
	require.False(t, more)

	u.Add("b", []Header{header(1), header(3), header(5)}, true)
	u.Add("c", []Header{header(2), header(3), header(4)}, true)
	chunks, more = u.Page()
	require.True(t, more)
	require.Equal(t, []ListedChunk[string]{
		{header(1), []string{"a", "b"}}, {header(2), []string{"c"}}, {header(3), []string{"a", "b", "c"}}, {header(4), []string{"c"}},
	}, chunks)
}
