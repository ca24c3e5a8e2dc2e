package store

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/bubbletest"
	"catena/objectd/vfs"
)

// fillingDisk is a disk that becomes full at a chosen call that needs space.
type fillingDisk struct {
	mu sync.Mutex
	// allocated is the allocated length of each file.
	allocated map[string]int64
	armed     bool
	// left is the number of calls that still find space. refused is the first one that did not.
	left    int
	refused string
}

func (d *fillingDisk) before(op vfs.Op) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	end := op.Off + op.N
	switch op.Kind {
	case vfs.OpCreate, vfs.OpPunch:
	case vfs.OpWrite, vfs.OpPreallocate:
		if end <= d.allocated[op.Name] {
			return nil
		}
	case vfs.OpRemove:
		delete(d.allocated, op.Name)
		return nil
	default:
		return nil
	}
	if d.armed && d.left == 0 {
		if d.refused == "" {
			d.refused = op.String()
		}
		return fmt.Errorf("test: %w", vfs.ErrNoSpace)
	}
	if d.armed {
		d.left--
	}
	if op.Kind != vfs.OpPunch {
		d.allocated[op.Name] = max(d.allocated[op.Name], end)
	}
	return nil
}

// arm makes the disk full after n calls. disarm makes space again and returns the first refused call.
func (d *fillingDisk) arm(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.armed, d.left = true, n
}

func (d *fillingDisk) disarm() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.armed = false
	return d.refused
}

// Regression: if Pebble created a table with the last space of the disk, it had none for its manifest,
// and the store failed. A disk that becomes full at any moment must not fail the store. When there is
// space again, the store continues.
func TestADiskMayBecomeFullAtAnyMoment(t *testing.T) {
	for n, refused := 0, "?"; refused != ""; n++ {
		bubbletest.Run(t, func(t *testing.T) { refused = fillAfter(t, n) })
		if t.Failed() {
			t.Fatalf("the disk became full at call %d: %s", n, refused)
		}
	}
}

func fillAfter(t *testing.T, n int) (refused string) {
	disk := &fillingDisk{allocated: map[string]int64{}}
	s := open(t, &vfs.Hook{FS: vfs.NewMem(), Before: disk.before})
	require.NoError(t, appendAll(s, created(), mark(1)))
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	disk.arm(n)
	written := make(chan struct{})
	go func() {
		defer close(written)
		for i := range 4 {
			commit(t, s, ix, entryOf(uint64(i+1), bodyRow(fmt.Sprint(i)), chunkBytes(i, 50_000)))
			if err := writeChunk(s, dt, i, 100_000); !errors.Is(err, ErrFull) {
				require.NoError(t, err)
			}
			require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(i - 1)})))
			time.Sleep(scanEvery) // the store frees space in the background
		}
	}()
	time.Sleep(3 * scanEvery)
	refused = disk.disarm()
	<-written
	require.NoError(t, s.Failed())
	require.Len(t, readRows(t, s, ix), 4)
	require.NoError(t, s.Close())
	return refused
}

// Regression: a full store flushed its unchanged rows again and again. Each flush wrote to Pebble's manifest, until the space
// that was allocated for it ran out, and the store failed.
func TestFlushesWithoutChangesNeedNoSpace(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created(), mark(1)))
	commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
	require.NoError(t, s.Maintain())
	mem.SetCapacity(mem.Used())
	for range 10_000 {
		require.NoError(t, s.rows.Flush())
	}
	require.NoError(t, s.Close())
}
