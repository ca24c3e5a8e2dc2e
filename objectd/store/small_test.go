package store

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/vfs"
)

func TestAnEmptyStoreTakesLittleSpace(t *testing.T) {
	cfg := testConfig(vfs.NewOS())
	cfg.Dir, cfg.SegmentSize = t.TempDir()+"/d", 4<<20
	for i := range 10 {
		s, err := Open(cfg)
		require.NoError(t, err)
		require.NoError(t, appendAll(s, CreateReplica(Key{Chain: chain.ChainID(i + 1), Incarnation: 1}, chain.KindData)))
		require.NoError(t, s.Maintain())
		st := s.Stats()
		require.Less(t, st.Used+st.FreeSegmentBytes, cfg.SegmentSize/8, "start %d", i)
		require.NoError(t, s.Close())
	}
}

// A write to a hole would fail the store if the disk is full. The log must wait instead.
func TestTheLogWritesOnlyAllocatedSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		var allocated atomic.Int64
		s := open(t, &vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
			isFirst := strings.HasSuffix(op.Name, segmentFile(1))
			switch {
			case op.Kind == vfs.OpPreallocate && full.Load() && strings.Contains(op.Name, segDir):
				return vfs.ErrNoSpace
			case op.Kind == vfs.OpPreallocate && isFirst:
				allocated.Store(op.N)
			case op.Kind == vfs.OpWrite && isFirst && op.Off+op.N > allocated.Load():
				t.Errorf("%s is beyond %d", op, allocated.Load())
			}
			return nil
		}})
		defer s.Close()
		require.NoError(t, appendAll(s, created()))
		full.Store(true)
		time.AfterFunc(time.Second, func() { full.Store(false) })
		start := time.Now()
		for i := range 8 {
			commit(t, s, ix, entryOf(uint64(i+1), bodyRow(fmt.Sprint(i)), chunkBytes(i, 20_000)))
		}
		require.GreaterOrEqual(t, time.Since(start), time.Second)
		require.Len(t, readRows(t, s, ix), 8)
	})
}

// Regression: three stores on a disk of eleven segments stayed full after all objects were deleted.
func TestEmptiedStoresShareASmallDisk(t *testing.T) {
	for _, chunkEvery := range []int{1, 3, 1000} {
		t.Run(fmt.Sprint(chunkEvery), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const size = 1 << 20
				mem := vfs.NewMem()
				mem.SetCapacity(11 * size)
				stores := openSharing(t, mem, size)
				for _, s := range stores {
					defer s.Close()
					require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
					commit(t, s, ix, entryOf(1, putRow("bucket", "stays"), nil))
				}
				seq := uint64(1)
				for range 3 {
					seq = fillAndEmpty(t, stores, seq, chunkEvery)
					time.Sleep(2 * time.Minute)
					for _, s := range stores {
						require.EqualValues(t, size, s.Stats().Bytes, "%+v", s.Stats())
						require.True(t, s.HasSpareSegment())
					}
				}
			})
		})
	}
}

// Regression: two stores took their next segments, and the third could no longer delete.
func TestASmallStoreUsesTheRestOfItsSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		mem.SetCapacity(5 * MinSegmentSize / 2)
		s := open(t, mem)
		defer s.Close()
		require.NoError(t, appendAll(s, created()))
		for i := 0; s.log.Room() > MinSegmentSize/8; i++ {
			s.Append(nil, mark(i))
			synctest.Wait()
			require.False(t, s.WaitingForSpace())
		}
	})
}

// Each store needs a new segment after a restart, and has no free file.
func TestSmallStoresRestartOnTheDiskThatTheyFilled(t *testing.T) {
	const size = 1 << 20
	for capacity := int64(9 * size); capacity < 12*size; capacity += size / 2 {
		t.Run(fmt.Sprint(capacity), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfs.NewMem()
				mem.SetCapacity(capacity)
				stores := openSharing(t, mem, size)
				for _, s := range stores {
					require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
				}
				for i := 0; !slices.ContainsFunc(stores, isFull); i++ {
					for _, s := range stores {
						if !isFull(s) {
							require.NoError(t, writeChunk(s, dt, i, 200_000))
						}
						synctest.Wait()
					}
				}
				for _, s := range stores {
					require.NoError(t, s.Close())
				}
				stores = openSharing(t, mem, size)
				for _, s := range stores {
					defer s.Close()
					s.Append(nil, mark(1))
					synctest.Wait()
				}
				require.False(t, slices.ContainsFunc(stores, (*Store).WaitingForSpace))
			})
		})
	}
}

func isFull(s *Store) bool { return s.free.read(0) <= 0 }

// openSharing opens three stores on one disk.
func openSharing(t *testing.T, mem *vfs.Mem, segmentSize int64) (stores []*Store) {
	for _, dir := range []string{"a", "b", "c"} {
		cfg := testConfig(mem)
		cfg.Dir, cfg.SegmentSize, cfg.ReserveBytes, cfg.forwardFrom = dir, segmentSize, segmentSize, 0
		s, err := Open(cfg)
		require.NoError(t, err)
		stores = append(stores, s)
	}
	return stores
}

// fillAndEmpty writes to all stores until one is full, and deletes what it wrote. It returns the last sequence number.
func fillAndEmpty(t *testing.T, stores []*Store, seq uint64, chunkEvery int) uint64 {
	var rows tablet.Rows
	var chunks []chain.ChunkID
	for i := 1; !slices.ContainsFunc(stores, isFull); i++ {
		seq++
		rows.Deletes, chunks = append(rows.Deletes, fmt.Append(nil, i)), append(chunks, chunkID(i))
		for _, s := range stores {
			commit(t, s, ix, entryOf(seq, bodyRow(fmt.Sprint(i)), chunkBytes(i, 30_000)))
			synctest.Wait() // the entry may make the store prepare a segment, which takes the free space
			if i%chunkEvery == 0 && s.free.read(0) > 0 {
				require.NoError(t, writeChunk(s, dt, i, 200_000))
			}
			synctest.Wait()
		}
	}
	for _, s := range stores {
		commit(t, s, ix, entryOf(seq+1, rows, nil))
		require.NoError(t, appendAll(s, Remove(dt, chunks)))
	}
	return seq + 1
}
