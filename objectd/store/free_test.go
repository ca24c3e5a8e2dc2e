package store

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// secondsClock is a clock that advances only when seconds are added.
type secondsClock struct{ atomic.Int64 }

func (c *secondsClock) now() time.Time { return time.Unix(1+c.Load(), 0) }

func freeConfig(fs vfs.FS, c *secondsClock) Config {
	cfg := testConfig(fs)
	cfg.Now = c.now
	return cfg
}

// Regression: if the query for free space failed, the disk counted as full. After a temporary
// error the last value is used.
func TestTemporaryErrorOfUsageIsNotAFullDisk(t *testing.T) {
	f := vfs.NewFault(vfs.NewMem())
	var clock secondsClock
	s, err := Open(freeConfig(f, &clock))
	require.NoError(t, err)
	free := s.Free()
	require.Positive(t, free)
	f.Fail(vfs.OpUsage, nil, 0, true, syscall.ENOMEM)
	clock.Add(1)
	require.Equal(t, free, s.Free(), "the last value is used")
	require.Positive(t, f.Hits())
	require.NoError(t, s.Failed())
	require.NoError(t, s.Close())

	s, err = Open(freeConfig(f, &clock)) // there is no last value
	require.NoError(t, err)
	require.Positive(t, s.Free())
	require.NoError(t, appendAll(s, created(), mark(1)))
	require.NoError(t, s.Close())
}

// readOnlyFS is a file system that can become read-only.
type readOnlyFS struct {
	vfs.FS
	on atomic.Bool
}

func (r *readOnlyFS) Usage(name string) (vfs.Usage, error) {
	u, err := r.FS.Usage(name)
	u.ReadOnly = r.on.Load()
	return u, err
}

// A disk that Linux had made read-only after an error was noticed only by the next write.
func TestStoreFailsIfItsIdleDiskIsReadOnly(t *testing.T) {
	fs := &readOnlyFS{FS: vfs.NewMem()}
	var clock secondsClock
	s, err := Open(freeConfig(fs, &clock))
	require.NoError(t, err)
	s.Free()
	require.NoError(t, s.Failed())
	fs.on.Store(true)
	clock.Add(1)
	s.Free()
	require.ErrorIs(t, s.Failed(), syscall.EROFS)
	require.Error(t, s.Close())
}

// Regression: if the directory of a running store was removed or replaced, creates were refused
// as on a full disk, but nothing reported the loss. The store must fail.
func TestStoreFailsIfItsDirectoryIsRemoved(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		mem := vfs.NewMem()
		var clock secondsClock
		cfg := freeConfig(mem, &clock)
		failure := make(chan error, 1)
		cfg.OnFail = func(err error) { failure <- err }
		s, err := Open(cfg)
		require.NoError(t, err)
		require.NoError(t, appendAll(s, created(), mark(1)))
		require.NoError(t, mem.RemoveAll("d"))
		if replaced {
			require.NoError(t, mem.MkdirAll("d/"+segDir))
			require.NoError(t, vfs.WriteFile(mem, "d", directory.LockFile, nil))
		}
		require.NoError(t, s.Failed(), "not detected yet")
		clock.Add(1)
		s.Free()
		require.ErrorIs(t, s.Failed(), ErrFailed)
		require.ErrorContains(t, <-failure, "its directory is gone")
		require.ErrorIs(t, s.Close(), ErrFailed)
	}
}

// If the directory is replaced, the log must not create its next segment in the new one.
func TestNoSegmentIsCreatedInAnotherDirectory(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), mark(1)))
	require.NoError(t, mem.RemoveAll("d"))
	require.NoError(t, mem.MkdirAll("d/"+segDir))
	require.NoError(t, mem.MkdirAll("d/"+rowsDir))
	require.NoError(t, vfs.WriteFile(mem, "d", directory.LockFile, nil))
	var err error
	for i := uint64(1); err == nil && i < 5000; i++ {
		err = appendAll(s, Entry(ix, entryOf(i, bodyRow("big"), chunkBytes(3, 5000))))
	}
	require.ErrorIs(t, err, vfs.ErrMoved)
	require.ErrorIs(t, s.Close(), ErrFailed)
	for _, dir := range []string{"d/" + segDir, "d/" + rowsDir} {
		names, err := mem.List(dir)
		require.NoError(t, err)
		require.Empty(t, names)
	}
}

// Regression: the holes that removed chunks leave in their segments counted both as used and as
// free.
func TestHolesAreFreeAndNotUsed(t *testing.T) {
	cfg := testConfig(vfs.NewOS())
	cfg.Dir, cfg.SegmentSize = t.TempDir()+"/d", 4<<20
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	var ids []chain.ChunkID
	for i := range 12 {
		require.NoError(t, writeChunk(s, dt, i+1, 1<<20))
		if i%3 > 0 { // keep a chunk in each segment
			ids = append(ids, chunkID(i+1))
		}
	}
	before := s.Stats()
	require.NoError(t, appendAll(s, Remove(dt, ids)))
	require.NoError(t, s.Maintain())
	after := s.Stats()
	require.Equal(t, before.Bytes, after.Bytes, "the files have the same length")
	require.Less(t, after.Used, before.Used-int64(len(ids)-1)<<20, "the rows need some space")
	require.LessOrEqual(t, after.Used+max(after.Free, 0)+after.Kept, after.Total)
	require.NoError(t, s.Close())
}

// Regression: after a restart, chunks were written to the holes of removed ones. If the disk was full,
// such a write failed, and with it the store.
func TestNoChunkIsWrittenToAHole(t *testing.T) {
	fs := vfs.NewOS()
	cfg := testConfig(fs)
	cfg.Dir, cfg.SegmentSize = t.TempDir()+"/d", 4<<20
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	for i := range 3 {
		require.NoError(t, writeChunk(s, dt, i, 1<<20))
	}
	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(2)})))
	require.NoError(t, s.Maintain())
	require.NoError(t, s.Close())

	s, err = Open(cfg)
	require.NoError(t, err)
	require.NoError(t, s.Maintain())
	info, err := fs.Stat(vfs.Join(cfg.Dir, segDir, segment.Name(s.segs.ByKind(segment.Chunk)[0].FileNum)))
	require.NoError(t, err)
	require.Less(t, info.Allocated, int64(5<<19), "the unused end is returned to the file system")
	require.NoError(t, writeChunk(s, dt, 3, 1<<20))
	require.Len(t, s.segs.ByKind(segment.Chunk), 2)
	require.NoError(t, s.Close())
}

// Regression: a store with less space than a chunk needs refused all chunks, but did not count as
// full.
func TestStoreWithoutRoomForALargeChunkIsFull(t *testing.T) {
	mem := vfs.NewMem()
	var clock secondsClock
	reg := prometheus.NewRegistry()
	cfg := freeConfig(mem, &clock)
	cfg.SegmentSize, cfg.ReserveBytes, cfg.Registerer = 2*chain.MaxChunk, 4*chain.MaxChunk, reg
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, s.Maintain())
	leave := func(free int64) {
		mem.SetCapacity(mem.Used() + cfg.ReserveBytes + cfg.SegmentSize + free)
		clock.Add(1)
	}
	leave(chain.MaxChunk - 1)
	require.EqualValues(t, -1, s.Free(), "one byte is missing")
	require.Zero(t, metric(t, reg, "catena_store_free_bytes"))
	require.ErrorIs(t, s.Reserve(dt, headerOf(1, 100)), ErrFull)
	leave(chain.MaxChunk)
	require.EqualValues(t, chain.MaxChunk, s.Free())
	require.EqualValues(t, chain.MaxChunk, metric(t, reg, "catena_store_free_bytes"))
	require.NoError(t, s.Reserve(dt, headerOf(1, chain.MaxChunk)))
	require.NoError(t, s.Close())
}

// Regression: a store without free inodes refused creates, but reported its free space.
func TestStoreWithoutFreeInodesIsFull(t *testing.T) {
	mem := vfs.NewMem()
	var clock secondsClock
	s, err := Open(freeConfig(mem, &clock))
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	for _, c := range []struct {
		total, free uint64
		full        bool
	}{{0, 0, false}, {352, reservedInodes, false}, {352, reservedInodes - 1, true}, {352, 0, true}} {
		mem.SetInodes(c.total, c.free)
		clock.Add(1)
		require.Equal(t, c.full, s.Free() <= 0, "%v", c)
		st := s.Stats()
		require.Equal(t, c.full, st.LacksInodes, "%v", c)
		require.Greater(t, st.Free+st.Kept, st.Total/2, "free inodes do not change the free space of the disk")
	}
	require.ErrorIs(t, s.Reserve(dt, headerOf(1, 100)), ErrFull)
	mem.SetCapacity(1)
	clock.Add(1)
	require.Negative(t, s.Free())
	require.False(t, s.LacksInodes(), "space is missing first")
	require.NoError(t, s.Close())
}

// Regression: catena_store_free_bytes was negative on a full disk, and kept its last value
// after the store failed.
func TestFreeBytesOfAFullAndOfAFailedStore(t *testing.T) {
	f := vfs.NewFault(vfs.NewMem())
	var clock secondsClock
	reg := prometheus.NewRegistry()
	cfg := freeConfig(f, &clock)
	cfg.Registerer = reg
	s, err := Open(cfg)
	require.NoError(t, err)
	require.Positive(t, metric(t, reg, "catena_store_free_bytes"))
	s.cfg.ReserveBytes = 2 << 40 // more than the size of the disk
	clock.Add(1)
	require.Negative(t, s.Free())
	require.Zero(t, metric(t, reg, "catena_store_free_bytes"))

	f.Fail(vfs.OpUsage, nil, 0, true, syscall.EIO)
	clock.Add(1)
	s.Free()
	require.Error(t, s.Failed())
	all, err := reg.Gather()
	require.NoError(t, err)
	for _, m := range all {
		require.NotContains(t, []string{"catena_store_free_bytes", "catena_store_capacity_bytes"}, m.GetName())
	}
	require.EqualValues(t, 1, metric(t, reg, "catena_store_failed"))
	require.Error(t, s.Close())
}

// catena_store_failed did not exist for a store that could not be opened.
func TestStoreThatCannotBeOpenedCountsAsFailed(t *testing.T) {
	f := vfs.NewFault(vfs.NewMem())
	var clock secondsClock
	reg := prometheus.NewRegistry()
	cfg := freeConfig(f, &clock)
	cfg.Registerer = reg
	f.Fail(vfs.OpLock, nil, 0, false, syscall.EACCES)
	_, err := Open(cfg)
	require.ErrorIs(t, err, syscall.EACCES)
	require.EqualValues(t, 1, metric(t, reg, "catena_store_failed"))

	s, err := Open(cfg)
	require.NoError(t, err)
	require.Zero(t, metric(t, reg, "catena_store_failed"))
	require.NoError(t, s.Close())
}
