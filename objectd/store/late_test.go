package store

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/vfs"
)

// A disk can take long to report a bad block. If the chunk was removed or repaired in the meantime, the
// error must not count as damage: it would be reported, and repaired, forever.
func TestAReadErrorMayComeTooLate(t *testing.T) {
	clone := data.Header{ID: chunkID(3), Key: "clone", Size: 500}
	wantDamaged := 0
	late := func(read func(s *Store) error, replace func(s *Store)) error {
		var block atomic.Bool
		began, end := make(chan bool, 1), make(chan bool)
		fs := &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
			if op.Kind != vfs.OpRead || !strings.HasSuffix(op.Name, ".seg") || !block.Swap(false) {
				return nil
			}
			began <- true
			<-end
			return vfs.ErrIO
		}}
		s := open(t, fs)
		require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
		require.NoError(t, writeChunk(s, dt, 1, 70_000))
		require.NoError(t, cloneChunk(t, s, clone, 1, 100))
		block.Store(true)
		result := make(chan error, 1)
		go func() { result <- read(s) }()
		<-began
		s.damage.Chunks.Note(dt, chunkID(1), "found by another read")
		replace(s)
		end <- true
		err := <-result
		require.Len(t, s.Damaged(), wantDamaged)
		require.NoError(t, s.Close())
		return err
	}
	read := func(s *Store) error { _, err := readChunk(s, dt, chunkID(1), 0, 70_000); return err }
	remove := func(s *Store) {
		require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(1), clone.ID})))
	}
	require.ErrorIs(t, late(read, remove), ErrGone)
	require.NoError(t, late(read, func(s *Store) { require.NoError(t, writeChunk(s, dt, 1, 70_000)) }))
	// These read the clone, because its blocks are not those of its source.
	_ = late(func(s *Store) error { _, _, err := s.List(dt, chain.ChunkID{}, 10); return err }, remove)
	_ = late(func(s *Store) error { _, err := s.Chunk(dt, clone.ID); return err }, remove)

	// Regression: the late error erased the mark of a replacement that was damaged too.
	wantDamaged = 1
	_ = late(read, func(s *Store) {
		require.NoError(t, writeChunk(s, dt, 1, 70_000))
		s.damage.Chunks.Note(dt, chunkID(1), "found by the read back")
	})
}
