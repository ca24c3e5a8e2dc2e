package store

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// workload runs operations of all kinds on a store and records them in the model. It returns
// the first error.
func workload(s *Store, m *model) error {
	err := m.create(s, ix, chain.KindIndex)
	if err == nil {
		err = m.create(s, dt, chain.KindData)
	}
	for n := 1; n <= 12 && err == nil; n++ {
		err = m.commit(s, uint64(n), bodyRow(fmt.Sprint("k", (n-1)%5)), chunkBytes(n-1, 30_000))
		if err == nil {
			err = m.writeChunk(s, n, 50_000)
		}
		if err == nil && n%3 == 0 {
			err = m.remove(s, chunkID(n), chunkID(n-1))
		}
		if err == nil && n%4 == 0 {
			err = s.Maintain()
		}
	}
	return err
}

// TestFaultSweep fails the i-th write or sync of a workload: see sweepStride. The store must fail
// immediately and report it once. It must not write to its log again, and everything
// acknowledged must survive a power cut. Nothing may panic or hang. A second run with few open
// segments also covers files that are closed and reopened.
func TestFaultSweep(t *testing.T) {
	longtest.SkipRace(t)
	for _, segments := range []int{0, 2} {
		t.Run(fmt.Sprint(segments, " open segments"), func(t *testing.T) { faultSweep(t, segments) })
	}
}

func faultSweep(t *testing.T, openSegments int) {
	segmentOrChange := func(op vfs.Op) bool { return op.Kind != vfs.OpOpen || strings.HasSuffix(op.Name, ".seg") }
	hits, failed := 0, 0
	stride := sweepStride(5) // coprime to the numbers of variants below
	for i := 0; ; i += stride {
		mem := vfs.NewMem()
		f := vfs.NewFault(mem)
		var writesAfter atomic.Int64
		var dead atomic.Bool
		hook := &vfs.Hook{FS: f, Before: func(op vfs.Op) error {
			if dead.Load() && op.Kind&(vfs.OpWrite|vfs.OpSyncs) != 0 && strings.HasSuffix(op.Name, ".seg") {
				writesAfter.Add(1)
			}
			return nil
		}}
		sticky := i%2 == 1 // all later calls fail too
		f.Fail(vfs.OpMutating|vfs.OpOpen, segmentOrChange, i, sticky, vfs.ErrIO)
		m := newModel()
		cfg := testConfig(hook)
		cfg.openSegments = openSegments
		fails := make(chan error, 10)
		var failures atomic.Int64
		cfg.OnFail = func(err error) { failures.Add(1); fails <- err }
		s, err := Open(cfg)
		if err == nil {
			err = workload(s, m)
			if s.Failed() != nil {
				s.maintenance.mu.Lock() // wait for the current round and prevent the next
				require.ErrorIs(t, appendAll(s, State(ix, chain.KindIndex, nil)), ErrFailed)
				dead.Store(true)
				s.maintenance.mu.Unlock()
				failed++
				select {
				case ferr := <-fails:
					require.ErrorIs(t, ferr, ErrFailed)
				case <-time.After(time.Minute):
					t.Fatalf("call %d: OnFail was not called", i)
				}
				require.ErrorIs(t, appendAll(s, State(ix, chain.KindIndex, []byte("x"))), ErrFailed)
				_, rerr := s.Reader(ix)
				require.ErrorIs(t, rerr, ErrFailed)
				require.ErrorIs(t, s.Reserve(dt, data.Header{ID: chunkID(999), Size: 1}), ErrFailed)
				require.ErrorIs(t, s.Maintain(), ErrFailed)
			}
			if err != nil {
				require.True(t, errors.Is(err, ErrFailed), "call %d: %v", i, err)
			}
			cerr := s.Close()
			if s.Failed() != nil {
				require.ErrorIs(t, cerr, ErrFailed)
				require.LessOrEqual(t, failures.Load(), int64(1), "OnFail was called twice")
			}
		}
		if f.Hits() == 0 {
			require.NoError(t, err)
			break
		}
		hits++
		require.Zero(t, writesAfter.Load(), "call %d: write after the failure", i)
		s2 := open(t, mem.CrashClone([]int{0, 50, 100}[i%3], uint64(i)))
		mem.Wipe() // a failed store is never garbage
		m.verify(t, s2)
		require.NoError(t, s2.Close())
	}
	t.Logf("%d calls failed, %d of them failed the store", hits, failed)
	require.Greater(t, hits, 150/stride)
	require.Greater(t, failed, 100/stride)
}

func TestFailureUnblocksPendingCalls(t *testing.T) {
	f := vfs.NewFault(vfs.NewMem())
	s := open(t, f)
	require.NoError(t, appendAll(s, created()))
	f.Fail(vfs.OpSyncData, nil, 0, true, vfs.ErrIO)
	var wg sync.WaitGroup
	for i := range uint64(20) {
		wg.Add(1)
		go func() {
			defer wg.Done()
			e := entryOf(i+1, putRow("a", "b"), nil)
			err := appendAll(s, Entry(ix, e))
			if err == nil {
				t.Error("acknowledged without a sync")
			}
			if err := applyOne(s, ix, e, after(e), putRow("a", "b")); err == nil {
				t.Error("applied without a sync")
			}
		}()
	}
	wg.Wait()
	require.ErrorIs(t, s.Close(), ErrFailed)
}

// A full disk is not a failure. Creates are refused, deletes still work, and freed space is reused.
func TestFullDisk(t *testing.T) {
	mem := vfs.NewMem()
	mem.SetCapacity(4 << 20)
	cfg := testConfig(mem)
	cfg.ReserveBytes = 1 << 20
	var seconds atomic.Int64 // atomic, since the writer reads the clock too
	cfg.Now = func() time.Time { return time.Unix(seconds.Add(1), 0) }
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	n := 0
	for ; ; n++ {
		if err = writeChunk(s, dt, n, 100_000); err != nil {
			break
		}
	}
	require.ErrorIs(t, err, ErrFull)
	require.Greater(t, n, 10)
	require.LessOrEqual(t, s.Free(), int64(0))
	require.NoError(t, s.Failed())
	var ids []chain.ChunkID
	for i := range n {
		ids = append(ids, chunkID(i))
	}
	require.NoError(t, appendAll(s, Remove(dt, ids)))
	require.NoError(t, s.Maintain())
	require.NoError(t, s.Maintain())
	require.Positive(t, s.Free())
	require.NoError(t, writeChunk(s, dt, n+1, 100_000))
	require.NoError(t, s.Close())
}

// Checksums protect every byte of the log and of chunks, except padding. A flipped bit is
// detected when the data is read.
func TestBitFlips(t *testing.T) {
	longtest.SkipRace(t)
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), mark(1)))
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	big := chunkBytes(3, 5000)
	commit(t, s, ix, entryOf(1, bodyRow("big"), big))
	require.NoError(t, appendAll(s, Entry(ix, entryOf(2, putRow("a", "b"), nil)), Truncate(ix, 1, 2)))
	require.NoError(t, writeChunk(s, dt, 1, 70_000))
	require.NoError(t, wait(func(done func(error)) {
		require.NoError(t, s.Clone(dt, data.Header{ID: chunkID(2), Size: 10}, chunkID(1), 5, done))
	}))
	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(2)})))
	c := s.chunkExtent(t, dt, chunkID(1))
	logName, chunkName := vfs.Join("d/seg", segment.Name(s.segs.ByKind(segment.Record)[0].FileNum)), vfs.Join("d/seg", segment.Name(c.FileNum))
	end := endOfLog(t, mem, logName)
	// With another record after it, damage is not mistaken for the end of the log.
	require.NoError(t, appendAll(s, mark(2)))
	crash := mem.CrashClone(100, 1) // the rows are not flushed, so Open replays the whole log
	require.NoError(t, s.Close())

	flip := func(name string, off int64) *vfs.Mem {
		c := crash.CrashClone(100, 1)
		f, err := c.OpenRW(name)
		require.NoError(t, err)
		b := make([]byte, 1)
		_, err = f.ReadAt(b, off)
		require.NoError(t, err)
		b[0] ^= 1 << (off % 8)
		_, err = f.WriteAt(b, off)
		require.NoError(t, err)
		require.NoError(t, f.Sync())
		return c
	}
	tested := 0
	for off := int64(segment.HeaderBytes); off < end; off++ {
		if pad := inPadding(t, crash, logName, off); pad {
			continue
		}
		if tested++; tested%31 != 0 && tested > 200 {
			continue
		}
		s, err := Open(testConfig(flip(logName, off)))
		if err == nil { // then it is the payload of a pending entry
			for _, r := range s.Replicas() {
				err = errors.Join(err, r.Err)
			}
			require.NoError(t, s.Close())
		}
		require.ErrorIs(t, err, ErrDamaged, "offset %d", off)
	}
	require.Greater(t, tested, 5000)
	for off := c.Off; off < c.Off+int64(c.N); off += 9973 {
		s := open(t, flip(chunkName, off))
		_, err := readChunk(s, dt, chunkID(1), uint32(off-c.Off), 1)
		require.ErrorIs(t, err, ErrDamaged)
		require.Len(t, s.Damaged(), 1)
		require.NoError(t, s.Close())
	}
	for off := range int64(2) { // one intact copy of the header is enough
		s := open(t, flip(logName, off*format.Block+20))
		require.Equal(t, "state 2", stateOf(t, s))
		require.NoError(t, s.Close())
	}
	both := flip(logName, 20)
	f, err := both.OpenRW(logName)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{0xff, 0xff}, format.Block+20)
	require.NoError(t, err)
	_, err = Open(testConfig(both))
	require.ErrorIs(t, err, ErrDamaged)
}

func (s *Store) chunkExtent(t *testing.T, k Key, id chain.ChunkID) space.Extent {
	c, err := s.segReader.sealedChunk("test", k, id)
	require.NoError(t, err)
	return c.extent
}

// inPadding reports whether an offset is in the padding of a batch.
func inPadding(t *testing.T, fs *vfs.Mem, name string, off int64) bool {
	f, err := fs.Open(name)
	require.NoError(t, err)
	b := make([]byte, wal.BatchHeaderSize)
	for at := int64(segment.HeaderBytes); ; {
		_, err := f.ReadAt(b, at)
		require.True(t, err == nil || err == io.EOF)
		h, ok, err := wal.ReadBatchHeader(b, 1, at)
		require.NoError(t, err)
		require.True(t, ok)
		end := at + wal.BatchHeaderSize + int64(h.Length)
		next := at + format.Align(end-at)
		if off < next {
			return off >= end
		}
		at = next
	}
}

// endOfLog returns the end of the last batch in the first use of a segment.
func endOfLog(t *testing.T, fs *vfs.Mem, name string) int64 {
	f, err := fs.Open(name)
	require.NoError(t, err)
	b := make([]byte, wal.BatchHeaderSize)
	for at := int64(segment.HeaderBytes); ; {
		_, err := f.ReadAt(b, at)
		require.True(t, err == nil || err == io.EOF)
		h, ok, err := wal.ReadBatchHeader(b, 1, at)
		require.NoError(t, err)
		if !ok {
			return at
		}
		at += format.Align(wal.BatchHeaderSize + int64(h.Length))
	}
}

// Damage to the payload of an applied entry is detected when it is read.
func TestDamagedPayload(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	commit(t, s, ix, entryOf(1, bodyRow("big"), chunkBytes(3, 5000)))
	f, err := mem.OpenRW(vfs.Join("d/seg", segment.Name(1)))
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{0}, endOfLog(t, mem, vfs.Join("d/seg", segment.Name(1)))-2*format.Block+1000)
	require.NoError(t, err)
	r, err := s.Reader(ix)
	require.NoError(t, err)
	_, _, err = r.Payload([]byte("big"))
	require.ErrorIs(t, err, ErrDamaged)
	require.NoError(t, r.Close())
	require.NoError(t, s.Close())
}
