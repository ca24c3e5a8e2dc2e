package store

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// allQuarantined returns all quarantined copies.
func allQuarantined(s *Store) (all []QuarantinedChunk, err error) {
	err = s.EachQuarantined(func(q QuarantinedChunk) bool { all = append(all, q); return true })
	return all, err
}

func quarantined(t testing.TB, s *Store) (names []string) {
	t.Helper()
	all, err := allQuarantined(s)
	require.NoError(t, err)
	for _, q := range all {
		names = append(names, fmt.Sprintf("%s %d: %s", q.Key, q.Header.ID.Ordinal, q.Why))
	}
	return names
}

func quarantineOf(t testing.TB, s *Store, k Key) []QuarantinedChunk {
	all, err := allQuarantined(s)
	require.NoError(t, err)
	return slices.DeleteFunc(all, func(q QuarantinedChunk) bool { return q.Key != k })
}

func quarantineChunks(s *Store, why string, ids ...chain.ChunkID) error {
	return wait(func(done func(error)) { s.Quarantine(dt, ids, why, done) })
}

// A quarantined chunk cannot be read, listed or cloned, and its id can be reused. Its content
// is kept until it is dropped. It survives a restart, a crash, a rebuild of the rows, the drop
// of its replica, and the recycling of the log.
func TestQuarantineKeepsTheContent(t *testing.T) {
	mem := vfs.NewMem()
	reg := prometheus.NewRegistry()
	cfg := testConfig(mem)
	cfg.Registerer = reg
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 70_000))
	require.NoError(t, writeChunk(s, dt, 2, 30_000))
	clone := data.Header{ID: chunkID(3), Key: "clone", Size: 500}
	require.NoError(t, wait(func(done func(error)) { require.NoError(t, s.Clone(dt, clone, chunkID(1), 100, done)) }))
	require.NoError(t, quarantineChunks(s, "not at the source", chunkID(1), chunkID(3), chunkID(77)))

	_, err = readChunk(s, dt, chunkID(1), 0, 1)
	require.ErrorIs(t, err, ErrGone)
	require.ErrorIs(t, s.Clone(dt, headerOf(9, 10), chunkID(1), 0, nil), ErrGone)
	l, _, err := s.List(dt, chain.ChunkID{}, 10)
	require.NoError(t, err)
	require.Len(t, l, 1)
	require.Equal(t, []string{"2/1 1: not at the source", "2/1 3: not at the source"}, quarantined(t, s))
	st := s.Stats()
	require.Equal(t, 1, st.Chunks)
	require.Equal(t, 2, st.Quarantined)
	require.EqualValues(t, 100_000, st.ChunkBytes, "the content is still live")
	require.EqualValues(t, 2, metric(t, reg, "catena_store_quarantined_chunks"))

	// Reuse the id for other content, and quarantine that too.
	h := headerOf(1, 200)
	require.NoError(t, s.Reserve(dt, h))
	sums, err := s.WriteFrame(dt, h.ID, 0, chunkBytes(9, 200), keepFrame)
	require.NoError(t, err)
	require.NoError(t, wait(func(done func(error)) { s.Seal(dt, h, sums, done) }))
	require.NoError(t, quarantineChunks(s, "damaged", chunkID(1)))
	require.NoError(t, appendAll(s, DropReplica(dt, chain.KindData)))
	first := oldestUse(s)
	for i := range 60 {
		commit(t, s, ix, entryOf(uint64(i+1), bodyRow("churn"), chunkBytes(i, 40_000)))
		if i%10 == 9 {
			require.NoError(t, s.Maintain())
			require.NoError(t, s.Maintain())
		}
	}
	require.Greater(t, oldestUse(s), first, "the first segment was recycled")
	requireKept(t, s)
	crash := mem.CrashClone(0, 1)
	require.NoError(t, s.Close())
	for _, c := range []*vfs.Mem{mem, crash, crash.CrashClone(0, 1)} {
		if c != mem && c != crash {
			require.NoError(t, c.RemoveAll("d/rows"))
		}
		s := open(t, c)
		requireKept(t, s)
		require.NoError(t, s.Close())
	}

	requireDropped(t, mem)
}

// requireKept checks the three copies that TestQuarantineKeepsTheContent quarantines.
func requireKept(t *testing.T, s *Store) {
	t.Helper()
	require.Equal(t, []string{"2/1 1: not at the source", "2/1 1: damaged", "2/1 3: not at the source"}, quarantined(t, s))
	all, err := allQuarantined(s)
	require.NoError(t, err)
	for i, b := range [][]byte{chunkBytes(1, 70_000), chunkBytes(9, 200), chunkBytes(1, 70_000)[100:600]} {
		got, err := s.ReadQuarantined(all[i])
		require.NoError(t, err)
		require.Equal(t, b, got)
	}
	require.EqualValues(t, 70_200, s.Stats().ChunkBytes)
}

// requireDropped drops all quarantined copies. It checks that their space is freed and that
// they do not reappear after a crash.
func requireDropped(t *testing.T, mem *vfs.Mem) {
	s := open(t, mem)
	all, err := allQuarantined(s)
	require.NoError(t, err)
	for _, q := range all {
		require.NoError(t, s.DropQuarantined(q))
		require.NoError(t, s.DropQuarantined(q), "dropping a copy twice is harmless")
	}
	crash := mem.CrashClone(0, 1)
	require.NoError(t, s.Maintain())
	require.NoError(t, s.Maintain())
	require.Empty(t, quarantined(t, s))
	require.Zero(t, s.Stats().ChunkBytes)
	require.Zero(t, s.Stats().Quarantined)
	require.Zero(t, s.Stats().ChunkSegments, "the space is freed")
	require.NoError(t, s.Close())
	require.NoError(t, crash.RemoveAll("d/rows"))
	s = open(t, crash)
	require.Empty(t, quarantined(t, s))
	require.NoError(t, s.Close())
}

// The record that seals a good copy also quarantines the damaged one. So there is always one of
// them, even after a crash.
func TestDamagedChunkIsReplaced(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 70_000))
	ext := s.chunkExtent(t, dt, chunkID(1))
	f, err := mem.OpenRW(vfs.Join("d/seg", segment.Name(ext.FileNum)))
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{^chunkBytes(1, 70_000)[66_000]}, ext.Off+66_000)
	require.NoError(t, err)
	require.NoError(t, f.Sync())

	h := headerOf(1, 70_000)
	require.ErrorIs(t, s.Reserve(dt, h), ErrInvalid, "the damage is not known yet")
	_, err = readChunk(s, dt, chunkID(1), 66_000, 10)
	require.ErrorIs(t, err, ErrDamaged)
	require.Equal(t, []DamagedChunk{{Key: dt, ID: chunkID(1), Why: "bad checksum"}}, s.Damaged())
	_, err = readChunk(s, dt, chunkID(1), 0, 10)
	require.NoError(t, err, "an intact block can still be read")
	require.NoError(t, s.Reserve(dt, h))
	_, err = s.WriteFrame(dt, h.ID, 0, chunkBytes(1, 70_000)[:1000], keepFrame)
	require.NoError(t, err)
	s.Release(dt, h.ID)
	require.Len(t, s.Damaged(), 1, "a released copy replaces nothing")
	require.Empty(t, quarantined(t, s))

	before := mem.CrashClone(100, 1)
	require.NoError(t, writeChunk(s, dt, 1, 70_000))
	want := []string{"2/1 1: damaged, and replaced by a good copy: bad checksum"}
	check := func(s *Store) {
		t.Helper()
		b, err := readChunk(s, dt, chunkID(1), 0, 70_000)
		require.NoError(t, err)
		require.Equal(t, chunkBytes(1, 70_000), b)
		require.Equal(t, want, quarantined(t, s))
		all, err := allQuarantined(s)
		require.NoError(t, err)
		b, err = s.ReadQuarantined(all[0])
		require.ErrorIs(t, err, ErrDamaged)
		require.Len(t, b, 70_000)
		require.Empty(t, s.Damaged())
		require.Equal(t, 1, s.Stats().Chunks)
		require.EqualValues(t, 140_000, s.Stats().ChunkBytes)
	}
	check(s)
	after := mem.CrashClone(0, 1)
	require.NoError(t, s.Close())
	rebuilt := after.CrashClone(0, 1)
	require.NoError(t, rebuilt.RemoveAll("d/rows"))
	for _, c := range []*vfs.Mem{after, rebuilt, mem} {
		s := open(t, c)
		check(s)
		require.NoError(t, s.Close())
	}
	s = open(t, before)
	require.Empty(t, quarantined(t, s))
	_, err = readChunk(s, dt, chunkID(1), 66_000, 10)
	require.ErrorIs(t, err, ErrDamaged)
	require.NoError(t, s.Close())
}

// If the damaged chunk is removed while a good copy is being written, the seal quarantines nothing.
func TestRemovalBeforeTheReplacement(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 5000))
	s.damage.Chunks.Note(dt, chunkID(1), "test")
	h := headerOf(1, 5000)
	require.NoError(t, s.Reserve(dt, h))
	sums, err := s.WriteFrame(dt, h.ID, 0, chunkBytes(1, 5000), keepFrame)
	require.NoError(t, err)
	s.Append(nil, Remove(dt, []chain.ChunkID{h.ID}))
	require.NoError(t, wait(func(done func(error)) { s.Seal(dt, h, sums, done) }))
	require.Empty(t, quarantined(t, s))
	require.Equal(t, 1, s.Stats().Chunks)
	require.EqualValues(t, 5000, s.Stats().ChunkBytes)
	require.NoError(t, s.Close())
}

// metric returns the value of a gauge or a counter.
func metric(t *testing.T, reg *prometheus.Registry, name string) float64 {
	t.Helper()
	all, err := reg.Gather()
	require.NoError(t, err)
	for _, f := range all {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue() + f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

// Regression: if two drops in one batch named the same copy, its extent was released twice, and
// a clone that shared it lost its content. This can happen when an operator drops a copy that
// is also due.
func TestQuarantinedCopyIsDroppedOnce(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 70_000))
	clone := data.Header{ID: chunkID(2), Key: "clone", Size: 70_000}
	require.NoError(t, wait(func(done func(error)) { require.NoError(t, s.Clone(dt, clone, chunkID(1), 0, done)) }))
	require.NoError(t, quarantineChunks(s, "test", chunkID(1)))
	all, err := allQuarantined(s)
	require.NoError(t, err)
	require.NoError(t, s.DropQuarantined(all[0], all[0]))
	require.NoError(t, s.Maintain())
	require.NoError(t, s.Maintain())
	st := s.Stats()
	require.Equal(t, []int{1, 0}, []int{st.Chunks, st.Quarantined})
	require.EqualValues(t, 70_000, st.ChunkBytes)
	b, err := readChunk(s, dt, chunkID(2), 0, 70_000)
	require.NoError(t, err)
	require.Equal(t, chunkBytes(1, 70_000), b)
	require.NoError(t, s.Close())
}

// oldestUse returns the use number of the oldest record segment.
func oldestUse(s *Store) uint64 {
	s.maintenance.mu.Lock() // only maintenance frees record segments, which changes their use number
	defer s.maintenance.mu.Unlock()
	return s.segs.ByKind(segment.Record)[0].UseNum
}

// A quarantined copy keeps its time over a restart, in rebuilt rows, and when its record is
// copied forward. Copies of older releases have no time. For them it is the time at which the
// store was opened.
func TestQuarantineKeepsItsTime(t *testing.T) {
	mem := vfs.NewMem()
	now := time.UnixMilli(1_000_000)
	reopen := func() *Store {
		cfg := testConfig(mem)
		cfg.Now = func() time.Time { return now }
		s, err := Open(cfg)
		require.NoError(t, err)
		return s
	}
	s := reopen()
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, 1000))
	require.NoError(t, writeChunk(s, dt, 2, 2000))
	require.NoError(t, quarantineChunks(s, "new", chunkID(1)))
	old := Record{key: dt, content: &quarantineRecord{chunkID(2), &quarantinedCopy{why: "old"}}, finalize: s.quarantine.fill}
	require.NoError(t, wait(func(done func(error)) { s.Append(done, old) }))
	for i, lost := range []bool{false, true} {
		require.NoError(t, s.Close())
		if lost {
			require.NoError(t, mem.RemoveAll("d/rows"))
		}
		now = now.Add(time.Hour)
		s = reopen()
		all, err := allQuarantined(s)
		require.NoError(t, err)
		require.Len(t, all, 2)
		require.Equal(t, time.UnixMilli(1_000_000), all[0].Since)
		require.Equal(t, now, all[1].Since)
		st := s.Stats()
		require.EqualValues(t, 3000, st.QuarantinedBytes)
		require.Equal(t, now, st.QuarantinedLast)
		first := oldestUse(s)
		for n := range 60 {
			commit(t, s, ix, entryOf(uint64(60*i+n+1), bodyRow("churn"), chunkBytes(n, 40_000)))
			if n%10 == 9 {
				require.NoError(t, s.Maintain())
				require.NoError(t, s.Maintain())
			}
		}
		require.Greater(t, oldestUse(s), first, "the record was copied forward")
	}
	all, err := allQuarantined(s)
	require.NoError(t, err)
	require.Equal(t, time.UnixMilli(1_000_000), all[0].Since)
	require.NoError(t, s.DropQuarantined(all...))
	require.Zero(t, s.Stats().QuarantinedBytes)
	require.Zero(t, s.Stats().QuarantinedLast)
	require.NoError(t, s.Close())
}

// A quarantined copy is found among other chunks and incarnations, and only in its own chain.
func TestCopiesAreFoundInQuarantine(t *testing.T) {
	s, err := Open(testConfig(vfs.NewMem()))
	require.NoError(t, err)
	defer s.Close()
	for incarnation, ordinals := range [][]int{{1, 5}, {9}, {2, 3, 4}} {
		k := Key{Chain: dt.Chain, Incarnation: uint64(incarnation + 1)}
		require.NoError(t, appendAll(s, CreateReplica(k, chain.KindData)))
		for _, n := range ordinals {
			require.NoError(t, writeChunk(s, k, n, 1000*n))
			require.NoError(t, wait(func(done func(error)) { s.Quarantine(k, []chain.ChunkID{chunkID(n)}, "test", done) }))
		}
	}
	first, err := s.ListQuarantined(dt.Chain, nil, 4)
	require.NoError(t, err)
	rest, err := s.ListQuarantined(dt.Chain, &first[3], 4)
	require.NoError(t, err)
	all, err := allQuarantined(s)
	require.NoError(t, err)
	require.Equal(t, all, append(first, rest...))
	for n := range 11 {
		c, found := s.FindChunk(dt.Chain, chunkID(n))
		require.Equal(t, slices.Contains([]int{1, 2, 3, 4, 5, 9}, n), found, n)
		if found {
			b, err := s.ReadCopy(dt.Chain, c, 0, 1000*n, func(size int) []byte { return make([]byte, size) })
			require.NoError(t, err)
			require.Equal(t, c.Sums, Sums(b))
		}
		_, found = s.FindChunk(dt.Chain-1, chunkID(n))
		require.False(t, found)
		_, err = s.ReadCopy(dt.Chain-1, c, 0, 1, func(int) []byte { panic("allocated without a copy") })
		require.ErrorIs(t, err, ErrGone)
	}
}
