package store

import (
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/vfs"
)

func TestDiskOrderIsTheOrderOfWritingAndContinuesAtAnyMark(t *testing.T) {
	fs := vfs.NewMem()
	cfg := testConfig(fs)
	cfg.SortBytes, cfg.forwardFrom = 500, 1000
	s, err := Open(cfg)
	require.NoError(t, err)
	defer s.Close()
	other, unwanted := Key{Chain: 71, Incarnation: 1}, Key{Chain: 72, Incarnation: 1}
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData), CreateReplica(other, chain.KindData), CreateReplica(unwanted, chain.KindData)))
	var chunks, payloads []string
	for i, n := range rand.New(rand.NewPCG(1, 0)).Perm(90) {
		k := []Key{dt, other, unwanted}[n%3]
		require.NoError(t, writeChunk(s, k, n+1, 4096))
		if k != unwanted {
			chunks = append(chunks, fmt.Sprint(k, chunkID(n+1)))
		}
		commit(t, s, ix, entryOf(uint64(i+1), bodyRow(fmt.Sprint(n)), chunkBytes(n, 1000)))
		payloads = append(payloads, fmt.Sprint(n))
	}
	list := func(after []byte, replicas ...Key) (names []string, marks [][]byte) {
		order := s.InDiskOrder(t.Context(), replicas, after)
		defer order.Close()
		for l, err := order.Next(); err != io.EOF; l, err = order.Next() {
			require.NoError(t, err)
			name := string(l.Row)
			if l.Row == nil {
				name = fmt.Sprint(l.Key, l.Header.ID)
			}
			names, marks = append(names, name), append(marks, l.Mark)
		}
		return names, marks
	}
	names, _ := list(nil, ix)
	require.Equal(t, payloads, names)
	names, marks := list(nil, other, dt)
	require.Equal(t, chunks, names)
	names, _ = list(marks[20], dt, other)
	require.Equal(t, chunks[21:], names)
	left, err := fs.List(vfs.Join(cfg.Dir, sortDir))
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestASortGetsHalfOfWhatANearlyFullDiskHasLeft(t *testing.T) {
	fs := vfs.NewMem()
	fs.SetCapacity(20 * MinSegmentSize)
	s := open(t, fs)
	defer s.Close()
	other, err := fs.Create("other")
	require.NoError(t, err)
	require.NoError(t, other.Preallocate(s.free.read(0)-3*MinSegmentSize))
	free := s.free.read(0)
	require.Less(t, free, s.Headroom())
	hasRoom := s.SortConfig().HasRoom
	require.True(t, hasRoom(free/4))
	require.False(t, hasRoom(free*3/4))
}
