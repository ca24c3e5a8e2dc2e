package store

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/bubbletest"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// sharedDisk counts the blocks of files, with their holes. Another program can take the free ones.
type sharedDisk struct {
	*vfs.Hook
	mem *vfs.Mem
	// locks has all that were taken, because a failed store keeps them.
	locks []vfs.Lock

	mu     sync.Mutex
	blocks map[string]map[int64]bool
	free   int64
	// The other program takes the last block at change number takeAt, and then all that are freed while isGreedy is set.
	changes, takeAt int
	isGreedy        bool
	// observe is called before each change, if it is set.
	observe func()
}

const sharedDiskBlocks = 4096

func newSharedDisk() *sharedDisk {
	d := &sharedDisk{mem: vfs.NewMem(), blocks: map[string]map[int64]bool{}, free: sharedDiskBlocks}
	d.Hook = &vfs.Hook{FS: d.mem, Before: d.before}
	return d
}

func (d *sharedDisk) before(op vfs.Op) error {
	if op.Kind&vfs.OpMutating == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.observe != nil {
		d.observe()
	}
	d.changes++
	if d.changes == d.takeAt {
		d.free, d.isGreedy = 0, true
	}
	switch op.Kind {
	case vfs.OpCreate: // like XFS
		if d.free == 0 {
			return vfs.ErrNoSpace
		}
	case vfs.OpWrite, vfs.OpPreallocate:
		return d.allocate(op)
	case vfs.OpPunch:
		d.release(op.Name, op.Off, op.Off+op.N)
	case vfs.OpTruncate, vfs.OpRemove:
		d.release(op.Name, op.N, MaxSegmentSize)
	}
	return nil
}

func (d *sharedDisk) allocate(op vfs.Op) error {
	var missing []int64
	for b := op.Off / vfs.BlockSize; b*vfs.BlockSize < op.Off+op.N; b++ {
		if !d.blocks[op.Name][b] {
			missing = append(missing, b)
		}
	}
	if int64(len(missing)) > d.free {
		return vfs.ErrNoSpace
	}
	if d.blocks[op.Name] == nil {
		d.blocks[op.Name] = map[int64]bool{}
	}
	for _, b := range missing {
		d.blocks[op.Name][b] = true
		d.free--
	}
	return nil
}

func (d *sharedDisk) release(name string, from, to int64) {
	for b := range d.blocks[name] {
		if b*vfs.BlockSize < from || (b+1)*vfs.BlockSize > to {
			continue
		}
		delete(d.blocks[name], b)
		if !d.isGreedy {
			d.free++
		}
	}
}

func (d *sharedDisk) Lock(name string) (vfs.Lock, error) {
	l, err := d.mem.Lock(name)
	if err == nil {
		d.locks = append(d.locks, l)
	}
	return l, err
}

func (d *sharedDisk) Stat(name string) (vfs.Info, error) {
	info, err := d.mem.Stat(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	info.Allocated = int64(len(d.blocks[name])) * vfs.BlockSize
	return info, err
}

func (d *sharedDisk) Usage(string) (vfs.Usage, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return vfs.Usage{Total: sharedDiskBlocks * vfs.BlockSize, Available: uint64(d.free) * vfs.BlockSize}, nil
}

func (d *sharedDisk) set(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
}

// takeAfter lets the other program begin at the nth change from now on. With 0, it begins at once.
func (d *sharedDisk) takeAfter(n int) {
	d.set(func() {
		d.takeAt = d.changes + n
		if n == 0 {
			d.free, d.isGreedy = 0, true
		}
	})
}

// stopTaking ends the other program, which keeps its files. It reports whether that had begun.
func (d *sharedDisk) stopTaking() (hadBegun bool) {
	d.set(func() { hadBegun, d.isGreedy, d.takeAt = d.isGreedy, false, 0 })
	return hadBegun
}

// lastByteSegment leaves the log room for some dozen batches beyond what it keeps.
const lastByteSegment = 4 * MinSegmentSize

func openLastByte(t *testing.T, fs vfs.FS) *Store { return openLastByteOfSize(t, lastByteSegment, fs) }

func openLastByteOfSize(t *testing.T, segmentSize int64, fs vfs.FS) *Store {
	cfg := testConfig(fs)
	cfg.SegmentSize = segmentSize
	s, err := Open(cfg)
	require.NoError(t, err)
	for _, r := range s.Replicas() {
		for _, e := range r.Entries {
			rows, err := decodeRows(e.Body)
			require.NoError(t, err)
			require.NoError(t, applyOne(s, r.Key, e, after(e), rows))
		}
	}
	return s
}

// stopLastByte closes a store. After a kill, it has left nothing but its log and the last flush.
func stopLastByte(t *testing.T, s *Store, d *sharedDisk, isKilled bool) {
	if !isKilled {
		time.Sleep(2 * flushEvery)
		require.NoError(t, s.Close())
		return
	}
	require.Error(t, s.Fail(vfs.ErrIO))
	require.Error(t, s.Close())
	synctest.Wait()
	for _, l := range d.locks {
		require.NoError(t, l.Close())
	}
}

const lastByteObjects, lastByteChunk = 6, 200 << 10

// fillLastByte creates a store with small objects and chunks.
func fillLastByte(t *testing.T, d *sharedDisk) *Store {
	s := openLastByte(t, d)
	require.NoError(t, appendAll(s, created()))
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	for i := range lastByteObjects {
		commit(t, s, ix, entryOf(uint64(i+1), bodyRow(fmt.Sprint(i)), chunkBytes(i, 3000)))
		require.NoError(t, writeChunk(s, dt, i, lastByteChunk))
	}
	return s
}

// deleteLastByte deletes the object and the chunk i. The earlier ones must have been deleted.
func deleteLastByte(t *testing.T, s *Store, i int) {
	deleteObject(s, uint64(lastByteObjects+i+1), i)(t, time.Second)
	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(i)})))
}

// checkLastByte requires that a store has exactly the objects and chunks from first on.
func checkLastByte(t *testing.T, s *Store, first int) {
	rows := readRows(t, s, ix)
	require.Len(t, rows, lastByteObjects-first)
	for i := range lastByteObjects {
		got, err := readChunk(s, dt, chunkID(i), lastByteChunk-100, 100)
		if i < first {
			require.ErrorIs(t, err, ErrGone)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, chunkBytes(i, lastByteChunk)[lastByteChunk-100:], got)
		require.Equal(t, "payload:"+string(chunkBytes(i, 3000)), rows[fmt.Sprint(i)])
	}
}

// Another program takes the last block at each step of a start in turn, and every block that is freed after that. The store
// must start again and again, serve reads and accept deletes. Once the program ends, deletes must make room for writes.
func TestAStoreStartsWhileAnotherProgramTakesEveryBlock(t *testing.T) {
	for _, isKilled := range []bool{false, true} {
		for step, hasBegun := 0, true; hasBegun; step++ {
			bubbletest.Run(t, func(t *testing.T) { hasBegun = startWithoutBlocks(t, step, isKilled) })
			require.False(t, t.Failed(), "step %d, killed: %t", step, isKilled)
		}
	}
}

// startWithoutBlocks reports whether the start had that many steps.
func startWithoutBlocks(t *testing.T, step int, isKilled bool) (hasBegun bool) {
	d := newSharedDisk()
	s := fillLastByte(t, d)
	stopLastByte(t, s, d, isKilled)
	d.set(func() { d.free = 7 * lastByteSegment / vfs.BlockSize })
	d.takeAfter(step)
	s = openLastByte(t, d)
	hasBegun = d.stopTaking()
	d.takeAfter(0)
	for i := range 2 {
		checkLastByte(t, s, i)
		deleteLastByte(t, s, i)
		time.Sleep(2 * flushEvery)
		_, err := s.rows.VerifyManifest()
		require.NoError(t, err)
		stopLastByte(t, s, d, isKilled)
		s = openLastByte(t, d)
	}
	d.stopTaking()
	for i := 2; i < lastByteObjects; i++ {
		checkLastByte(t, s, i)
		deleteLastByte(t, s, i)
	}
	time.Sleep(2 * flushEvery)
	require.Greater(t, s.positions.floor.Load(), s.positions.replayed, "the rows are flushed")
	d.set(func() {
		require.Greater(t, d.free*vfs.BlockSize, int64((lastByteObjects-3)*lastByteChunk), "the space has returned")
		d.free += sharedDiskBlocks / 2
	})
	time.Sleep(2 * flushEvery)
	require.NoError(t, s.Maintain())
	require.NoError(t, writeChunk(s, dt, lastByteObjects, lastByteChunk))
	require.Equal(t, int64(lastByteSegment), s.segs.Writable(s.segs.ByKind(segment.Record)[0]), "the log has its room again")
	require.NoError(t, s.Close())
	return hasBegun
}

// Regression: after a start on a full disk, the first flush began a new manifest. If another program took the last block just before
// that, the store failed.
func TestTheDiskMayFillAgainDuringTheFirstFlush(t *testing.T) {
	for step, hasBegun := 1, true; hasBegun; step++ {
		bubbletest.Run(t, func(t *testing.T) {
			d := newSharedDisk()
			s := openLastByte(t, d)
			require.NoError(t, appendAll(s, created()))
			d.takeAfter(0)
			for range 2 { // the second start finds no file of Pebble's own log, and so does not flush
				stopLastByte(t, s, d, false /* isKilled */)
				s = openLastByte(t, d)
			}
			commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
			d.stopTaking()
			d.takeAfter(step)
			d.set(func() { d.free = sharedDiskBlocks / 2 })
			flushed := make(chan error)
			go func() { flushed <- s.rows.Flush() }()
			time.Sleep(3 * time.Second)
			hasBegun = d.stopTaking()
			d.set(func() { d.free = sharedDiskBlocks / 2 })
			require.NoError(t, <-flushed)
			require.NoError(t, s.Close())
		})
		require.False(t, t.Failed(), "step %d", step)
	}
}

// The power fails at each step from a start on a full disk until the deletes have freed their space.
func TestPowerCutsAfterAStartOnAFullDisk(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		d := newSharedDisk()
		stopLastByte(t, fillLastByte(t, d), d, true /* isKilled */)
		type image struct {
			mem     *vfs.Mem
			deleted int
		}
		var images []image
		deleted := 0
		d.takeAfter(0)
		d.set(func() {
			d.observe = func() { images = append(images, image{d.mem.CrashClone(50, uint64(len(images))), deleted}) }
		})
		s := openLastByte(t, d)
		time.Sleep(2 * flushEvery)
		d.stopTaking()
		deleteLastByte(t, s, 0)
		d.set(func() { deleted = 1 })
		time.Sleep(3 * time.Second)
		d.set(func() { d.observe = nil })
		require.Greater(t, s.positions.floor.Load(), s.positions.replayed, "the rows are flushed")
		require.NoError(t, s.Close())

		for _, im := range images {
			report, err := Check(testConfig(im.mem))
			require.NoError(t, err)
			require.Empty(t, report.Findings)
			s := openLastByte(t, im.mem)
			if _, has := readRows(t, s, ix)["0"]; has {
				require.Zero(t, im.deleted)
				deleteLastByte(t, s, 0)
			}
			if im.deleted == 0 {
				require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(0)})))
			}
			checkLastByte(t, s, 1)
			require.NoError(t, s.Close())
		}
	})
}

// A store without chunks or free segments has only its log to take space from.
func TestTheLogLendsSpaceToTheRows(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		d := newSharedDisk()
		d.free = 2 * lastByteSegment / vfs.BlockSize
		s := openLastByte(t, d)
		require.NoError(t, appendAll(s, created()))
		commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
		stopLastByte(t, s, d, true /* isKilled */)
		d.takeAfter(0)
		d.stopTaking()
		s = openLastByte(t, d)
		time.Sleep(2 * flushEvery)
		require.Greater(t, s.positions.floor.Load(), s.positions.replayed, "the rows are flushed")
		require.NoError(t, s.Close())
	})
}

// A crash has lost the first batch of a group, and kept the second. That must not return behind a new batch in the first one's place.
func TestAResumedSegmentHasNoStaleBatches(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	fileNum, _ := s.log.ActiveFileNum()
	end := MinSegmentSize - s.log.Room()
	require.NoError(t, appendAll(s, mark(1)))
	mem = mem.CrashClone(100, 0)
	require.NoError(t, s.Close())
	f, err := mem.OpenRW(vfs.Join("d", segmentFile(fileNum)))
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("the rest of a torn group"), end+2*vfs.BlockSize)
	require.NoError(t, err)

	mem.SetCapacity(mem.Used())
	s = open(t, mem)
	resumed, ok := s.log.ActiveFileNum()
	require.True(t, ok && resumed == fileNum)
	rest := make([]byte, MinSegmentSize-end-vfs.BlockSize)
	_, err = f.ReadAt(rest, end+vfs.BlockSize)
	require.NoError(t, err)
	require.Equal(t, make([]byte, len(rest)), rest)
	mem.SetCapacity(0)
	require.NoError(t, s.Close())
}

// Regression: on a copy-on-write file system with a few free blocks, the start failed because it overwrote the rest of the last segment.
func TestAStoreStartsIfOverwritesNeedSpace(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
	fileNum, _ := s.log.ActiveFileNum()
	mem = mem.CrashClone(100, 0)
	require.NoError(t, s.Close())
	mem.SetCapacity(mem.Used())

	const spare = 8 * vfs.BlockSize
	left, refused := int64(spare), 0
	s = openLastByteOfSize(t, MinSegmentSize, &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		switch {
		case op.Name != vfs.Join("d", segmentFile(fileNum)):
		case op.Kind == vfs.OpPunch:
			left = spare
		case op.Kind == vfs.OpWrite && op.N > left: // its first part takes the last block
			left, refused = 0, refused+1
			return vfs.ErrNoSpace
		case op.Kind == vfs.OpWrite:
			left -= op.N
		}
		return nil
	}})
	require.Equal(t, 1, refused)
	require.Equal(t, map[string]string{"k": "v"}, readRows(t, s, ix))
	mem.SetCapacity(0)
	commit(t, s, ix, entryOf(2, putRow("k", "w"), nil))
	require.NoError(t, s.Close())
	report, err := Check(testConfig(mem))
	require.NoError(t, err)
	require.Empty(t, report.Findings)
}
