package disktest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

func TestWritesAreSortedButReadsAreNot(t *testing.T) {
	d := New(vfs.NewMem())
	f, err := d.Create("file")
	require.NoError(t, err)
	block := make([]byte, 4096)
	offsets := []int64{8192, 0, 4 << 20, 4096}
	for _, off := range offsets {
		_, err = f.WriteAt(block, off)
		require.NoError(t, err)
	}
	require.NoError(t, f.SyncData())
	require.Equal(t, Counts{Seeks: 2, Flushes: 1, WrittenBytes: 4 * 4096}, d.Take())

	for _, off := range append(offsets, 12288) {
		_, err = f.ReadAt(block, off)
		require.NoError(t, err)
	}
	require.Equal(t, Counts{Seeks: 4, ReadBytes: 5 * 4096, SkippedBytes: 4096}, d.Take())
}
