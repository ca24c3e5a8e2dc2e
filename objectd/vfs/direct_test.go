package vfs

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Buffers are written as they are, joined or copied, depending on their addresses and lengths.
func TestWriteDirectAcceptsAnyBuffers(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random, memory := rand.New(source), make([]byte, 8<<20) // begins at a page
	_, _ = source.Read(memory)
	name := filepath.Join(t.TempDir(), "f")
	f, err := NewOS().Create(name)
	require.NoError(t, err)
	defer f.Close()
	for range 60 {
		var bufs [][]byte
		at, total := 0, 0
		for range 1 + random.IntN(5) {
			at += []int{0, 0, 1, BlockSize}[random.IntN(4)]
			n := []int{0, 5, BlockSize, 256 << 10, 600 << 10, 1<<20 + 7}[random.IntN(6)]
			bufs, at, total = append(bufs, memory[at:at+n]), at+n, total+n
		}
		bufs = append(bufs, memory[at:][:(BlockSize-total%BlockSize)%BlockSize])
		want := bytes.Join(bufs, nil)
		require.NoError(t, f.WriteDirect(bufs, BlockSize))
		got, err := os.ReadFile(name)
		require.NoError(t, err)
		require.True(t, len(want) == 0 || bytes.HasPrefix(got[BlockSize:], want))
	}
}
