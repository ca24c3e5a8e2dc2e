package vfs

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// scattered returns n aligned buffers with random bytes. None is adjacent to the next.
func scattered(n, size int) (bufs [][]byte) {
	memory := make([]byte, max(n*(size+BlockSize), 1<<20)) // begins at a page
	rand.Read(memory)
	for i := range n {
		bufs = append(bufs, memory[i*(size+BlockSize):][:size])
	}
	return bufs
}

func TestAlignedBuffersFormOneWriteWithoutACopy(t *testing.T) {
	bufs := scattered(4, 256<<10)
	bufs[2] = bufs[2][:BlockSize+5]
	blocks, after, n := cutAligned(bufs)
	require.Equal(t, 512<<10+BlockSize, n)
	require.Len(t, blocks, 3)
	for i := range blocks {
		require.Same(t, &bufs[i][0], &blocks[i][0])
	}
	require.Equal(t, [][]byte{bufs[2][BlockSize:], bufs[3]}, after)
	require.Len(t, bufs[2], BlockSize+5, "the argument is unchanged")
}

func TestWriteDirectAcceptsMoreBuffersThanASystemCall(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	f, err := NewOS().Create(name)
	require.NoError(t, err)
	defer f.Close()
	bufs := scattered(maxIovecs+3, BlockSize)
	require.NoError(t, f.WriteDirect(bufs, 0))
	got, err := os.ReadFile(name)
	require.NoError(t, err)
	require.True(t, bytes.Equal(bytes.Join(bufs, nil), got))
}
