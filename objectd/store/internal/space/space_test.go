package space

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

const segmentSize = 512 << 10

// begin returns an empty space whose oldest reader has generation *reader.
func begin(t *testing.T, reader *uint64) *Space { return beginOn(t, vfs.NewMem(), reader) }

func beginOn(t *testing.T, fs vfs.FS, reader *uint64) *Space {
	require.NoError(t, fs.MkdirAll("seg"))
	failure := storeerr.NewFailure("seg", func(err *storeerr.Error) { t.Error(err) })
	d, err := segment.Open(segment.Config{FS: fs, Path: "seg", Store: chain.StoreID{1}, Size: segmentSize, MaxOpen: 8,
		Floor: func() uint64 { return 1 }, Failure: failure})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, d.Close()) })
	return New(Config{Segments: d, IsClear: func(gen uint64) bool { return gen < *reader }, Wake: func() {}, Failure: failure})
}

func reserve(t *testing.T, s *Space, n uint32) Extent {
	t.Helper()
	_, e, err := s.Reserve(n, false)
	require.NoError(t, err)
	return e
}

func TestReleasedSpaceIsReusedOnlyAtTheEnd(t *testing.T) {
	var reader uint64
	s := begin(t, &reader)
	first, last := reserve(t, s, 100_000), reserve(t, s, 100_000)
	s.Release(last)
	require.Equal(t, last, reserve(t, s, 100_000))
	s.Release(first)
	require.NotEqual(t, first, reserve(t, s, 100_000))
	require.EqualValues(t, 200_000, s.Stats().Reserved)
}

// A segment is freed when no clone shares its content, the removals are durable in the rows, and
// no older reader is left.
func TestSegmentIsFreedWhenNothingNeedsIt(t *testing.T) {
	reader := uint64(5)
	s := begin(t, &reader)
	e := reserve(t, s, 300_000)
	s.Seal(e)
	s.Ref(e)
	s.Unref(e, 10, 5)
	reclaim := func(position uint64) bool {
		freed, err := s.Reclaim(position, 11, 1)
		require.NoError(t, err)
		return freed
	}
	require.False(t, reclaim(20), "the clone needs it")
	require.Equal(t, Stats{Chunks: 1, Bytes: 300_000}, s.Stats())
	s.Unref(e, 11, 5)
	require.True(t, s.CanReclaim())
	require.False(t, reclaim(11), "record 11 is not durable in the rows")
	require.False(t, reclaim(12), "a reader is left")
	reader = 6
	require.True(t, reclaim(12))
	require.False(t, s.CanReclaim())
	require.Zero(t, s.Stats())
}

// A chunk can be found in the rows, and cloned, before Seal is called. The clone's reference was lost,
// and its content was freed with the source.
func TestACloneMayPrecedeTheSeal(t *testing.T) {
	var reader uint64
	s := begin(t, &reader)
	e := reserve(t, s, 100_000)
	s.Ref(e)
	s.Seal(e)
	require.Equal(t, 2, s.Refs(e))
	s.Unref(e, 10, 5)
	require.False(t, s.CanReclaim())
	require.Equal(t, Stats{Chunks: 1, Bytes: 100_000}, s.Stats())
}

// A full disk can refuse a hole, although that would free space. This is no failure of the disk.
func TestAFullDiskRefusesAHole(t *testing.T) {
	reader := uint64(9)
	full, holes := true, 0
	fs := &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpPunch && full {
			return vfs.ErrNoSpace
		}
		if op.Kind == vfs.OpPunch {
			holes++
		}
		return nil
	}}
	s := beginOn(t, fs, &reader)
	e, other := reserve(t, s, 100_000), reserve(t, s, 100_000)
	s.Seal(e)
	s.Seal(other)
	s.Unref(e, 10, 5)
	for range 2 {
		_, err := s.Reclaim(20, 11, 1)
		require.NoError(t, err)
		require.Zero(t, holes)
	}
	full = false
	_, err := s.Reclaim(20, 11, 1)
	require.NoError(t, err)
	require.Equal(t, 1, holes)
}

// Regression: while a disk hung in the creation of a segment, the process had no metrics.
func TestStatsDoNotWaitForANewSegment(t *testing.T) {
	var reader uint64
	var s *Space
	created := false
	s = beginOn(t, &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate {
			created = true
			require.Zero(t, s.Stats())
		}
		return nil
	}}, &reader)
	reserve(t, s, 100_000)
	require.True(t, created)
}

// Regression: chunks below 64 KiB kept their space while their segment had a live one. A client that overwrote one key
// filled the disks with them.
func TestSmallChunksReturnTheirSpace(t *testing.T) {
	reader := uint64(1)
	var punched int64
	s := beginOn(t, &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpPunch {
			punched += op.N
		}
		return nil
	}}, &reader)
	s.Seal(reserve(t, s, 1))
	for range 50 {
		e := reserve(t, s, 8<<10)
		s.Seal(e)
		s.Unref(e, 1, 0)
	}
	_, err := s.Reclaim(2, 1, 1)
	require.NoError(t, err)
	require.EqualValues(t, 50*8<<10, punched)
}
