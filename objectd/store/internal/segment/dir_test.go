package segment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

const size = 64 << 10

var store = chain.StoreID{1}

func open(t *testing.T, fs vfs.FS) *Dir {
	t.Helper()
	require.NoError(t, fs.MkdirAll("seg"))
	d, err := Open(Config{FS: fs, Path: "seg", Store: store, Size: size, MaxOpen: 2,
		Floor: func() uint64 { return 7 }, Failure: storeerr.NewFailure("seg", func(*storeerr.Error) {})})
	require.NoError(t, err)
	return d
}

// A file is reused, and each use has a higher number, also after a restart.
func TestEachUseHasAHigherNumber(t *testing.T) {
	fs := vfs.NewMem()
	d := open(t, fs)
	a, err := d.Take(Record, 0)
	require.NoError(t, err)
	b, err := d.Take(Chunk, 0)
	require.NoError(t, err)
	require.Equal(t, []uint64{1, 2}, []uint64{a.UseNum, b.UseNum})
	require.NoError(t, d.Free(a, 1))
	require.Nil(t, d.Get(1, 1), "the first use has ended")
	require.NoError(t, d.Close())

	d = open(t, fs)
	require.EqualValues(t, 7, d.Floor())
	require.Empty(t, d.ByKind(Record))
	require.Len(t, d.ByKind(Chunk), 1)
	c, err := d.Take(Record, 0)
	require.NoError(t, err)
	require.Equal(t, []uint64{1, 4}, []uint64{uint64(c.FileNum), c.UseNum})
	require.NoError(t, d.Close())
}

// Free keeps only some files, and none that was truncated.
func TestFreeRemovesFilesThatAreNotNeeded(t *testing.T) {
	fs := vfs.NewMem()
	d := open(t, fs)
	var files []*File
	for range 3 {
		f, err := d.Take(Record, 0)
		require.NoError(t, err)
		files = append(files, f)
	}
	require.NoError(t, files[0].Truncate(HeaderBytes))
	for _, f := range files {
		require.NoError(t, d.Free(f, 1))
	}
	names, err := fs.List("seg")
	require.NoError(t, err)
	require.Equal(t, []string{Name(2)}, names)
	n, bytes := d.Count()
	require.Equal(t, 1, n[Free])
	require.EqualValues(t, size, bytes)
	require.NoError(t, d.Close())
}

// If the copies of a header differ, the newer one counts and is written again.
func TestNewerCopyOfAHeaderCounts(t *testing.T) {
	fs := vfs.NewMem()
	d := open(t, fs)
	f, err := d.Take(Record, 0)
	require.NoError(t, err)
	h := Header{Kind: Chunk, Size: size, Store: store, FileNum: 1, UseNum: 9}
	_, err = f.WriteAt(h.Encode(), 0)
	require.NoError(t, err)
	require.NoError(t, d.Close())

	d = open(t, fs)
	require.NotNil(t, d.Get(1, 9))
	b, err := d.Get(1, 9).ReadBlocks(0, HeaderBytes)
	require.NoError(t, err)
	require.Equal(t, b[:format.Block], b[format.Block:])
	require.NoError(t, d.Close())
}

// FuzzHeader decodes headers. Decoding must not panic.
func FuzzHeader(f *testing.F) {
	h := Header{Kind: Record, Size: size, Store: store, FileNum: 1, UseNum: 1}
	f.Add(h.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := decodeHeader(b, store); h != nil {
			require.NoError(t, err)
			again, err := decodeHeader(h.Encode(), store)
			require.NoError(t, err)
			require.Equal(t, h, again)
		}
	})
}
