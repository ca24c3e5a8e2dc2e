package store

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// A few live rows do not prevent old segments from being freed. They are copied forward with
// their rev and original record number, and a rebuild finds them.
func TestLiveRecordsAreCopiedForward(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	seq := uint64(0)
	next := func(k string, size int) {
		seq++
		rows := putRow("row-"+k, fmt.Sprint(seq))
		var payload []byte
		if size > 0 {
			rows.Puts = append(rows.Puts, bodyRow(k).Puts...)
			payload = chunkBytes(int(seq), size)
		}
		commit(t, s, ix, entryOf(seq, rows, payload))
	}
	next("old-value", 0)
	next("old-inline", 10)
	next("old-payload", 9000)
	require.NoError(t, writeChunk(s, dt, 1, 50_000))
	h := headerOf(2, 100)
	require.NoError(t, wait(func(done func(error)) { require.NoError(t, s.Clone(dt, h, chunkID(1), 7, done)) }))
	first := s.segs.ByKind(segment.Record)[0]
	want := readRows(t, s, ix)
	for i := range 60 {
		next(fmt.Sprint("churn", i%2), 40_000)
		want = readRows(t, s, ix)
		if i%10 == 9 {
			require.NoError(t, s.Maintain())
			require.NoError(t, s.Maintain())
		}
	}
	require.Nil(t, s.segs.Get(first.FileNum, 1), "the first segment was freed")
	require.LessOrEqual(t, s.Stats().RecordSegments, 6)
	check := func(s *Store) {
		require.Equal(t, want, readRows(t, s, ix))
		b, err := readChunk(s, dt, chunkID(1), 0, 50_000)
		require.NoError(t, err)
		require.Equal(t, chunkBytes(1, 50_000), b)
		b, err = readChunk(s, dt, chunkID(2), 0, 100)
		require.NoError(t, err)
		require.Equal(t, chunkBytes(1, 50_000)[7:107], b)
	}
	check(s)
	require.Equal(t, 2, s.Stats().Chunks)
	crash := mem.CrashClone(0, 1)
	require.NoError(t, s.Close())
	for _, lost := range []bool{false, true} {
		c := crash.CrashClone(0, 1)
		if lost {
			require.NoError(t, c.RemoveAll("d/rows"))
		}
		s := open(t, c)
		for _, f := range s.Replicas() {
			for _, e := range f.Entries {
				rows, err := decodeRows(e.Body)
				require.NoError(t, err)
				require.NoError(t, applyOne(s, f.Key, e, after(e), rows))
			}
		}
		check(s)
		require.NoError(t, s.Close())
	}
}

// A row that a pending entry changes is not copied forward. Otherwise the record that deletes
// the row would precede the copy and be freed first, and a rebuild would restore the row.
func TestRowWithAPendingDeleteIsNotCopiedForward(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
	fill(t, s) // segment 1 contains the row
	del := entryOf(2, tablet.Rows{Deletes: [][]byte{[]byte("k")}}, nil)
	require.NoError(t, appendAll(s, Entry(ix, del)))
	fill(t, s) // segment 2 contains the pending delete
	require.NoError(t, s.Maintain())
	require.NoError(t, s.Maintain()) // a copy would be in segment 3
	require.Equal(t, map[string]string{"k": "v"}, readRows(t, s, ix))
	s.maintenance.mu.Lock()
	require.NoError(t, s.maintenance.recycleLog(true))
	require.Nil(t, s.maintenance.copying, "it would scan the rows again and again while the entry is pending")
	s.maintenance.mu.Unlock()
	require.NoError(t, applyOne(s, ix, del, after(del), tablet.Rows{Deletes: [][]byte{[]byte("k")}}))
	require.NoError(t, writeChunk(s, dt, 1, 100)) // keeps segment 3
	fill(t, s)
	require.NoError(t, s.Maintain())
	require.Nil(t, s.segs.Get(2, 2), "the delete's segment was freed")
	got, f := rebuiltRows(t, mem)
	require.EqualValues(t, 2, f.Applied.Seq)
	require.Empty(t, got)
	require.NoError(t, s.Close())
}

// If a replica is dropped after its records were collected for copying, the copies have no effect.
func TestDroppedReplicaIsNotCopiedForward(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
	require.NoError(t, writeChunk(s, dt, 1, 100))
	recs, err := s.copier.collect(&copying{until: 1, next: []byte{keyReplica}})
	require.NoError(t, err)
	require.Len(t, recs, 2)
	require.NoError(t, appendAll(s, DropReplica(ix, chain.KindIndex), DropReplica(dt, chain.KindData)))
	require.NoError(t, s.appender.putCopies(recs))
	crash := mem.CrashClone(0, 1)
	require.NoError(t, s.Close())
	for _, c := range []*vfs.Mem{mem, crash} {
		s := open(t, c)
		require.Empty(t, s.Replicas())
		require.NoError(t, s.Close())
	}
}

// Other writes wait while a group of copies is checked and written. Regression: groups had thousands of records,
// and all live records of a segment were in memory at once.
func TestLiveRecordsAreCopiedInSmallGroups(t *testing.T) {
	const n, most = 1000, 128
	cfg := testConfig(vfs.NewMem())
	reg := prometheus.NewRegistry()
	cfg.SegmentSize, cfg.Registerer, cfg.forwardFrom = 16*MinSegmentSize, reg, 1<<20
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	var rows tablet.Rows
	for i := range n {
		rows.Puts = append(rows.Puts, putRow(fmt.Sprint("row", i), "v").Puts...)
	}
	commit(t, s, ix, entryOf(1, rows, nil))
	require.NoError(t, writeChunk(s, dt, 0, 1000))
	for i := 1; i < n; i++ {
		require.NoError(t, wait(func(done func(error)) { require.NoError(t, s.Clone(dt, headerOf(i, 1000), chunkID(0), 0, done)) }))
	}
	fill(t, s)
	copied := 0
	for p := (&copying{until: 1, next: []byte{keyReplica}}); p.next != nil; {
		recs, err := s.copier.collect(p)
		require.NoError(t, err)
		group := 0
		for _, r := range recs {
			group++
			if page, ok := r.content.(*pageRecord); ok {
				group += len(page.rows) - 1
			}
		}
		require.LessOrEqual(t, group, most)
		copied += group
	}
	require.Equal(t, 2*n, copied)
	records, batches := metric(t, reg, "catena_store_records_total"), metric(t, reg, "catena_store_batches_total")
	s.maintenance.mu.Lock()
	s.maintenance.copying = &copying{until: 1, next: []byte{keyReplica}}
	s.maintenance.mu.Unlock()
	require.NoError(t, s.Maintain())
	records, batches = metric(t, reg, "catena_store_records_total")-records, metric(t, reg, "catena_store_batches_total")-batches
	require.Greater(t, records, float64(n))
	require.LessOrEqual(t, records/batches, float64(most))
	require.NoError(t, s.Close())
}

// A removal may be in the same group of the log as a copy of the removed chunk. Then it comes later and wins.
func TestChunkIsRemovedInTheGroupOfItsCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		cfg, reg := testConfig(mem), prometheus.NewRegistry()
		cfg.Registerer = reg
		s, err := Open(cfg)
		require.NoError(t, err)
		require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
		require.NoError(t, writeChunk(s, dt, 1, 100))
		recs, err := s.copier.collect(&copying{until: 1, next: []byte{keyReplica}})
		require.NoError(t, err)
		require.Len(t, recs, 1)
		blocked := make(chan bool)
		s.Append(func(error) { <-blocked }, State(dt, chain.KindData, nil))
		synctest.Wait()
		batches := metric(t, reg, "catena_store_batches_total")
		s.appender.put(wal.Item{}, recs)
		removed := make(chan error, 1)
		s.Append(func(err error) { removed <- err }, Remove(dt, []chain.ChunkID{chunkID(1)}))
		synctest.Wait()
		close(blocked)
		require.NoError(t, <-removed)
		require.EqualValues(t, 1, metric(t, reg, "catena_store_batches_total")-batches)
		crash := mem.CrashClone(0, 1)
		require.NoError(t, s.Close())
		require.NoError(t, crash.RemoveAll("d/rows"))
		for _, c := range []*vfs.Mem{mem, crash} {
			s := open(t, c)
			_, err := s.Chunk(dt, chunkID(1))
			require.ErrorIs(t, err, ErrGone)
			require.Zero(t, s.Stats().ChunkBytes)
			require.NoError(t, s.Close())
		}
	})
}

// Regression: on a full store of small objects, deletes freed no space until half of the log was dead.
// Each record may be copied only once.
func TestFullStoreIsCompactedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 12_000 // leaves little padding, which would be dead
		mem := vfs.NewMem()
		mem.SetCapacity(12 << 20)
		cfg := testConfig(mem)
		cfg.ReserveBytes, cfg.ReplayBytes = 1<<20, cfg.SegmentSize
		s, err := Open(cfg)
		require.NoError(t, err)
		require.NoError(t, appendAll(s, created()))
		seq, objects := uint64(0), 0
		for ; s.Free() > 0; objects++ {
			seq++
			commit(t, s, ix, entryOf(seq, bodyRow(fmt.Sprint(objects)), chunkBytes(objects, size)))
			time.Sleep(time.Second) // Free must notice
		}
		time.Sleep(time.Minute)
		require.LessOrEqual(t, s.Free(), int64(0), "nothing is dead")
		require.False(t, s.IsCompacting())
		written := s.log.Written()
		for i := 0; i < objects; i += 4 {
			seq++
			commit(t, s, ix, entryOf(seq, tablet.Rows{Deletes: [][]byte{fmt.Append(nil, i)}}, nil))
		}
		time.Sleep(flushEvery)
		require.True(t, s.IsCompacting(), "writes that were refused must wait for that")
		time.Sleep(flushEvery)
		require.Greater(t, s.Free(), int64(objects/4*size/2))
		time.Sleep(time.Hour)
		require.False(t, s.IsCompacting())
		require.Less(t, s.log.Written()-written, int64(objects)*size)
		require.Len(t, readRows(t, s, ix), objects-(objects+3)/4)
		require.NoError(t, s.Close())
	})
}

// Copies must not take the last space of a disk: the log needs it for deletes.
func TestNoCopiesWithoutRoom(t *testing.T) { synctest.Test(t, testNoCopiesWithoutRoom) }

func testNoCopiesWithoutRoom(t *testing.T) {
	mem := vfs.NewMem()
	var clock secondsClock
	s, err := Open(freeConfig(mem, &clock))
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created()))
	require.NoError(t, s.Maintain())
	room := s.log.Room()
	room -= sizeOfCopies(&s.cfg, liveness{count: 2, bytes: room}) - room // for padding
	require.Positive(t, room)
	hasRoom := func(left, bytes int64) bool {
		mem.SetCapacity(mem.Used() + left)
		clock.Add(1)
		return s.maintenance.hasRoomToCopy(liveness{count: 2, bytes: bytes})
	}
	synctest.Wait() // for compactions
	rows := 2<<10 + s.rows.Metrics().Levels[0].TablesSize
	require.True(t, hasRoom(rows, room), "the copies fit in the log")
	require.False(t, hasRoom(rows-1, room), "the rows cannot be flushed")
	require.False(t, hasRoom(rows+MinSegmentSize-1, room+1), "the log needs another segment")
	require.True(t, hasRoom(rows+MinSegmentSize, room+1))
	mem.SetInodes(352, 0)
	require.False(t, hasRoom(1<<30, room), "no file can be created")
	require.NoError(t, s.Close())
}

// Copying must free an eighth of the segments, or less if little space is left, and at least one. It must not start
// again on what it has written.
func TestWorthCopying(t *testing.T) {
	const size = 64 << 20
	live := func(percent int) liveness {
		bytes := int64(100*size) * int64(percent) / 100
		return liveness{count: int(bytes / 60_000), bytes: bytes}
	}
	cfg := Config{SegmentSize: size}
	cfg.setDefaults()
	roomy, full, last := &freeSpace{bytes: 1 << 40, total: 1 << 40}, &freeSpace{kept: 100 * size, total: 1 << 40}, &freeSpace{kept: size, total: 1 << 40}
	for percent, want := range map[int][3]bool{50: {true, true, true}, 51: {false, true, true}, 85: {false, true, true}, 90: {false, false, true}, 100: {false, false, false}} {
		l := live(percent)
		require.Equal(t, want, [3]bool{worthCopying(100, &cfg, l, roomy, 0), worthCopying(100, &cfg, l, full, 0), worthCopying(100, &cfg, l, last, 0)}, "%d %%", percent)
	}
	require.True(t, worthCopying(10, &cfg, liveness{bytes: 8 * size}, full, 0))
	require.False(t, worthCopying(4, &cfg, liveness{bytes: 13 * size / 4}, last, 0), "it would free no segment")
	chunks := liveness{bytes: size, rows: size}
	require.False(t, worthCopying(9, &cfg, chunks, roomy, 0), "Pebble would write more than is freed")
	require.True(t, worthCopying(10, &cfg, chunks, roomy, 0))
}

// While half of the records are copied, the log may grow by half of what it may grow in total. The copies do not count.
func TestCopyingIsBehindAGrowingLog(t *testing.T) {
	c := copying{live: 200, left: liveness{bytes: 100}, writtenAt: 7, mayGrow: 1000}
	require.False(t, c.isBehind(7+100+500))
	require.True(t, c.isBehind(7+100+501))
}
