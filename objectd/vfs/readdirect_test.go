package vfs

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadDirectEqualsReadAt(t *testing.T) {
	const size = 3<<20 + 77
	f, err := NewOS().Create(Join(t.TempDir(), "f"))
	require.NoError(t, err)
	defer f.Close()
	content := make([]byte, size)
	_, _ = rand.Read(content)
	_, err = f.WriteAt(content, 0)
	require.NoError(t, err)
	for _, r := range [][2]int64{{0, 0}, {0, size}, {4095, 2}, {5, size - 5}, {size - 10, 20}, {size, 1}, {2 * size, 1}} {
		want, got := make([]byte, r[1]), make([]byte, r[1])
		wantN, wantErr := f.ReadAt(want, r[0])
		n, err := f.ReadDirect(got, r[0])
		require.Equal(t, wantErr, err, r)
		require.Equal(t, want[:wantN], got[:n], r)
	}
}
