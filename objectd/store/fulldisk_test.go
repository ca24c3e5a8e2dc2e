package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

const smallObject = 3900

// compactionTimeout is more than compaction needs for the whole log. Pebble pauses whenever it finds the disk full.
const compactionTimeout = 5 * time.Minute

// newDisk returns an empty disk of this size.
func newDisk(size int64) *vfs.Mem {
	mem := vfs.NewMem()
	mem.SetCapacity(size)
	return mem
}

// fillWithSmallObjects creates a store and fills it until it refuses creates. Almost nothing in its log is dead.
func fillWithSmallObjects(t *testing.T, mem *vfs.Mem) (s *Store, objects int) {
	cfg := testConfig(mem)
	cfg.SegmentSize *= 2
	cfg.copyBytes = 16 * (smallObject + 100)
	cfg.ReserveBytes, cfg.ReplayBytes = cfg.SegmentSize, cfg.SegmentSize
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created(), CreateReplica(ix2, chain.KindIndex)))
	for s.Free() > 0 {
		var puts []Record // they share a batch
		for range 20 {
			puts = append(puts, Entry(ix, entryOf(uint64(objects+1), bodyRow(fmt.Sprint(objects)), chunkBytes(objects, smallObject))))
			objects++
		}
		require.NoError(t, appendAll(s, puts...))
		for i := range puts {
			e := puts[i].entry()
			rows, err := decodeRows(e.Body)
			require.NoError(t, err)
			require.NoError(t, applyOne(s, ix, e, after(e), rows))
		}
		time.Sleep(time.Second) // Free must notice
	}
	return s, objects
}

// ix2 is another index replica.
var ix2 = Key{Chain: 3, Incarnation: 1}

// deleteObject appends the entry that deletes object i. It returns a function that waits for it and applies it.
func deleteObject(s *Store, seq uint64, i int) (finish func(t *testing.T, limit time.Duration)) {
	rows := tablet.Rows{Deletes: [][]byte{fmt.Append(nil, i)}}
	e := entryOf(seq, rows, nil)
	done := make(chan error, 1)
	s.Append(func(err error) { done <- err }, Entry(ix, e))
	return func(t *testing.T, limit time.Duration) {
		select {
		case err := <-done:
			require.NoError(t, err)
		case <-time.After(limit):
			require.FailNow(t, "the store accepts no delete", "entry %d", seq)
		}
		require.NoError(t, applyOne(s, ix, e, after(e), rows))
	}
}

// deleteUntilTheLogWaits deletes objects from all segments. It returns the result of the deleteObject that has to wait.
func deleteUntilTheLogWaits(t *testing.T, s *Store, objects int) (finish func(*testing.T, time.Duration)) {
	for n, i := range rand.New(rand.NewPCG(1, 2)).Perm(objects) {
		finish = deleteObject(s, uint64(objects+n+1), i)
		synctest.Wait()
		if s.WaitingForSpace() {
			return finish
		}
		finish(t, time.Second)
	}
	require.FailNow(t, "the log never waited")
	return nil
}

// Regression: on a full disk of small objects, deletes used up the space that is reserved for them before compaction
// freed any. After that, the store accepted no writes.
func TestDeletesMakeRoomOnADiskFullOfSmallObjects(t *testing.T) {
	longtest.SkipRace(t)
	longtest.Skip(t)
	for _, pause := range []time.Duration{time.Second / 2, time.Second / 100} {
		synctest.Test(t, func(t *testing.T) {
			s, objects := fillWithSmallObjects(t, newDisk(32<<20))
			defer s.Close() // even if the log waits for space
			for n, i := range rand.New(rand.NewPCG(1, 2)).Perm(objects)[:objects/2] {
				finish := deleteObject(s, uint64(objects+n+1), i)
				synctest.Wait()
				isLate := s.WaitingForSpace() && !s.IsCompacting()
				require.False(t, pause == time.Second/2 && isLate, "compaction is late after %d deletes", n)
				finish(t, compactionTimeout)
				time.Sleep(pause)
			}
			time.Sleep(compactionTimeout)
			s.Free()
			require.False(t, s.NearlyFull())
			require.NoError(t, s.Close())
		})
	}
}

// Regression: the log left only a segment to compaction, and the rows got whatever was too small for another one. If
// that was little, compaction could not begin, and the store never accepted a delete again.
func TestDeletesMakeRoomWhateverTheSizeOfTheDisk(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for extra := int64(0); extra < 2*MinSegmentSize; extra += 64 << 10 {
		synctest.Test(t, func(t *testing.T) {
			s, objects := fillWithSmallObjects(t, newDisk(8<<20+extra))
			defer s.Close() // even if the log waits for space
			for n, i := range rand.New(rand.NewPCG(1, 2)).Perm(objects)[:objects/2] {
				deleteObject(s, uint64(objects+n+1), i)(t, compactionTimeout)
			}
			time.Sleep(compactionTimeout) // in Close, Pebble retries on a full disk without a pause, so fake time would stop
		})
	}
}

// Regression: if compaction found no room for a moment, it was not tried again before the next write.
func TestCompactionResumesWhenSpaceReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 8 << 20
		mem := newDisk(size)
		s, objects := fillWithSmallObjects(t, mem)
		defer s.Close()
		var some tablet.Rows
		for i := 0; i < objects; i += 5 {
			some.Deletes = append(some.Deletes, fmt.Append(nil, i))
		}
		time.Sleep(time.Minute)
		mem.SetCapacity(mem.Used() + 48<<10) // another program leaves room only for a flush
		for s.log.Room() > MinSegmentSize {
			require.NoError(t, appendAll(s, mark(1)))
			synctest.Wait()
		}
		commit(t, s, ix, entryOf(uint64(objects+1), some, nil))
		time.Sleep(time.Minute)
		require.False(t, s.IsCompacting())
		mem.SetCapacity(size)
		require.Negative(t, s.free.read(0))
		time.Sleep(time.Minute)
		require.Positive(t, s.Free())
	})
}

// Regression: compaction of a nearly full disk expected to free a segment, but the copies needed as many as before. So
// it rewrote the whole log again and again.
func TestCompactionThatFreesNothingIsNotRepeated(t *testing.T) {
	const size = 100
	log := func(first, n int) (old []*segment.File) {
		for i := range n {
			old = append(old, &segment.File{UseNum: uint64(first + i)})
		}
		return old
	}
	var p pass
	require.True(t, p.mayCopy(log(1, 10), 150, 0, size), "first pass")
	require.True(t, p.mayCopy(log(10, 10), 150, 0, size), "its last step")
	require.False(t, p.mayCopy(log(11, 10), 150, 0, size), "nothing died, nothing was freed")
	require.False(t, p.mayCopy(log(11, 10), 249, 0, size))
	require.True(t, p.mayCopy(log(11, 10), 250, 0, size), "another segment died")
	require.True(t, p.mayCopy(log(21, 9), 150, 0, size), "the last pass freed one")
	require.False(t, p.mayCopy(log(30, 9), 50, 0, size))
	require.True(t, p.mayCopy(log(31, 12), 150, 0, size), "less was dead meanwhile")
	// Regression: if others used up the room that the last pass had made, a full log with many dead records stayed full.
	require.True(t, p.mayCopy(log(43, 12), 150, size, size), "the last pass made room for others")
	require.False(t, p.mayCopy(log(55, 12), 150, 2*size-1, size))
}

// While an entry is pending, no later segment can be freed. Regression: if deletes had used up the disk meanwhile, it
// stayed full for good.
func TestAFullDiskRecoversAfterAPendingEntry(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	synctest.Test(t, func(t *testing.T) {
		s, objects := fillWithSmallObjects(t, newDisk(32<<20))
		defer s.BeginClose()
		pending := entryOf(1, putRow("k", "v"), nil)
		require.NoError(t, appendAll(s, Entry(ix2, pending)))
		finish := deleteUntilTheLogWaits(t, s, objects)
		require.NoError(t, applyOne(s, ix2, pending, after(pending), putRow("k", "v")))
		finish(t, compactionTimeout)
		time.Sleep(compactionTimeout)
		require.False(t, s.WaitingForSpace())
		require.NoError(t, s.Close())
	})
}

// Regression: a log that waited for space could not free its dead segments, because that needs an image of each
// replica in the log. Then it did not look for them if deletes were applied after its last scan: it has no new records.
// And the rows were not flushed, so that a replay still needed these segments.
func TestDeadSegmentsAreFreedWhileTheLogWaits(t *testing.T) {
	for _, replayBytes := range []int64{MinSegmentSize, 1 << 30} {
		for _, pause := range []time.Duration{0, time.Minute} {
			t.Run(fmt.Sprint(replayBytes, " ", pause), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { deleteAllWhileTheLogWaits(t, replayBytes, pause) })
			})
		}
	}
}

// deleteAllWhileTheLogWaits fills the disk while the entry that deletes all objects is pending. It applies the entry
// after a pause.
func deleteAllWhileTheLogWaits(t *testing.T, replayBytes int64, pause time.Duration) {
	mem := vfs.NewMem()
	cfg := testConfig(mem)
	cfg.ReplayBytes = replayBytes
	s, err := Open(cfg)
	require.NoError(t, err)
	defer s.BeginClose()
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	var all tablet.Rows
	for i := range 50 {
		commit(t, s, ix, entryOf(uint64(i+1), bodyRow(fmt.Sprint(i)), chunkBytes(i, 20_000)))
		all.Deletes = append(all.Deletes, fmt.Append(nil, i))
	}
	time.Sleep(time.Minute)
	del := entryOf(51, all, nil)
	require.NoError(t, appendAll(s, Entry(ix, del)))
	mem.SetCapacity(mem.Used() + 200<<10) // another program fills the disk
	for !s.WaitingForSpace() {
		s.Append(nil, State(dt, chain.KindData, make([]byte, 50_000)))
		synctest.Wait()
	}
	time.Sleep(pause)
	require.NoError(t, applyOne(s, ix, del, after(del), all))
	time.Sleep(time.Minute)
	require.False(t, s.WaitingForSpace())
	require.NoError(t, s.Close())
}

// Regression: if a scan came too early for the rows to be flushed, and the log then began to wait for space, there was
// no other scan, because a waiting log has no new records.
func TestALogThatBeginsToWaitFreesDeadSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := open(t, mem)
		defer s.BeginClose()
		require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
		for i := range 50 {
			commit(t, s, ix, entryOf(uint64(i+1), bodyRow("k"), chunkBytes(i, 20_000)))
		}
		mem.SetCapacity(mem.Used() + 200<<10) // less than a segment
		state := State(dt, chain.KindData, make([]byte, 50_000))
		for s.log.Room() >= 100_000 {
			require.NoError(t, appendAll(s, state))
			synctest.Wait()
		}
		time.Sleep(time.Minute)
		s.Append(nil, state)
		synctest.Wait()
		require.True(t, s.WaitingForSpace())
		time.Sleep(2 * time.Minute)
		require.False(t, s.WaitingForSpace())
		require.NoError(t, s.Close())
	})
}

// Regression: a full store freed the space of removed chunks only every five seconds, and refused creates meanwhile.
func TestAFullStoreSoonFreesRemovedChunks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		mem.SetCapacity(16 << 20)
		opened := time.Now()
		s := open(t, mem)
		defer s.BeginClose() // even if the test fails
		require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
		var ids []chain.ChunkID
		for {
			err := writeChunk(s, dt, len(ids), 200_000)
			if errors.Is(err, ErrFull) {
				break
			}
			require.NoError(t, err)
			ids = append(ids, chunkID(len(ids)))
			time.Sleep(readFreeEvery) // Free must notice
		}
		time.Sleep(flushEvery + time.Millisecond - time.Since(opened)%flushEvery) // just after the slower flush
		require.NoError(t, appendAll(s, Remove(dt, ids[:len(ids)/2])))
		time.Sleep(flushFullEvery + readFreeEvery)
		require.NoError(t, writeChunk(s, dt, len(ids), 200_000))
		require.NoError(t, s.Close())
	})
}

// Regression: another program filled the disk to the last byte, and deletes used up the log's segment. After a restart the
// store had none to begin with, so replicas could record no new epoch, and nothing could be read.
func TestAFullDiskAcceptsWritesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := open(t, mem)
		require.NoError(t, appendAll(s, created()))
		commit(t, s, ix, entryOf(1, putRow("k", "v"), chunkBytes(1, 5000)))
		for s.log.Written() < 2*MinSegmentSize {
			require.NoError(t, appendAll(s, mark(1)))
		}
		time.Sleep(time.Minute) // maintenance completes the reserve
		mem.SetCapacity(mem.Used())
		for !s.WaitingForSpace() {
			s.Append(nil, mark(1))
			synctest.Wait()
		}
		s.BeginClose()
		_ = s.Close() // refuses the last record

		s = open(t, mem)
		defer s.BeginClose()
		done := make(chan error, 1)
		s.Append(func(err error) { done <- err }, mark(1))
		select {
		case err := <-done:
			require.NoError(t, err)
		case <-time.After(time.Minute):
			require.FailNow(t, "the store accepts no write")
		}
		require.NoError(t, s.Close())
	})
}

// Regression: the space for the rows was estimated at 1 KiB each, and limited to a segment. If objects had large headers,
// deletes on a full disk left Pebble no room for its compactions, and the store stopped accepting writes.
func TestDeletesMakeRoomOnADiskFullOfLargeRows(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	synctest.Test(t, func(t *testing.T) {
		mem := newDisk(24 << 20)
		cfg := testConfig(mem)
		cfg.SegmentSize *= 2
		cfg.ReserveBytes, cfg.ReplayBytes = cfg.SegmentSize, cfg.SegmentSize
		s, err := Open(cfg)
		require.NoError(t, err)
		defer s.Close()
		defer mem.SetCapacity(1 << 30) // in Close, Pebble retries on a full disk without a pause
		require.NoError(t, appendAll(s, created()))
		objects, random := 0, rand.NewChaCha8([32]byte{})
		for value := make([]byte, 7600); s.Free() > 0; objects++ {
			_, _ = random.Read(value)
			commit(t, s, ix, entryOf(uint64(objects+1), putRow(fmt.Sprint(objects), string(value)), nil))
			time.Sleep(time.Second / 20)
		}
		for n, i := range rand.New(rand.NewPCG(1, 2)).Perm(objects)[:objects/2] {
			deleteObject(s, uint64(objects+n+1), i)(t, compactionTimeout)
			time.Sleep(time.Second / 100)
		}
		time.Sleep(compactionTimeout)
		require.Positive(t, s.Free())
	})
}

// Regression: only a scan raised the reserve for the rows. If that came when the disk was full, the rise took the space for
// deletes.
func TestNewRowsRaiseTheirReserveAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, newDisk(64<<20))
		defer s.Close()
		require.NoError(t, appendAll(s, created()))
		synctest.Wait()
		s.maintenance.mu.Lock() // no scan runs
		value, random := make([]byte, 7600), rand.NewChaCha8([32]byte{})
		for i := range 1000 {
			_, _ = random.Read(value)
			commit(t, s, ix, entryOf(uint64(i+1), putRow(fmt.Sprint(i), string(value)), nil))
		}
		before := s.free.rowReserve.Load()
		s.maintenance.mu.Unlock()
		require.NoError(t, s.Maintain())
		require.LessOrEqual(t, s.free.rowReserve.Load()-before, s.cfg.SegmentSize+before/10)
	})
}

// Regression: chunks took the space for the next segment of the log before that was prepared. The log then had no room
// for removals, so the store left its chains and stayed full until a restart.
func TestChunksLeaveRoomForTheNextSegmentOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 3 * chain.MaxChunk // so that the last segment for chunks can exceed the free space
		mem := newDisk(1 << 30)
		cfg := testConfig(mem)
		cfg.SegmentSize, cfg.ReserveBytes = size, size // as on a small disk
		s, err := Open(cfg)
		require.NoError(t, err)
		defer s.Close()
		mem.SetCapacity(4*size - 4<<20) // only now, because a small store on a small disk would move on to its next segment
		defer mem.SetCapacity(1 << 30)
		require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
		for n := 0; err == nil; n++ {
			err = writeChunk(s, dt, n, 1<<20)
		}
		require.ErrorIs(t, err, ErrFull)
		for s.log.Written() <= size/2 {
			require.NoError(t, appendAll(s, State(dt, chain.KindData, make([]byte, 50_000))))
		}
		require.NoError(t, s.Maintain())
		require.Greater(t, s.log.Room(), cfg.SegmentSize)
	})
}
