package remote

import (
	"bytes"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestConcurrentReadsDoNotShareABuffer(t *testing.T) {
	withCluster(t, func(c *cluster) {
		var readers sync.WaitGroup
		for range 4 {
			content := randomBytes(192 << 10)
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
