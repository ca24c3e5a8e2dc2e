package objectd

import (
	"testing"

	"catena/chain/data"

	"github.com/stretchr/testify/require"
)

func TestRecheckOfLastingDamageReadsOneBlock(t *testing.T) {
	const size = 8*data.BlockSize + 1
	s := suspect{chunk: data.Chunk{Header: data.Header{Size: size}}}
	check := func(bad int) (bytesRead int) {
		require.Equal(t, bad >= 0, s.findBadBlock(func(p []byte, off uint32) bool {
			bytesRead += len(p)
			return int(off) != bad*data.BlockSize
		}))
		return bytesRead
	}
	require.Equal(t, 7*data.BlockSize, check(6))
	require.Equal(t, data.BlockSize, check(6))
	require.Equal(t, size, check(5), "an earlier block")
	require.Equal(t, size, check(-1), "no damage")
}
