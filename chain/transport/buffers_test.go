package transport

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestBuffersHaveTheRequestedLength(t *testing.T) {
	for _, n := range []int{0, 1, bufferUnit, bufferUnit + 1, 2 * bufferUnit, 2*bufferUnit - 1, chain.MaxChunk, chain.MaxChunk + bufferUnit} {
		p := GetBuffer(n)
		require.Len(t, p, n)
		PutBuffer(p)
	}
}
