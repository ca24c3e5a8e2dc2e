package vfs

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"runtime"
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

// A page may hold several blocks. The step arm64 of .ci/long runs this with pages of 16 KiB.
func TestAReadWithoutDirectIOReachesTheDiskAnywhereInAPage(t *testing.T) {
	runtime.LockOSThread() // for blocksRead
	defer runtime.UnlockOSThread()
	file, err := NewOS().Create(filepath.Join(t.TempDir(), "f"))
	require.NoError(t, err)
	defer file.Close()
	f, page := file.(*osFile), int64(os.Getpagesize())
	// pagesRead caches three pages, and returns about how many of them a read then takes from the disk.
	pagesRead := func(read func() (int, error)) int64 {
		require.NoError(t, f.Truncate(0))
		for i := range int64(3) { // Linux may cache a longer write as one large page
			_, err := f.WriteAt(make([]byte, page), i*page)
			require.NoError(t, err)
		}
		require.NoError(t, f.Sync())
		before := blocksRead()
		_, err := read()
		require.NoError(t, err)
		return (blocksRead() - before) * statBlock / page
	}
	p := make([]byte, 2)
	uncached := pagesRead(func() (int, error) {
		f.Uncache(0, 0)
		return f.ReadAt(p, 0)
	})
	if uncached == 0 {
		t.Skip("the file system keeps its files in memory, or does not count reads")
	}
	for off, want := range map[int64]int64{0: 1, page / 2: 1, page - 2: 1, page - 1: 2} {
		require.GreaterOrEqual(t, pagesRead(func() (int, error) { return f.readEvicted(p, off, os.ErrNotExist) }), want, "offset %d", off)
	}
}
