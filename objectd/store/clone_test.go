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

func cloneChunk(t *testing.T, s *Store, h data.Header, old int, offset uint32) error {
	return wait(func(done func(error)) { require.NoError(t, s.Clone(dt, h, chunkID(old), offset, done)) })
}

// Nothing can use the id of a clone that is not durable yet. A second clone leaked its reference, so
// the content was never freed.
func TestTheIDOfAQueuedCloneIsInUse(t *testing.T) {
	s := open(t, vfs.NewMem())
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 70_000))
	h := data.Header{ID: chunkID(3), Key: "clone", Size: 70_000}
	s.replicas.get(dt).mu.Lock()
	s.replicas.get(dt).cloning[h.ID] = true
	s.replicas.get(dt).mu.Unlock()
	require.ErrorIs(t, s.Clone(dt, h, chunkID(1), 0, nil), ErrInvalid)
	require.ErrorIs(t, s.Reserve(dt, h), ErrInvalid)
	delete(s.replicas.get(dt).cloning, h.ID)
	require.NoError(t, cloneChunk(t, s, h, 1, 0))
	require.Empty(t, s.replicas.get(dt).cloning)
	require.NoError(t, s.Close())
}

// A damaged chunk is repaired with a clone of good content, but not of its own. Clones of damaged
// content are known to be damaged.
func TestClonesAndDamage(t *testing.T) {
	s := open(t, vfs.NewMem())
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 70_000))
	h := data.Header{ID: chunkID(2), Key: "clone", Size: 70_000}
	require.NoError(t, cloneChunk(t, s, h, 1, 0))
	s.damage.Chunks.Note(dt, chunkID(1), "bad block")
	late := data.Header{ID: chunkID(3), Key: "clone", Size: 70_000}
	require.NoError(t, cloneChunk(t, s, late, 1, 0))
	require.Len(t, s.Damaged(), 2)
	s.damage.Chunks.Note(dt, h.ID, "bad block")

	require.ErrorIs(t, s.Clone(dt, h, late.ID, 0, nil), ErrInvalid)
	require.NoError(t, writeChunk(s, dt, 1, 70_000)) // a good copy
	require.NoError(t, cloneChunk(t, s, h, 1, 0))
	require.NoError(t, cloneChunk(t, s, late, 1, 0))
	require.Empty(t, s.Damaged())
	require.Equal(t, 3, s.Stats().Quarantined)
	for _, id := range []chain.ChunkID{h.ID, late.ID} {
		b, err := readChunk(s, dt, id, 0, 70_000)
		require.NoError(t, err)
		require.Equal(t, chunkBytes(1, 70_000), b)
	}
	require.NoError(t, s.Close())
}

// A seal becomes durable while Reserve of the same id creates a segment. Reserve then succeeded, and a
// second seal leaked the space of the first.
func TestReserveFindsAChunkThatWasJustSealed(t *testing.T) {
	var armed atomic.Bool
	began, end := make(chan bool), make(chan bool)
	s := open(t, &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpPreallocate && strings.Contains(op.Name, ".seg") && armed.Swap(false) {
			began <- true
			<-end
		}
		return nil
	}})
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	size := int(s.cfg.SegmentSize) * 6 / 10 // each chunk needs a segment
	h := headerOf(1, size)
	require.NoError(t, s.Reserve(dt, h))
	sums, err := s.WriteFrame(dt, h.ID, 0, chunkBytes(1, size), keepFrame)
	require.NoError(t, err)
	armed.Store(true)
	second := make(chan error, 1)
	go func() { second <- s.Reserve(dt, h) }()
	<-began
	require.NoError(t, wait(func(done func(error)) { s.Seal(dt, h, sums, done) }))
	end <- true
	require.ErrorIs(t, <-second, ErrInvalid)
	require.Zero(t, s.Stats().ReservedBytes)
	require.NoError(t, s.Close())
}

// Each list read the whole content of clones whose blocks are not those of their source. After a restart,
// a thousand small copies of parts kept the chains busy for minutes.
func TestChecksumsOfAClonedRangeAreComputedOnce(t *testing.T) {
	reads := 0
	s := open(t, &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".seg") {
			reads++
		}
		return nil
	}})
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 70_000))
	for i := range 10 {
		require.NoError(t, cloneChunk(t, s, data.Header{ID: chunkID(2 + i), Key: "part", Size: 60_000}, 1, 1))
	}
	for range 3 {
		l, _, err := s.List(dt, chain.ChunkID{}, 100)
		require.NoError(t, err)
		require.Equal(t, Sums(chunkBytes(1, 70_000)[1:60_001]), l[5].Sums)
	}
	require.Equal(t, 1, reads)
	require.NoError(t, s.Close())
}
