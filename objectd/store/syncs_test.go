package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/disktest"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// journaledDisk is a hard disk for the segments of a store, on a fake clock. A sync after the first write to a block also commits
// the file system's journal, which takes a second flush.
type journaledDisk struct {
	*disktest.Disk
	hook vfs.Hook
	// isFast makes flushes take no time.
	isFast bool
	// head is held during a flush.
	head chan struct{}

	mu sync.Mutex
	// written has the blocks of each file that were ever written. fresh has the files with such a write since their last sync.
	written map[string]map[int64]bool
	fresh   map[string]bool
	// cached is the size of the writes since the last flush, and commits counts those of the journal.
	cached  int64
	commits int
}

func newJournaledDisk(fs vfs.FS) *journaledDisk {
	d := &journaledDisk{Disk: disktest.New(fs), head: make(chan struct{}, 1), written: map[string]map[int64]bool{}, fresh: map[string]bool{}}
	d.Ignore = func(op vfs.Op) bool { return !strings.HasSuffix(op.Name, ".seg") }
	d.hook = vfs.Hook{FS: d.Disk, Before: d.before}
	return d
}

func (d *journaledDisk) before(op vfs.Op) error {
	switch {
	case d.Ignore(op):
	case op.Kind == vfs.OpWrite:
		d.write(op)
	case op.Kind&vfs.OpSyncs != 0:
		for range d.flushesFor(op.Name) {
			d.flush()
		}
	}
	return nil
}

func (d *journaledDisk) write(op vfs.Op) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.written[op.Name] == nil {
		d.written[op.Name] = map[int64]bool{}
	}
	for off := op.Off; off < op.Off+op.N; off += vfs.BlockSize {
		d.fresh[op.Name] = d.fresh[op.Name] || !d.written[op.Name][off]
		d.written[op.Name][off] = true
	}
	d.cached += op.N
}

// flushesFor returns the number of flushes for which a sync waits. The creation of a segment takes no time, because
// others wait for it on a mutex, which would stop the clock.
func (d *journaledDisk) flushesFor(name string) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n = 1
	if d.fresh[name] {
		d.fresh[name], d.commits, n = false, d.commits+1, 2
	}
	if d.isFast || !d.written[name][segment.HeaderBytes] {
		return 0
	}
	return n
}

func (d *journaledDisk) flush() {
	d.head <- struct{}{}
	defer func() { <-d.head }()
	d.mu.Lock()
	work := disktest.Counts{Flushes: 1, WrittenBytes: d.cached}
	d.cached = 0
	d.mu.Unlock()
	time.Sleep(work.Busy())
}

// take returns the work since its last call. A commit of the journal counts as a seek and a flush.
func (d *journaledDisk) take() disktest.Counts {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := d.Take()
	c.Seeks, c.Flushes, d.commits = c.Seeks+d.commits, c.Flushes+d.commits, 0
	return c
}

// openBusy opens a store with both kinds of replica, which has synced often enough to know its disk.
func openBusy(t *testing.T, d *journaledDisk) *Store {
	cfg := testConfig(&d.hook)
	cfg.SegmentSize = 16<<20 + segment.HeaderBytes
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, CreateReplica(ix, chain.KindIndex), CreateReplica(dt, chain.KindData)))
	for range 20 {
		require.NoError(t, appendState(s, 100))
	}
	d.take()
	return s
}

func appendState(s *Store, size int) error {
	return appendAll(s, State(ix, chain.KindIndex, make([]byte, size)))
}

func TestASmallRecordCostsOneFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newJournaledDisk(vfs.NewMem())
		s := openBusy(t, d)
		for range 500 {
			require.NoError(t, appendState(s, 5<<10))
		}
		work := d.take()
		require.LessOrEqual(t, work.Flushes, 510)
		require.LessOrEqual(t, work.Seeks, 10)
		require.NoError(t, s.Close())
	})
}

func TestOnlySmallGroupsOnSlowDisksAreWrittenTwice(t *testing.T) {
	for size, isFast := range map[int]bool{7 << 10: true, 255 << 10: false} {
		synctest.Test(t, func(t *testing.T) {
			d := newJournaledDisk(vfs.NewMem())
			d.isFast = isFast
			s := openBusy(t, d)
			for range 20 {
				require.NoError(t, appendState(s, size))
			}
			require.EqualValues(t, 20*(size+1<<10), d.take().WrittenBytes)
			require.NoError(t, s.Close())
		})
	}
}

func TestOneShortSyncShowsThatADiskIsFast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newJournaledDisk(vfs.NewMem())
		s := openBusy(t, d)
		for i := range 100 {
			d.mu.Lock()
			d.isFast = i%10 == 0
			d.mu.Unlock()
			require.NoError(t, appendState(s, 63<<10))
		}
		require.EqualValues(t, 100*64<<10, d.take().WrittenBytes)
		require.NoError(t, s.Close())
	})
}

// upload does what a PUT with the code 2+2 does: it writes a shard to four stores, and then an entry to three.
func upload(t *testing.T, stores []*Store, n, shardSize int) {
	var wg sync.WaitGroup
	for _, s := range stores {
		wg.Go(func() { require.NoError(t, writeChunk(s, dt, n, shardSize)) })
	}
	wg.Wait()
	for _, s := range stores[:3] {
		wg.Go(func() { require.NoError(t, appendState(s, 200)) })
	}
	wg.Wait()
}

// uploadAll runs clients with each uploads, and returns the sum of the work of four disks.
func uploadAll(t *testing.T, isFast bool, clients, each, shardSize int) (sum disktest.Counts, took time.Duration) {
	var disks []*journaledDisk
	var stores []*Store
	for range 4 {
		d := newJournaledDisk(vfs.NewMem())
		d.isFast = isFast
		disks, stores = append(disks, d), append(stores, openBusy(t, d))
	}
	var wg sync.WaitGroup
	began := time.Now()
	for c := range clients {
		rnd := rand.New(rand.NewPCG(uint64(c), 1))
		wg.Go(func() {
			for i := range each {
				if !isFast {
					time.Sleep(time.Duration(rnd.Int64N(int64(8 * time.Millisecond)))) // the next body arrives
				}
				upload(t, stores, c*each+i, shardSize)
			}
		})
	}
	wg.Wait()
	took = time.Since(began)
	for i, d := range disks {
		c := d.take()
		sum.Seeks, sum.Flushes = sum.Seeks+c.Seeks, sum.Flushes+c.Flushes
		require.NoError(t, stores[i].Close())
	}
	return sum, took
}

func TestUploadsShareTheirSyncs(t *testing.T) {
	// An upload alone needs 15 flushes: two for each shard, one for each seal, and one for each entry.
	for _, c := range []struct {
		clients, each, shardSize int
		maxFlushes, maxSeeks     float64 // for each upload
	}{
		{1, 20, 64 << 10, 16.5, 14},
		{16, 15, 64 << 10, 2.8, 3},
		{16, 8, 256 << 10, 3.4, 3.4},
		{8, 3, 1 << 20, 8, 6},
	} {
		t.Run(fmt.Sprint(c.clients, " clients, ", c.shardSize), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				work, took := uploadAll(t, false, c.clients, c.each, c.shardSize)
				n := float64(c.clients * c.each)
				t.Logf("%.2f flushes, %.2f seeks, %.0f uploads a second", float64(work.Flushes)/n, float64(work.Seeks)/n, n/took.Seconds())
				require.LessOrEqual(t, float64(work.Flushes)/n, c.maxFlushes)
				require.LessOrEqual(t, float64(work.Seeks)/n, c.maxSeeks)
			})
		})
	}
}

func TestUploadsToFastDisksNeverPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, took := uploadAll(t, true, 8, 5, 10_000)
		require.Zero(t, took)
	})
}

func TestANewSegmentCommitsTheJournalOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newJournaledDisk(vfs.NewMem())
		s := openBusy(t, d)
		require.NoError(t, s.Reserve(dt, headerOf(1, 1000)))
		require.Equal(t, 4, d.take().Flushes)
		require.NoError(t, s.Close())
	})
}

// The zeros must never replace a record, also where a segment ends or is thin.
func TestPowerCutsOnASlowDiskKeepAcknowledgedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		d, rnd := newJournaledDisk(mem), rand.New(rand.NewPCG(1, 1))
		var beforeSync *vfs.Mem
		var mu sync.Mutex
		s := open(t, &vfs.Hook{FS: &d.hook, Before: func(op vfs.Op) error {
			if op.Kind == vfs.OpSyncData && !d.Ignore(op) {
				mu.Lock()
				defer mu.Unlock()
				beforeSync = mem.CrashClone(50, rnd.Uint64())
			}
			return nil
		}})
		require.NoError(t, appendAll(s, CreateReplica(ix, chain.KindIndex)))
		for seq := 1; seq <= 60; seq++ {
			require.NoError(t, appendAll(s, Entry(ix, entryOf(uint64(seq), bodyRow("k"), chunkBytes(seq, 10_000)))))
			mu.Lock()
			crashed := beforeSync
			mu.Unlock()
			after := open(t, crashed)
			require.GreaterOrEqual(t, len(after.Replicas()[0].Entries), seq-1)
			require.NoError(t, after.Close())
		}
		require.Greater(t, d.take().WrittenBytes, int64(2*60*10_000), "the log has written zeros")
		require.NoError(t, s.Close())
	})
}
