package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/vfs"
)

func TestOrderedReaderAgreesWithGetInAnyOrder(t *testing.T) {
	s := open(t, vfs.NewMem())
	defer s.Close()
	require.NoError(t, appendAll(s, CreateReplica(ix, chain.KindIndex)))
	commit(t, s, ix, entryOf(1, bodyRow("bb"), chunkBytes(1, 10)))
	require.NoError(t, s.Maintain()) // one row is in a table, and one in the memtable
	commit(t, s, ix, entryOf(2, bodyRow("d"), chunkBytes(2, 1000)))
	r, err := s.Reader(ix)
	require.NoError(t, err)
	defer r.Close()
	commit(t, s, ix, entryOf(3, bodyRow("c"), chunkBytes(3, 10)))
	require.NoError(t, r.WithOrdered(func(ordered OrderedReader) error {
		for _, key := range []string{"a", "b", "bb", "bb", "c", "d", "e", "d", "b", "bb"} {
			value, ok, err := ordered.Get([]byte(key))
			require.NoError(t, err)
			require.Equal(t, key == "bb" || key == "d", ok, key)
			require.Empty(t, value, "a body row has no value")
		}
		return nil
	}))
}
