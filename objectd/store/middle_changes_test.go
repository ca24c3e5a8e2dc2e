package store

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

func TestChangeRowsDoNotCountForASplit(t *testing.T) {
	mem := vfs.NewMem()
	f := newFamily(t, mem, mem)
	root := f.addRoot()
	for n := range 8 {
		root.seq++
		row := "\x80" + string(ownerOf(n)) + "\x00\x01" + strings.Repeat("s", 16)
		commit(t, f.s, root.key, entryOf(root.seq, putRow(row, strings.Repeat("x", 20_000)), nil))
	}
	require.NoError(t, f.s.Maintain())
	require.Contains(t, [][]byte{ownerOf(31), ownerOf(32), ownerOf(33)}, f.s.Middle(ix).Key)
}
