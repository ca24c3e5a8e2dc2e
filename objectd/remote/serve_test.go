package remote

import (
	"bytes"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestReadBuffersHaveTheRequestedLength(t *testing.T) {
	var buffers readBuffers
	for _, n := range []int{0, 1, bufferUnit, bufferUnit + 1, 2 * bufferUnit, 2*bufferUnit - 1, chain.MaxChunk} {
		p := buffers.get(n)
		require.Len(t, p, n)
		buffers.put(p)
	}
}

func TestConcurrentReadsDoNotShareABuffer(t *testing.T) {
	withCluster(t, func(c *cluster) {
		var readers sync.WaitGroup
		for range 4 {
			content := randomBytes(3 * bufferUnit)
			e := c.putChunk(c.gw, content)
			readers.Go(func() {
				p := make([]byte, len(content))
				for range 50 {
					assert.NoError(c, c.gw.ReadChunk(c.Context(), dataChain, on(0), e.Chunk, p, 0))
					assert.True(c, bytes.Equal(content, p))
				}
			})
		}
		readers.Wait()
	})
}
